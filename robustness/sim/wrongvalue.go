package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/leasepb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
)

// The faults in this file change data and leave every checksum valid, as bad memory or a faulty network card does.

// The key, role and lease that a fault may change. The value and the role end in a digit, which is 0 in the right ones.
const (
	accountKey  = "account"
	valuePrefix = "balance="
	rolePrefix  = "auditor-"
	accountID   = 2 // of the lease; longLease draws odd IDs
	accountTTL  = 100_000

	// filler follows the value in its log entry, in the branch of the transaction that does not run.
	filler = "~~~~"
)

// account is what a member stores of the key, the role and the lease. What it lacks has the zero value.
type account struct {
	value, role string
	ttl         int64
}

var rightAccount = account{valuePrefix + "0", rolePrefix + "0", accountTTL}

func (a account) complete() bool { return a.value != "" && a.role != "" && a.ttl != 0 }
func (a account) wrong() bool    { return a.complete() && a != rightAccount }

func (a account) String() string { return fmt.Sprintf("{%q, role %q, TTL %d}", a.value, a.role, a.ttl) }

// accountRequests returns the requests that create rightAccount. The put is the last.
func accountRequests() []*pb.InternalRaftRequest {
	put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(accountKey), Value: []byte(rightAccount.value)}}
	unused := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(filler)}}
	return []*pb.InternalRaftRequest{
		{LeaseGrant: &pb.LeaseGrantRequest{ID: accountID, TTL: accountTTL}},
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: rightAccount.role}},
		{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{{Request: put}}, Failure: []*pb.RequestOp{{Request: unused}}}},
	}
}

func readAccount(s *apply.State) (a account, err error) {
	for _, role := range s.Auth.View().Roles() {
		if strings.HasPrefix(role, rolePrefix) {
			a.role = role
		}
	}
	granted, _ := s.Leases.Lookup(accountID)
	a.ttl = granted.TTL
	_, err = s.KV.Range(context.Background(), []byte(accountKey), nil, mvcc.RangeOptions{}, func(row []byte) error {
		var kv mvccpb.KeyValue
		err := kv.UnmarshalVT(row)
		a.value = string(kv.Value)
		return err
	})
	return a, err
}

// Where a fault strikes, and what it changes.
const (
	onLink, inLog, inDatabase = "link", "log", "database"
	aKey, aRole, aLease       = "key", "role", "lease"
)

// wrongValue is one fault.
type wrongValue struct {
	place, part string
	// digit replaces the right one, so that two faults differ.
	digit int
}

var (
	wrongKeys   = []wrongValue{{onLink, aKey, 1}, {inLog, aKey, 1}, {inDatabase, aKey, 1}}
	wrongStates = []wrongValue{{onLink, aRole, 1}, {inDatabase, aRole, 1}, {inDatabase, aLease, 1}}
)

// texts returns the value or the role, before and after the fault.
func (f wrongValue) texts() (right, wrong []byte) {
	if f.part == aRole {
		return []byte(rightAccount.role), fmt.Append(nil, rolePrefix, f.digit)
	}
	return []byte(rightAccount.value), fmt.Append(nil, valuePrefix, f.digit)
}

// changeLinks wraps a peer handler, so that a fault can change the raft messages for one receiver.
func (d *divergence) changeLinks(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, m := range d.voters {
			if strings.HasPrefix(r.URL.Path, "/raft/stream/") && path.Base(r.URL.Path) == fmt.Sprintf("%x", m.id) {
				w = &faultyLink{statusRecorder{ResponseWriter: w}, d.copies[m]}
			}
		}
		handler.ServeHTTP(w, r)
	})
}

// faultyLink writes a raft stream.
type faultyLink struct {
	statusRecorder
	receiver *replica
}

func (l *faultyLink) Write(data []byte) (int, error) {
	if f := l.receiver.linkFault; f != nil {
		right, wrong := f.texts()
		data = bytes.ReplaceAll(data, right, wrong)
	}
	return l.ResponseWriter.Write(data)
}

// editVolume changes the files of a member that is down. It edits a copy, because killed processes still have the files open.
func (m *machine) editVolume(edit func(volume)) {
	swapped, v := m.swapped, m.copyVolume()
	edit(v)
	m.swapVolume(v)
	m.swapped = swapped
}

// editLog changes the value in its WAL record. It also changes the filler such that the record keeps its CRC, on which all later ones depend.
func (f wrongValue) editLog(v volume) {
	right, wrong := f.texts()
	segments, err := v.wal.ReadDir(walDir)
	must(err)
	for _, segment := range segments {
		name := filepath.Join(walDir, segment.Name())
		if filepath.Ext(name) != ".wal" {
			continue
		}
		data, err := vfs.ReadFile(v.wal, name)
		must(err)
		start := bytes.LastIndex(data, right)
		if start < 0 {
			continue
		}
		end := start + bytes.Index(data[start:], []byte(filler))
		table := crc32.MakeTable(crc32.Castagnoli)
		difference := crc32.Checksum(data[start:end], table)
		copy(data[start:], wrong)
		difference ^= crc32.Checksum(data[start:end], table)
		binary.LittleEndian.PutUint32(data[end:], binary.LittleEndian.Uint32(data[end:])^difference)

		file, err := v.wal.OpenFile(name, os.O_RDWR, 0)
		must(err)
		_, err = file.WriteAt(data[start:end+len(filler)], int64(start))
		must(errors.Join(err, file.Sync(), file.Close()))
	}
}

// editDatabase changes a row through the backend, which computes the checksums.
func (f wrongValue) editDatabase(v volume) {
	db, err := backend.Open(backend.Options{Path: layout.DBPath(v.dir), LocateDamage: true, Logger: zap.NewNop()})
	must(err)
	right, wrong := f.texts()
	switch f.part {
	case aRole:
		schema.DeleteRole(db, string(right))
		schema.PutRole(db, &authpb.Role{Name: wrong})
	case aLease:
		schema.PutLease(db, &leasepb.Lease{ID: accountID, TTL: accountTTL + int64(f.digit)})
	case aKey:
		view := db.View()
		must(view.Scan(backend.Key, nil, nil, func(key, row []byte) error {
			if bytes.HasSuffix(row, right) {
				db.PutLater(backend.Key, bytes.Clone(key), bytes.ReplaceAll(row, right, wrong))
			}
			return nil
		}))
		view.Close()
	}
	db.Commit(backend.Applied{})
	must(errors.Join(db.Flush(), db.Close()))
}
