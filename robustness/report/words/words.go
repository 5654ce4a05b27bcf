// Package words formats requests and responses as short text for reports.
//
// Keys, values and messages are untrusted input. Whatever they contain, the output is printable text of bounded length.
package words

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// Limits on the output.
const (
	valueBytes = 40  // per key or value
	lineRunes  = 240 // per request or response
	maxListed  = 4   // elements per list
)

// Kind returns the name of a request, such as "put" or "lease grant".
func Kind(m proto.Message) string {
	switch m.(type) {
	case nil:
		return "nothing"
	case *pb.DeleteRangeRequest:
		return "delete"
	case *pb.CompactionRequest:
		return "compact"
	}
	name := string(m.ProtoReflect().Descriptor().Name())
	return split(strings.TrimSuffix(name, "Request"))
}

// split converts "LeaseGrant" to "lease grant".
func split(name string) string {
	var b strings.Builder
	afterLower := false
	for _, r := range name {
		if unicode.IsUpper(r) && afterLower {
			b.WriteByte(' ')
		}
		afterLower = !unicode.IsUpper(r)
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

// Request formats a request, such as "put k=v".
func Request(m proto.Message) string { return Text(request(m), lineRunes) }

func request(m proto.Message) string {
	switch r := m.(type) {
	case nil:
		return "nothing"
	case *pb.PutRequest:
		return put(r)
	case *pb.RangeRequest:
		return get(r)
	case *pb.DeleteRangeRequest:
		return "delete " + Interval(r.Key, r.RangeEnd) + optional(r.PrevKv, "with prev_kv")
	case *pb.TxnRequest:
		return txn(r)
	case *pb.CompactionRequest:
		return fmt.Sprintf("compact to rev %d", r.Revision) + optional(r.Physical, "physically")
	case *pb.LeaseGrantRequest:
		return fmt.Sprintf("grant lease %x for %d s", r.ID, r.TTL)
	case *pb.LeaseRevokeRequest:
		return fmt.Sprintf("revoke lease %x", r.ID)
	case *pb.LeaseKeepAliveRequest:
		return fmt.Sprintf("renew lease %x", r.ID)
	case *pb.WatchCreateRequest:
		return watch(r)
	}
	return strings.TrimSpace(Kind(m) + " " + fields(m.ProtoReflect()))
}

// Response formats a response, such as "rev 17".
func Response(m proto.Message) string { return Text(response(m), lineRunes) }

func response(m proto.Message) string {
	switch r := m.(type) {
	case nil:
		return "nothing"
	case *pb.PutResponse:
		return join(revision(r.Header), previous(r.PrevKv))
	case *pb.RangeResponse:
		return join(rangeResult(r), revision(r.Header))
	case *pb.DeleteRangeResponse:
		return join(fmt.Sprintf("%d deleted", r.Deleted), previous(r.PrevKvs...), revision(r.Header))
	case *pb.TxnResponse:
		return txnResponse(r)
	case *pb.LeaseGrantResponse:
		return join(fmt.Sprintf("lease %x for %d s", r.ID, r.TTL), Text(r.Error, valueBytes), revision(r.Header))
	case *pb.LeaseKeepAliveResponse:
		if r.TTL == 0 {
			return join("lease not found", revision(r.Header))
		}
		return join(fmt.Sprintf("%d s", r.TTL), revision(r.Header))
	case *pb.LeaseTimeToLiveResponse:
		return timeToLive(r)
	case *pb.WatchResponse:
		return events(r)
	}
	message := m.ProtoReflect()
	return join(fields(message), revision(header(message)))
}

// Bytes formats a key or value. It truncates a long one, and quotes one that is empty or has special characters.
func Bytes(b []byte) string {
	cut := b
	if len(b) > valueBytes {
		cut = b[:valueBytes]
	}
	text := string(cut)
	if !plain(text) {
		text = strconv.QuoteToASCII(text)
	}
	if len(cut) < len(b) {
		text += fmt.Sprintf("…(%d bytes)", len(b))
	}
	return text
}

func plain(s string) bool {
	for _, r := range s {
		letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		if !letter && !strings.ContainsRune("-_./:@", r) {
			return false
		}
	}
	return s != ""
}

// Text makes s safe to display. It truncates s to the given number of runes, and replaces invalid UTF-8 and unprintable characters, which
// could move or hide other text. It keeps newlines and tabs.
func Text(s string, runes int) string {
	var b strings.Builder
	n := 0
	for _, r := range s {
		if n++; n > runes {
			b.WriteRune('…')
			break
		}
		if r != '\n' && r != '\t' && !unicode.IsPrint(r) {
			r = utf8.RuneError
		}
		b.WriteRune(r)
	}
	return b.String()
}
