// Package pkg is the root of small utility packages that do not depend on the store.
//
// This package is part of quoin's implementation and is not meant for import by other programs.
package pkg
