package trial

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/quoin/internal/launch"
)

const (
	sessionTimeout   = 10 * time.Second
	maxResponseBytes = 64 << 20
)

// session is one connection that is never reopened. After a linearizable read, every response on it must be up to date.
type session struct {
	member *launch.Member
	conn   *grpc.ClientConn
	ctx    context.Context // has the token after login
}

type step func(*session) error

// once runs steps in a new session.
func (t *trial) once(ctx context.Context, m *launch.Member, steps ...step) error {
	var dialed atomic.Bool
	conn, err := grpc.NewClient("passthrough:///"+m.Endpoint(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes)),
		grpc.WithInitialWindowSize(4<<20), // like quoin's client, which a starting member does not hold
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			if dialed.Swap(true) {
				return nil, errors.New("the connection was closed")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	s := &session{member: m, conn: conn, ctx: ctx}
	for _, step := range steps {
		if err := step(s); denies(err) {
			return s.wrong("a valid request failed: %v", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// denies reports whether an error makes a statement about the data, such as "user name not found". Other errors are retried.
func denies(err error) bool {
	definitive := []codes.Code{codes.InvalidArgument, codes.NotFound, codes.PermissionDenied, codes.FailedPrecondition, codes.OutOfRange}
	return slices.Contains(definitive, status.Code(err))
}

func is(err, wire error) bool {
	return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(wire)
}

func (s *session) wrong(format string, args ...any) error {
	return &verdict{WrongAnswer, s.member.Name + ": " + fmt.Sprintf(format, args...)}
}

// expect compares two lists of lines.
func (s *session) expect(what string, got, want []string) error {
	for i := range max(len(got), len(want)) {
		line := func(lines []string) string {
			return append(lines[min(i, len(lines)):len(lines):len(lines)], "nothing")[0]
		}
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			return s.wrong("%s: expected %s, found %s (%d of %d items)", what, line(want), line(got), len(got), len(want))
		}
	}
	return nil
}

func sorted(lines []string) []string { return slices.Sorted(slices.Values(lines)) }

func (s *session) login() error {
	r, err := pb.NewAuthClient(s.conn).Authenticate(s.ctx, &pb.AuthenticateRequest{Name: root, Password: passwordOf(root)})
	if err == nil {
		s.ctx = metadata.AppendToOutgoingContext(s.ctx, "token", r.Token)
	}
	return err
}

// loginIfEnabled is for a member that may have lost the writes that enabled authentication.
func (s *session) loginIfEnabled() error {
	if err := s.login(); !is(err, rpctypes.ErrGRPCAuthNotEnabled) {
		return err
	}
	return nil
}

func (s *session) leads() (bool, error) {
	r, err := pb.NewMaintenanceClient(s.conn).Status(s.ctx, &pb.StatusRequest{})
	return err == nil && r.Leader == r.Header.MemberId, err
}

func (s *session) defragment() error {
	_, err := pb.NewMaintenanceClient(s.conn).Defragment(s.ctx, &pb.DefragmentRequest{})
	return err
}

func (s *session) compareCluster(members []*launch.Member) error {
	list, err := pb.NewClusterClient(s.conn).MemberList(s.ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return err
	}
	var got, want []string
	for _, m := range list.Members {
		got = append(got, fmt.Sprint(m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner))
	}
	for _, m := range members {
		want = append(want, fmt.Sprint(m.Name, []string{m.PeerURL}, []string{m.ClientURL}, false))
	}
	if err := s.expect("members", sorted(got), sorted(want)); err != nil {
		return err
	}
	alarms, err := pb.NewMaintenanceClient(s.conn).Alarm(s.ctx, &pb.AlarmRequest{})
	if err == nil && len(alarms.Alarms) > 0 {
		err = fmt.Errorf("alarms are active: %v", alarms.Alarms)
	}
	return err
}

// rows are the rows of a snapshot that only writes change.
type rows []string

func snapshotPath(m *launch.Member) string { return m.Dir + ".snapshot" }

// snapshot downloads a snapshot.
func (s *session) snapshot() (rows, error) {
	stream, err := pb.NewMaintenanceClient(s.conn).Snapshot(s.ctx, &pb.SnapshotRequest{})
	var data []byte
	for err == nil {
		var r *pb.SnapshotResponse
		r, err = stream.Recv()
		data = append(data, r.GetBlob()...)
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	path := snapshotPath(s.member)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		return nil, err
	}
	found, err := readRows(path)
	if err != nil {
		return nil, s.wrong("it sent a snapshot that cannot be read: %v", err)
	}
	return found, nil
}

func readRows(path string) (found rows, err error) {
	const maxRows = 1 << 20 // damaged pages may form a cycle
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil { // bbolt panics on damaged pages
			err = fmt.Errorf("%v", cause)
		}
	}()
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	err = db.View(func(tx *bolt.Tx) error {
		for _, name := range []string{"key", "auth", "authUsers", "authRoles"} {
			c := tx.Bucket([]byte(name)).Cursor()
			for key, value := c.First(); key != nil && len(found) < maxRows; key, value = c.Next() {
				found = append(found, fmt.Sprintf("row %.40x of %s with value %.4x", key, name, sha256.Sum256(value)))
			}
		}
		return nil
	})
	return found, err
}

// compare downloads another snapshot, which must have the same rows.
func (saved rows) compare(s *session) error {
	found, err := s.snapshot()
	if err != nil {
		return err
	}
	return s.expect("snapshot", found, saved)
}
