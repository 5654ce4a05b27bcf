// Package browsertest tests the lab's report pages in Chromium. Without Chromium the tests are skipped.
//
// It is a separate package so that the unit tests of package report need not compile chromedp.
package browsertest
