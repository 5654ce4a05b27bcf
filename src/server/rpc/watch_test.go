package rpc

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/data/watch"
)

// watches is the client of a watch stream.
type watches struct {
	pb.Watch_WatchClient
	w *WithT
}

func (s *served) watches(ctx context.Context, t *testing.T) watches {
	t.Helper()
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return watches{stream, NewWithT(t)}
}

func creating(r *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}

// ask sends a request and returns the next response.
func (c watches) ask(r *pb.WatchRequest) (*pb.WatchResponse, error) {
	c.w.Expect(c.Send(r)).To(Succeed())
	return c.Recv()
}

func (c watches) create(r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	return c.ask(creating(r))
}

// next describes the next response by its watch ID, its revision and its events.
func (c watches) next() string {
	r, err := c.Recv()
	c.w.Expect(err).NotTo(HaveOccurred())
	text := fmt.Sprintf("%d at %d", r.WatchId, r.Header.Revision)
	for _, e := range r.Events {
		text += " " + e.Type.String()
	}
	return text
}

func TestWatchStreamServesEachKindOfRequest(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c := s.watches(ctx, t)
		created := And(HaveField("Created", true), HaveField("Canceled", false), HaveField("Header.MemberId", s.m.ID))
		refused := func(reason error) OmegaMatcher {
			return And(HaveField("Canceled", true), HaveField("CancelReason", reason.Error()))
		}
		without := func(id int64, f pb.WatchCreateRequest_FilterType) *pb.WatchCreateRequest {
			return &pb.WatchCreateRequest{Key: key, WatchId: id, Filters: []pb.WatchCreateRequest_FilterType{f}}
		}
		w.Expect(c.create(without(1, pb.WatchCreateRequest_NODELETE))).To(created)
		w.Expect(c.create(without(2, pb.WatchCreateRequest_NOPUT))).To(created)
		w.Expect(c.create(&pb.WatchCreateRequest{Key: key, WatchId: 2})).To(refused(watch.ErrDuplicateID))
		w.Expect(c.create(&pb.WatchCreateRequest{Key: key, StartRevision: -1})).To(refused(rpctypes.ErrCompacted))
		s.put(t, "k", "v")
		w.Expect(c.next()).To(Equal("1 at 2 PUT"))
		w.Expect(s.kv.DeleteRange(ctx, deleting("k", "", false))).Error().To(Succeed())
		w.Expect(c.next()).To(Equal("2 at 3 DELETE"))

		progress := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		w.Expect(c.Send(progress)).To(Succeed())
		w.Expect(c.next()).To(Equal("-1 at 3"))
		w.Expect(c.Send(&pb.WatchRequest{})).To(Succeed(), "an unknown request is ignored")
		end := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: 2}}}
		w.Expect(c.ask(end)).To(And(HaveField("WatchId", int64(2)), HaveField("Canceled", true)))

		w.Expect(c.CloseSend()).To(Succeed())
		synctest.Wait()
		s.put(t, "k", "v")
		w.Expect(c.next()).To(Equal("1 at 4 PUT"))
	})
}

func TestIdleWatchGetsProgressAndALargeRevisionGetsFragments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, o := NewWithT(t), Options{Meter: NewMeter(false)}
		s := serveInMemory(t, readyMember(t, func(cfg *config.Config) {
			cfg.WatchProgressNotifyInterval, cfg.Limits.MaxRequestBytes = time.Second, 256<<10
		}), o)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		idle, begun := s.watches(ctx, t), time.Now()
		w.Expect(idle.create(&pb.WatchCreateRequest{Key: key, ProgressNotify: true})).Error().To(Succeed())
		w.Expect(idle.next()).To(Equal("0 at 1"))
		w.Expect(time.Since(begun)).To(BeNumerically("~", 1050*time.Millisecond, 50*time.Millisecond))
		synctest.Wait()
		w.Expect(o.Meter.Watch.Progress.Snapshot().Count).To(BeEquivalentTo(1))

		for i := range 5 {
			s.put(t, fmt.Sprint("k", i), strings.Repeat("v", 200<<10))
		}
		whole, fragmented := s.watches(ctx, t), s.watches(ctx, t)
		for _, c := range []watches{whole, fragmented} {
			request := &pb.WatchCreateRequest{Key: key, RangeEnd: []byte("l"), PrevKv: true, Fragment: c == fragmented}
			w.Expect(c.create(request)).Error().To(Succeed())
		}
		w.Expect(s.kv.DeleteRange(ctx, deleting("k", "l", false))).Error().To(Succeed())
		part := func(events int, more bool) OmegaMatcher {
			return And(HaveField("Events", HaveLen(events)), HaveField("Fragment", more))
		}
		w.Expect(whole.Recv()).To(part(5, false))
		w.Expect(fragmented.Recv()).To(part(3, true))
		w.Expect(fragmented.Recv()).To(And(part(2, false), HaveField("Events", ContainElement(HaveField("Kv.Key", []byte("k4"))))))
	})
}

func TestWatchStreamEndsWithItsCause(t *testing.T) {
	for name, c := range map[string]struct {
		cause, received, sent, want error
		responses                   int
	}{
		"the client cancels": {cause: context.Canceled, want: rpctypes.ErrGRPCWatchCanceled, responses: 2},
		"its deadline":       {cause: context.DeadlineExceeded, want: toWire(context.DeadlineExceeded), responses: 2},
		"receiving fails":    {received: errBroken, want: errBroken, responses: 2},
		"sending fails":      {sent: errBroken, want: errBroken, responses: 1},
		// A further response moves each watch to the current revision, from which the client resumes it.
		"it is redirected": {cause: errNotSent, want: errNotSent, responses: 4},
	} {
		simulate(t, func(t *testing.T, w *WithT, s *served) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			requests, responses := 0, 0
			recv := func(request any) error {
				if requests++; requests <= 2 {
					proto.Merge(request.(proto.Message), creating(&pb.WatchCreateRequest{Key: key}))
					return nil
				}
				time.Sleep(time.Second)
				if c.cause != nil {
					cancel(c.cause)
				}
				return cmp.Or(c.received, io.EOF)
			}
			send := func(any) error {
				responses++
				return c.sent
			}
			who := identity{m: s.m}
			server := &watchServer{
				identity: who, progress: time.Hour, meter: NewMeter(false), audits: new(auditor), top: newTop(who),
			}
			client := scriptedStream{bareStream{ctx: ctx}, recv, send}
			stream := &grpc.GenericServerStream[pb.WatchRequest, pb.WatchResponse]{ServerStream: client}
			w.Expect(server.Watch(stream)).To(MatchError(c.want), name)
			w.Expect(responses).To(Equal(c.responses), name)
			w.Expect(s.m.Figures(t.Context()).Watches.Streams).To(BeZero(), name)
			time.Sleep(time.Second) // for recv
		})
	}
}

func TestWatchOfTheEmptyKeyNeedsPermissionForTheSmallestKey(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g := s.guard(t)
		grant := &pb.AuthRoleGrantPermissionRequest{Name: "some", Perm: &authpb.Permission{Key: []byte{0}}}
		w.Expect(pb.NewAuthClient(s.conn).RoleGrantPermission(g.as(t, root), grant)).Error().To(Succeed())
		c := s.watches(g.as(t, limited), t)
		w.Expect(c.create(&pb.WatchCreateRequest{})).To(HaveField("Canceled", false))
		w.Expect(c.create(&pb.WatchCreateRequest{Key: key})).To(HaveField("CancelReason", ContainSubstring("permission denied")))
		w.Expect(c.create(&pb.WatchCreateRequest{Key: key, StartRevision: -1})).To(HaveField("CancelReason", rpctypes.ErrCompacted.Error()))
	})
}
