// Package input reads what an operator or a script gives to a program: the values of flags and variables, settings
// files, secrets and standard input. All programs use it, so that they read the same text in the same way.
//
// This package is part of quoin's implementation and is not meant for import by other programs.
package input
