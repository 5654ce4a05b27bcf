package apply

import (
	"context"
	"fmt"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
)

func TestWhichTransactionsNeedTheLog(t *testing.T) {
	fresh, stale := op(get("a", 0)), op(&pb.RangeRequest{Key: []byte("a"), Serializable: true})
	for name, c := range map[string]struct {
		request              *pb.TxnRequest
		reads, staleAccepted bool
	}{
		"empty":                {txn(), true, false},
		"reads":                {txn(fresh, stale), true, false},
		"reads of the past":    {txn(stale, stale), true, true},
		"reads otherwise":      {&pb.TxnRequest{Success: []*pb.RequestOp{stale}, Failure: []*pb.RequestOp{fresh}}, true, false},
		"puts":                 {txn(fresh, op(put("a", ""))), false, false},
		"puts otherwise":       {&pb.TxnRequest{Success: []*pb.RequestOp{fresh}, Failure: []*pb.RequestOp{op(put("a", ""))}}, false, false},
		"deletes":              {txn(op(del("a"))), false, false},
		"nested, reading only": {txn(op(txn(fresh))), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			w.Expect(OnlyReads(c.request)).To(Equal(c.reads))
			if c.reads {
				w.Expect(OnlySerializable(c.request)).To(Equal(c.staleAccepted))
			}
		})
	}
}

func TestReadTxnAnswersLikeTheLog(t *testing.T) {
	m := comparedStore(t)
	m.putAll(t, "c", "1", "d", "1")
	removed(t, m.apply(entry(&pb.CompactionRequest{Revision: 4})))
	for _, request := range []*pb.TxnRequest{
		txn(),
		txn(op(get("a", 0)), op(everything()), op(get("none", 0))),
		txn(op(get("c", 4)), op(get("c", 5)), op(get("c", 6))),
		txn(op(&pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte{0}, Limit: 2, SortOrder: pb.RangeRequest_DESCEND})),
		txn(op(&pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte{0}, CountOnly: true})),
		txn(op(&pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte{0}, KeysOnly: true})),
		txn(op(get("a", 3))),
		txn(op(get("a", 7))),
		txn(op(everything()), op(get("a", 99))),
		txn(op(get("a", -1))),
		{Compare: []*pb.Compare{compare("a", "", eq, version(2))}, Success: []*pb.RequestOp{op(get("c", 0))}, Failure: []*pb.RequestOp{op(get("d", 0))}},
		{Compare: []*pb.Compare{compare("a", "", eq, version(1))}, Success: []*pb.RequestOp{op(get("c", 0))}, Failure: []*pb.RequestOp{op(get("d", 0))}},
	} {
		t.Run(fmt.Sprint(request), func(t *testing.T) {
			w := NewWithT(t)
			logged := m.Apply(entry(request), m.index+1, true)
			read, err := m.readWhole(t.Context(), request)
			if logged.Err != nil {
				w.Expect(err).To(MatchError(logged.Err))
				return
			}
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(read.String()).To(Equal(logged.Response.(*pb.TxnResponse).String()))
		})
	}
}

// TestReadTxnSeesOneRevision reads two keys that are always written together, and their comparison, while a writer and
// compactions run.
func TestReadTxnSeesOneRevision(t *testing.T) {
	w := NewWithT(t)
	m := newMachine(t)
	// The compactions stay a little behind, so that a reader does not lose its revision again and again.
	const behind, reads = 50, 300
	write := func(n int) {
		m.apply(entry(txn(op(put("a", fmt.Sprint(n))), op(put("b", fmt.Sprint(n))))))
		if n > behind && n%5 == 0 {
			m.apply(entry(&pb.CompactionRequest{Revision: m.KV.Revision() - behind}))
		}
	}
	write(0)
	done := make(chan struct{})
	errs := make(chan error, 2)
	for range cap(errs) {
		go func() {
			errs <- func() error {
				for range reads {
					request := txn(op(get("a", 0)), op(&pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("c")}), op(get("b", 0)))
					request.Compare = []*pb.Compare{compare("a", "c", gt, version(0))}
					r, err := m.readWhole(context.Background(), request)
					if err != nil {
						return err
					}
					a, both, b := r.Responses[0].GetResponseRange(), r.Responses[1].GetResponseRange(), r.Responses[2].GetResponseRange()
					kvs := append(append(a.Kvs, both.Kvs...), b.Kvs...)
					for _, kv := range kvs {
						if string(kv.Value) != string(kvs[0].Value) || kv.ModRevision > r.Header.Revision {
							return fmt.Errorf("expected all of it at revision %d, found %v", r.Header.Revision, kvs)
						}
					}
					if len(kvs) != 4 || !r.Succeeded || b.Header.Revision != r.Header.Revision {
						return fmt.Errorf("expected four pairs at one revision, found %v", r)
					}
				}
				return nil
			}()
		}()
	}
	go func() {
		defer close(done)
		for range cap(errs) {
			w.Expect(<-errs).NotTo(HaveOccurred())
		}
	}()
	for n := 1; ; n++ {
		select {
		case <-done:
			return
		default:
			write(n)
		}
	}
}

// meddler is a context that lets something happen while a long range looks whether its caller is still there.
type meddler struct {
	context.Context
	meddle func()
}

func (m meddler) Err() error {
	m.meddle()
	return nil
}

// TestReadTxnSurvivesTheCompactionOfItsRevision: the client asked for the present, so it must not get ErrCompacted.
func TestReadTxnSurvivesTheCompactionOfItsRevision(t *testing.T) {
	w := NewWithT(t)
	m := newMachine(t)
	for i := range 2000 { // more than one hold of the index
		m.Apply(entry(put(fmt.Sprintf("k%04d", i), "")), m.index+1, false)
	}
	m.putAll(t, "z", "1")
	request := txn(op(&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1500}), op(get("z", 0)))
	revision := m.KV.Revision()
	var compaction Result
	r, err := m.readWhole(meddler{t.Context(), func() {
		m.putAll(t, "z", "2", "z", "3")
		compaction = m.apply(entry(&pb.CompactionRequest{Revision: m.KV.Revision()}))
	}}, request)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(r.Header.Revision).To(Equal(revision))
	w.Expect(r.Responses[0].GetResponseRange().Kvs).To(HaveLen(1500))
	w.Expect(r.Responses[1].GetResponseRange().Kvs[0].Value).To(BeEquivalentTo("1"))
	removed(t, compaction)
}

func TestFailedReadTxnDoesNotHoldBackCompactions(t *testing.T) {
	w, m := NewWithT(t), comparedStore(t)
	comparing := &pb.TxnRequest{Compare: []*pb.Compare{compare("a", "z", gt, version(0))}}
	w.Expect(m.ReadTxn(t.Context(), comparing, exhausted())).Error().To(MatchError(mvcc.ErrLimit))
	w.Expect(m.readWhole(t.Context(), txn(op(get("a", 99))))).Error().To(MatchError(mvcc.ErrFutureRevision))
	m.expectNoPins(t)
}

// readWhole calls ReadTxn and runs the deferred ranges, as a member does.
func (s *State) readWhole(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	response, reads, err := s.ReadTxn(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	defer reads.Release()
	for i := range reads.List {
		read := &reads.List[i]
		if err := read.Run(ctx, s, nil, appendTo(&read.Response.(*pb.RangeResponse).Kvs)); err != nil {
			return nil, err
		}
	}
	return response, nil
}
