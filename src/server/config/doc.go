// Package config parses and validates a member's settings from flags, ETCD_* variables or a file.
//
// Names, variables, keys, defaults and meanings match etcd 3.7.3, as do the messages and exit codes for invalid settings. The
// testdata directory holds etcd's recorded output. The differences are:
//
//	flag or setting                       in quoin
//	quotes and spaces around a value      stripped, with a warning if they may be intended; etcd keeps them
//	enumerated values, keys in a file     case-insensitive; etcd requires the exact spelling of values
//	an empty value                        keeps the default if the flag needs a value, and never counts as set; etcd does
//	                                      this only for variables
//	booleans                              also yes, no, on and off, from any source; in etcd only in a file
//	listen and advertise URLs             rejected without a port; etcd picks a free one
//	--listen-peer-urls on [::]            advertises the default host; etcd does that only for 0.0.0.0
//	--cors                                origins may omit the default port of their scheme
//	--auto-defrag                         not in etcd; on by default
//	--auto-compaction-mode=quota          not in etcd
//	--auto-promote-learners               not in etcd; off by default
//	--hold-cluster-version                not in etcd; off by default
//	--max-apply-lag                       not in etcd, which hard-codes the same limit
//	--memory-budget-bytes                 not in etcd, which does not limit its memory
//	--max-repairs, --scrub-interval       not in etcd, which does not detect or repair disk damage
//	--check-config, completion SHELL      not in etcd; command line only, no variable
//	gateway, grpc-proxy                   rejected: the proxies are a separate program
//	--auto-compaction-retention           a negative duration disables compaction, with a warning (GHSA-pm3m-32r3-7mfh)
//	--cipher-suites                       insecure and unknown suites are skipped with a warning (GHSA-5x4g-q5rc-36jp)
//	--log-level                           an unknown level is an error with exit code 1; etcd panics
//	--log-rotation-config-json            unknown keys and negative numbers are ignored with a warning
//	--log-outputs                         a slow or closed output never blocks; its lines are dropped and counted
//	--memory-mlock                        locks the database file, as in etcd; rejected on Windows, where etcd panics
//	--corrupt-check-time                  if unset: hashes in memory are compared every few seconds
//	--compact-hash-check-time             0 is accepted unless the CompactHashCheck gate is enabled explicitly
//	--distributed-tracing-...             spans are named after the RPCs; their child spans are specific to quoin
//	--v2-deprecation                      write-only-drop-data and gone discard v2 keys; etcd ignores the value
//	settings of etcd 3.4 to 3.6           translated or ignored, with one warning; etcd rejects the flags
//	--discovery, --proxy=on, a misspelled bootstrap setting
//	                                      an error for a member without data; etcd bootstraps a cluster of one
//	counts and durations                  lowered to 2147483647 and 10 years, with a warning
//	retired etcd 2 flags                  accepted with a warning, as in etcd
//	gates InitialCorruptCheck, CompactHashCheck, PriorityRequest
//	                                      on by default; off in etcd. PriorityRequest cannot be disabled
//	gates FastLeaseKeepAlive, TxnModeWriteWithSharedBuffer, StopGRPCServiceOnDefrag
//	                                      have no effect; a non-default value causes a warning at startup
//	file keys that are untagged Go field names in etcd
//	                                      ignored with a warning; rejected below ClientTLSInfo and PeerTLSInfo
//	ETCD_UNSUPPORTED_ARCH                 as in etcd; not needed for linux/riscv64
//
// A member that is stopped by a signal exits with code 0. etcd dies from the signal (143 in a shell).
package config
