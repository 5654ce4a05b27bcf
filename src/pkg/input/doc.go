// Package input reads what an operator or a script gives to a program: the values of flags and variables, settings
// files, secrets and standard input. All programs use it, so that they read the same text in the same way.
package input
