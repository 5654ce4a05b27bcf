package balance

import (
	"testing"

	"quoin.dev/api/rpctypes"
)

func TestWhatCountsAsAnAnswer(t *testing.T) {
	for err, want := range map[error]bool{
		rpctypes.ErrGRPCUserEmpty:              true,
		rpctypes.ErrGRPCPermissionDenied:       true,
		rpctypes.ErrGRPCNoLeader:               false,
		rpctypes.ErrGRPCLeaderChanged:          false,
		rpctypes.ErrGRPCTimeout:                false,
		rpctypes.ErrGRPCCorrupt:                false,
		rpctypes.ErrGRPCRequestTooManyRequests: false,
		rpctypes.ErrGRPCNotSupportedForLearner: false,
	} {
		if isAnswer(err) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}
