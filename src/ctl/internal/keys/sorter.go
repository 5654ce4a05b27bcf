package keys

import (
	"bytes"
	"slices"

	"quoin.dev/api/mvccpb"
)

const (
	// runBytes is how much a sorter sorts at a time. pairOverheadBytes is the memory of a pair beyond its key and value.
	runBytes          = 16 << 20
	pairOverheadBytes = 160
)

// A sorter sorts pairs by key, in bounded memory: it spools sorted runs, and merges them. Equal keys keep their order.
type sorter struct {
	spool      spool
	runStarts  []int64
	lastKey    []byte // of the last run
	batch      []*mvccpb.KeyValue
	batchBytes int
}

func (s *sorter) add(kv *mvccpb.KeyValue) error {
	s.batch = append(s.batch, kv)
	if s.batchBytes += len(kv.Key) + len(kv.Value) + pairOverheadBytes; s.batchBytes < runBytes {
		return nil
	}
	return s.flush()
}

func (s *sorter) flush() error {
	if len(s.batch) == 0 {
		return nil
	}
	slices.SortStableFunc(s.batch, func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
	if s.runStarts == nil || bytes.Compare(s.batch[0].Key, s.lastKey) < 0 { // sorted input stays one run
		s.runStarts = append(s.runStarts, s.spool.size())
	}
	for _, kv := range s.batch {
		if err := s.spool.add(kv); err != nil {
			return err
		}
		s.lastKey = kv.Key
	}
	s.batch, s.batchBytes = nil, 0
	return nil
}

// each calls visit for every pair, in key order.
func (s *sorter) each(visit func(*mvccpb.KeyValue) error) (err error) {
	if err := s.flush(); err != nil {
		return err
	}
	offsets := append(slices.Clip(s.runStarts), s.spool.size())
	runs, heads := make([]*spoolReader, len(s.runStarts)), make([]*mvccpb.KeyValue, len(s.runStarts))
	for i := range runs {
		runs[i] = s.spool.section(offsets[i], offsets[i+1])
		if heads[i], err = runs[i].next(); err != nil {
			return err
		}
	}
	for {
		least := -1
		for i, kv := range heads {
			if kv != nil && (least < 0 || bytes.Compare(kv.Key, heads[least].Key) < 0) {
				least = i
			}
		}
		if least < 0 {
			return nil
		}
		if err := visit(heads[least]); err != nil {
			return err
		}
		if heads[least], err = runs[least].next(); err != nil {
			return err
		}
	}
}
