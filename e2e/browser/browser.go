// Package browser forwards to internal/browser, which the lab's tests use too.
package browser

import "quoin.dev/quoin/internal/browser"

// Browser is a running Chromium.
type Browser = browser.Browser

// Start starts one for a test.
var Start = browser.Start
