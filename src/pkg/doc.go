// Package pkg is the root of small utility packages that do not depend on the store.
package pkg
