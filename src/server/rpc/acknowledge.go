package rpc

import (
	"context"

	"quoin.dev/api/usagepb"
)

// repairs serves usagepb.Repair.
type repairs struct {
	usagepb.UnimplementedRepairServer
	acknowledge func() (dirs []string, err error)
}

// Acknowledge implements usagepb.RepairServer.
func (r repairs) Acknowledge(context.Context, *usagepb.AcknowledgeRequest) (*usagepb.AcknowledgeResponse, error) {
	dirs, err := r.acknowledge()
	if err != nil {
		return nil, toWire(err)
	}
	return &usagepb.AcknowledgeResponse{Directories: dirs}, nil
}
