package main

import (
	"fmt"
	"slices"
	"strings"

	"quoin.dev/server/config"
)

// settings has a heading and a table for each group of --help.
func settings() (string, error) {
	var b strings.Builder
	for _, group := range config.Reference() {
		var ignored []string
		var rows strings.Builder
		for _, s := range group.Settings {
			switch {
			case s.FileOnly:
			case s.Usage == "Ignored.":
				ignored = append(ignored, code("--"+s.Name))
			default:
				fmt.Fprintf(&rows, "| %s<br>%s | %s | %s |\n", code("--"+s.Name), code(config.EnvName(s.Name)), code(s.Default), prose(s.Usage))
			}
		}
		if rows.Len() == 0 {
			continue
		}
		fmt.Fprintf(&b, "## %s\n\n| flag, variable | default | meaning |\n|---|---|---|\n%s\n", group.Title, rows.String())
		if len(ignored) > 0 {
			fmt.Fprintf(&b, "Ignored: %s.\n\n", strings.Join(ignored, ", "))
		}
	}
	return strings.TrimSuffix(b.String(), "\n"), nil
}

// gateMeanings describe what each feature gate enables.
var gateMeanings = map[string]string{
	"ApplyBeforeSync":              "A member applies committed entries [without waiting for its own disk](slow-disks.md). etcd lacks this gate.",
	"CompactHashCheck":             "After each compaction, the leader compares the members' hashes. Setting it to true explicitly turns off [self-repair](incidents.md#disputed-hashes).",
	"FastLeaseKeepAlive":           "No effect: lease renewals always take the fast path.",
	"HideLeaderChanges":            "A member replaces a failed leader early, and holds or retries requests meanwhile. Turn it off only to [test a client against etcd's errors](differences.md#leader-changes). etcd lacks this gate.",
	"InitialCorruptCheck":          "A restarted member compares its hash with its peers before it serves clients. Setting it to false turns off [self-repair](incidents.md#disputed-hashes); an explicit true does so at startup.",
	"LeaderHandover":               "A leader that is late, or cannot reach a voter, [hands over](slow-leaders.md) to a better one. etcd lacks this gate.",
	"LeaseCheckpoint":              "The remaining TTL of leases is recorded, so that a leader change does not reset it. Set it on all members or none.",
	"LeaseCheckpointPersist":       "No effect: lease checkpoints are always persisted.",
	"PriorityRequest":              "No effect: lease revocations always have priority under load.",
	"RedirectClients":              "A member that cannot serve a request [sends the client to another member](redirects.md). etcd lacks this gate.",
	"SetMemberLocalAddr":           "Peer connections use the IP address in `--initial-advertise-peer-urls` as their source address.",
	"StopGRPCServiceOnDefrag":      "No effect: requests are served during defragmentation.",
	"TxnModeWriteWithSharedBuffer": "No effect: reads in a transaction always share the write buffer.",
}

func gates() (string, error) {
	var b strings.Builder
	b.WriteString("| gate | default | meaning |\n|---|---|---|\n")
	for _, gate := range (config.Features{}).Gates() {
		if strings.HasPrefix(gate.Name, "All") {
			continue
		}
		meaning, ok := gateMeanings[gate.Name]
		if !ok {
			return "", fmt.Errorf("feature gate %s is missing from gateMeanings", gate.Name)
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", code(gate.Name), map[bool]string{true: "on", false: "off"}[gate.On], meaning)
	}
	return b.String(), nil
}

// nestedKeys lists the keys that etcd's configuration file nests in others.
func nestedKeys() (string, error) {
	var rows []string
	for _, group := range config.Reference() {
		for _, s := range group.Settings {
			if s.NestedKey != "" {
				same := code("--" + s.Name)
				if s.FileOnly {
					same = prose(s.Usage)
				}
				rows = append(rows, fmt.Sprintf("| %s | %s |\n", code(strings.ReplaceAll(s.NestedKey, ".", ": ")), same))
			}
		}
	}
	slices.Sort(rows)
	return "| key | equivalent flag, or meaning |\n|---|---|\n" + strings.Join(rows, ""), nil
}
