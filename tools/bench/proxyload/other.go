//go:build !linux

package main

import "log"

func main() { log.Fatal("proxyload needs the cgroups of Linux") }
