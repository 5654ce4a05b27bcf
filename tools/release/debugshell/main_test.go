package main

import "testing"

func TestCommandGetsItsArguments(t *testing.T) {
	if err := run(`test "$0,$#,$1,$2" = "name,2,-e,a b"`, []string{"name", "-e", "a b"}); err != nil {
		t.Error(err)
	}
}
