package rpc

import (
	"bytes"
	"context"
	"io"
	"maps"
	"runtime/pprof"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/usagepb"
	"quoin.dev/pkg/sleep"
)

// maxProfileSeconds bounds a CPU profile.
const maxProfileSeconds = 60

// Settings implements usagepb.UsageServer.
func (t *top) Settings(context.Context, *usagepb.SettingsRequest) (*usagepb.SettingsResponse, error) {
	settings, response := t.who.m.Config.Changed(), &usagepb.SettingsResponse{}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		response.Settings = append(response.Settings, &usagepb.Setting{Name: name, Value: usagepb.Redact(name, settings[name])})
	}
	return response, nil
}

// Profile implements usagepb.UsageServer. Unlike /debug/pprof it is subject to authentication, so it does not need --enable-pprof,
// and with that a restart of the member that is to be examined.
func (t *top) Profile(ctx context.Context, r *usagepb.ProfileRequest) (*usagepb.ProfileResponse, error) {
	var b bytes.Buffer
	var err error
	switch {
	case r.Name == "goroutine", r.Name == "heap":
		err = profileInTurn(ctx, &b, pprof.Lookup(r.Name))
	case r.Name == "cpu" && r.Seconds >= 1 && r.Seconds <= maxProfileSeconds:
		err = profileCPU(ctx, &b, time.Duration(r.Seconds)*time.Second)
	default:
		err = status.Errorf(codes.InvalidArgument, "the profile must be goroutine, heap, or cpu for 1 to %d seconds", maxProfileSeconds)
	}
	if err != nil {
		return nil, err
	}
	return &usagepb.ProfileResponse{Profile: b.Bytes()}, nil
}

// profileInTurn waits for a turn first, because a profile takes megabytes to collect and to compress.
func profileInTurn(ctx context.Context, w io.Writer, p *pprof.Profile) error {
	done, err := holdOf(ctx).Turn(ctx)
	if err != nil {
		return toWire(err)
	}
	defer done()
	return p.WriteTo(w, 0)
}

func profileCPU(ctx context.Context, w io.Writer, d time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return status.Error(codes.FailedPrecondition, "another CPU profile is being recorded")
	}
	defer pprof.StopCPUProfile()
	if err := sleep.For(ctx, d); err != nil {
		return status.FromContextError(err).Err()
	}
	return nil
}
