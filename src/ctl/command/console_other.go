//go:build !unix

package command

// ignoreBackgroundReads does nothing, because only Unix has job control.
func ignoreBackgroundReads() {}
