package main

import (
	"os"
	"strings"
)

// nightlyVariables enable the tests, and the cases of tests, that run only at night.
var nightlyVariables = map[string]string{
	"INTEROP_MIGRATION":   "all",
	"INTEROP_OTHERS":      "1",
	"INTEROP_REDIRECT":    "all",
	"PARITY_CAPACITY":     "all",
	"PARITY_CASES":        "600",
	"QUOIN_ADVICE":        "all",
	"QUOIN_FENCE_STEPS":   "3",
	"QUOIN_LAB_MIXED":     "3.5.37",
	"QUOIN_LAB_MUTANTS":   "all",
	"QUOIN_MANUAL":        "all",
	"QUOIN_PROCESSORS":    "all",
	"QUOIN_SALVAGE_SEEDS": "200",
}

// configureTests sets the variables that the tests of a level inherit.
func configureTests(to level) error {
	if to < nightly {
		return nil
	}
	for name, value := range nightlyVariables {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return nil
}

// leavesToTheNight reports whether the level itself has caused a skip: the reason names a variable that only the nightly level sets.
func (l level) leavesToTheNight(skip string) bool {
	for name := range nightlyVariables {
		if l < nightly && strings.Contains(skip, name) {
			return true
		}
	}
	return false
}
