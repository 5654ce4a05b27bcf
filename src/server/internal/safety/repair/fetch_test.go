package repair

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/backend"
)

const helperURL = "http://helper"

// download is a damaged member that fetches a real database from a helper.
type download struct {
	*job
	helper  *helper
	network *network
	logs    *observer.ObservedLogs
	disk    *vfstest.Fault
	path    string
}

func newDownload(t *testing.T) *download {
	g := NewWithT(t)
	d := &download{helper: newHelper(), disk: vfstest.NewFault(vfs.OS()), path: filepath.Join(t.TempDir(), "db")}
	d.network = newNetwork(t, map[string]http.Handler{helperURL: d.helper})
	core, logs := observer.New(zap.InfoLevel)
	d.logs = logs
	source := filepath.Join(t.TempDir(), "db")
	b, err := backend.Open(backend.Options{Path: source, NoSync: true})
	g.Expect(err).NotTo(HaveOccurred())
	b.Put(backend.AuthUsers, []byte("user"), []byte("intact"))
	b.Commit(backend.Applied{Index: lastIndex, Term: lastTerm})
	g.Expect(b.Close()).To(Succeed())
	d.helper.database, err = os.ReadFile(source)
	g.Expect(err).NotTo(HaveOccurred())
	d.job = &job{
		Repairer: Repairer{
			Logger: zap.New(core), Tracker: new(Tracker), Client: &http.Client{Transport: d.network}, FS: d.disk, Timeout: time.Minute,
			Loader: store.NewLoader(),
		},
		damage:  &datadir.Damage{Found: &damage.Error{Kind: damage.Database, Err: errors.New("a bad page")}},
		request: damagedRequest(), failures: map[string]int{},
	}
	return d
}

func (d *download) flipBits() {
	d.helper.database = bytes.ReplaceAll(d.helper.database, []byte("intact"), []byte("broken"))
}

func TestFetchStoresTheDatabaseWithItsPosition(t *testing.T) {
	g, d := NewWithT(t), newDownload(t)
	d.helper.term = lastTerm + 1
	d.request.Index = lastIndex
	fetched, err := d.fetch(t.Context(), helperURL, d.path)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(fetched.Term).To(Equal(d.helper.term))
	g.Expect(fetched.Snapshot.GetMetadata().GetIndex()).To(BeEquivalentTo(lastIndex))
	g.Expect(os.ReadFile(fetched.Path)).To(Equal(d.helper.database))
}

// The peer's checks concern its state when it was asked. What arrives may be something else.
func TestFetchTriesAgainAfterAWrongDatabase(t *testing.T) {
	for reason, change := range map[string]func(*download){
		"the WAL starts at index":   func(d *download) { *d.helper.position.Index = walStart - 1 },
		"contradicts this member's": func(d *download) { *d.helper.position.Index, *d.helper.position.Term, d.helper.term = walStart, 3, 3 },
		"does not list this member": func(d *download) { d.helper.position.ConfState = &raftpb.ConfState{Voters: []uint64{helperID}} },
		"instead of index 21":       func(d *download) { *d.helper.position.Index++ },
		"index 20 and term 3":       func(d *download) { *d.helper.position.Term, d.helper.term = 3, 3 },
		"database is damaged":       (*download).flipBits,
		"the download ended":        func(d *download) { d.helper.Size = func() int64 { return int64(len(d.helper.database)) + 1 } },
		"it is outvoted":            func(d *download) { d.helper.unfit = errors.New("it is outvoted") },
	} {
		t.Run(reason, func(t *testing.T) {
			g, d := NewWithT(t), newDownload(t)
			change(d)
			_, err := d.fetch(t.Context(), helperURL, d.path)
			g.Expect(err).To(MatchError(ContainSubstring(reason)))
			g.Expect(err).To(BeAssignableToTypeOf(new(delay)))
			g.Expect(d.failures).To(HaveKeyWithValue(helperURL, 1), "so that another peer is preferred")
		})
	}
}

func TestFetchBlamesThisMachineForRepeatedDamage(t *testing.T) {
	g, d := NewWithT(t), newDownload(t)
	d.flipBits()
	var last time.Duration
	for range maxBadCopies - 1 {
		_, err := d.fetch(t.Context(), helperURL, d.path)
		later, again := errors.AsType[*delay](err)
		g.Expect(again).To(BeTrue(), "%v", err)
		g.Expect(later.pause).To(BeNumerically(">", last))
		last = later.pause
	}
	_, err := d.fetch(t.Context(), helperURL, d.path)
	g.Expect(damage.As(err)).To(HaveField("NextStep", ContainSubstring("this machine's disk or memory")))
}

// Another peer would not help. A full disk may get space, so only that is worth waiting for.
func TestFetchDoesNotBlameThePeerForThisDisk(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpWrite, vfstest.OpSync} {
		for cause, waits := range map[error]bool{syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EIO: false} {
			g, d := NewWithT(t), newDownload(t)
			d.disk.Add(vfstest.Rule{Op: op, Err: cause})
			_, err := d.fetch(t.Context(), helperURL, d.path)
			g.Expect(err).To(MatchError(ContainSubstring(cause.Error())), "%s", op)
			later, again := errors.AsType[*delay](err)
			g.Expect(again && later.waitingFor == forSpace).To(Equal(waits), "%s: %v", op, cause)
			g.Expect(d.failures).To(BeEmpty())
		}
	}
}

func TestHeaderIsWholeAndBounded(t *testing.T) {
	g := NewWithT(t)
	var encoded bytes.Buffer
	g.Expect(header{Term: 3, Bytes: 5}.write(&encoded)).To(Succeed())
	for length := range encoded.Len() {
		_, err := readHeader(bytes.NewReader(encoded.Bytes()[:length]))
		g.Expect(err).To(Or(MatchError(io.EOF), MatchError(io.ErrUnexpectedEOF)))
	}
	g.Expect(readHeader(&encoded)).To(Equal(header{Term: 3, Bytes: 5}))
	longest := fmt.Appendf(binary.BigEndian.AppendUint32(nil, maxMessageBytes), "{}%s", strings.Repeat(" ", maxMessageBytes-2))
	g.Expect(readHeader(bytes.NewReader(longest))).To(BeZero())
	_, err := readHeader(bytes.NewReader([]byte("<html>")))
	g.Expect(err).To(MatchError(ContainSubstring("too long")))
}

func TestFetchReportsItsProgressAndClosesTheFile(t *testing.T) {
	g, d := NewWithT(t), newDownload(t)
	d.Tracker.Found(d.damage.Found)
	d.Tracker.Update(func(p *Progress) { p.WaitingFor = forSource })
	want := *d.Tracker.Status().Current
	want.Phase, want.WaitingFor, want.Source, want.TotalBytes = Downloading, "", helperURL, d.helper.Size()
	closed := false
	d.disk.Add(vfstest.Rule{Op: vfstest.OpWrite, Times: 1, Do: func() { g.Expect(*d.Tracker.Status().Current).To(Equal(want)) }})
	d.disk.Add(vfstest.Rule{Op: vfstest.OpClose, Do: func() { closed = true }})
	g.Expect(d.fetch(t.Context(), helperURL, d.path)).Error().NotTo(HaveOccurred())
	want.Phase, want.DoneBytes = Verifying, want.TotalBytes
	g.Expect(*d.Tracker.Status().Current).To(Equal(want))
	g.Expect(closed).To(BeTrue())
}

func TestDownloadMayBeSlowButMustNotStall(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, d := NewWithT(t), newDownload(t)
			d.helper.database = make([]byte, 4*chunkBytes)
			pause := stallTimeout(d.Timeout) / 4 // the header and the chunks take six reads
			if stalls {
				pause = stallTimeout(d.Timeout) + 1
			}
			d.network.beforeRead = func(ctx context.Context) error {
				time.Sleep(pause)
				return context.Cause(ctx)
			}
			if _, err := d.download(t.Context(), helperURL, d.path); errors.Is(err, errStalled) != stalls || err != nil && !stalls {
				t.Errorf("with pauses of %v, the error is %v", pause, err)
			}
			if !stalls {
				g.Expect(os.Stat(d.path)).To(HaveField("Size()", d.helper.Size()))
			}
		})
	}
}

func TestDownloadOutlastsAPauseOfThisDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDownload(t)
		d.helper.database = make([]byte, 4*chunkBytes)
		d.network.beforeRead = context.Cause
		d.disk.Add(vfstest.Rule{Op: vfstest.OpWrite, Do: func() { time.Sleep(2 * stallTimeout(d.Timeout)) }})
		NewWithT(t).Expect(d.download(t.Context(), helperURL, d.path)).Error().NotTo(HaveOccurred())
	})
}

func TestDownloadRejectsAnInvalidPosition(t *testing.T) {
	g, d := NewWithT(t), newDownload(t)
	position, err := proto.Marshal(&raftpb.Snapshot{Metadata: d.helper.position})
	g.Expect(err).NotTo(HaveOccurred())
	d.network.peers[helperURL] = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		g.Expect(header{Snapshot: append(position, 0xff)}.write(w)).To(Succeed())
	})
	_, err = d.download(t.Context(), helperURL, d.path)
	g.Expect(err).To(MatchError(proto.Error))
}
