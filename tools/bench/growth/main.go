//go:build linux

// Command growth runs each operation at a size N and at 10 N, and fails if its CPU time grows by more than 15 times.
//
// The table of operations is in cases.go. Each runs on a new member, and on each route that it lists.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/build"
)

const (
	factor    = 10
	maxGrowth = 15
	// attempts bounds the measurements of a case that exceeds maxGrowth. Noise only adds time, so the least of each size counts.
	attempts = 3
	// minCPU replaces a shorter time at N, which would be mostly noise.
	minCPU = 2 * time.Millisecond
)

var (
	binDir = flag.String("bin", "", "directory with quoin and quoin-proxy (default: build them)")
	run    = flag.String("run", "", "run only the cases that match this regular expression")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := runAll(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "growth:", err)
		os.Exit(1)
	}
}

// binaries are the paths of the programs under test.
type binaries struct{ server, proxy string }

func findBinaries(ctx context.Context) (binaries, error) {
	if *binDir != "" {
		return binaries{filepath.Join(*binDir, "quoin"), filepath.Join(*binDir, "quoin-proxy")}, nil
	}
	server, serverErr := build.UnderTest(ctx, build.Server)
	proxy, proxyErr := build.UnderTest(ctx, build.Proxy)
	return binaries{server, proxy}, errors.Join(serverErr, proxyErr)
}

func runAll(ctx context.Context) error {
	selected, err := regexp.Compile(*run)
	if err != nil {
		return err
	}
	bin, err := findBinaries(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("%-44s %7s %10s %10s %7s\n", "case", "N", "ms at N", "at 10 N", "growth")
	var excessive []string
	for _, op := range operations() {
		for _, r := range op.routes {
			name := op.name + r.suffix
			if !selected.MatchString(name) {
				continue
			}
			small, large, err := compare(ctx, bin, op, r)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Printf("%-44s %7d %10.1f %10.1f %7.1f\n", name, op.n, small.Seconds()*1000, large.Seconds()*1000, growth(small, large))
			if growth(small, large) > maxGrowth {
				excessive = append(excessive, name)
			}
		}
	}
	if len(excessive) > 0 {
		return fmt.Errorf("these grow by more than %d times: %s", maxGrowth, strings.Join(excessive, ", "))
	}
	return nil
}

func growth(small, large time.Duration) float64 { return float64(large) / float64(max(small, minCPU)) }

// compare returns the CPU time of an operation at both sizes.
func compare(ctx context.Context, bin binaries, op operation, r route) (small, large time.Duration, err error) {
	small, large = math.MaxInt64, math.MaxInt64
	for range attempts {
		atN, smallErr := measure(ctx, bin, op, r, op.n)
		atTenN, largeErr := measure(ctx, bin, op, r, factor*op.n)
		if err := errors.Join(smallErr, largeErr); err != nil {
			return 0, 0, err
		}
		small, large = min(small, atN), min(large, atTenN)
		// No noise explains three times the limit.
		if g := growth(small, large); g <= maxGrowth || g > 3*maxGrowth {
			break
		}
	}
	return small, large, nil
}
