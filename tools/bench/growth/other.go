//go:build !linux

package main

import "log"

func main() { log.Fatal("growth needs the CPU clocks of Linux") }
