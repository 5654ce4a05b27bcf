// Package console tests `quoinctl console` in Chromium, against real members. Without Chromium the tests are skipped.
//
//	QUOIN_E2E_TIMING=1   enforces the promised response times, which are otherwise only logged; for an idle machine
//	QUOIN_E2E_ETCD=FILE  runs this etcd binary instead of quoin
//	-update              writes the screenshots of docs/console.md
//	-screenshots=DIR     writes a screenshot of every page: light, dark and narrow
package console
