package legacy

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/storage/state/membership"
)

// This file and v2keys.go decode the v2 API requests that etcd 3.5 and older wrote to the raft log.
//
// Such entries appear when an etcd 3.5 member is upgraded after it was killed. Members that are not upgraded yet also propose
// them. Two kinds concern the cluster: a member's published attributes and the cluster version. Newer versions write those as
// ClusterMemberAttrSet and ClusterVersionSet. All others concern the keys of the v2 API, which etcd 3.6 removed.

// V2Request holds the fields of a v2 API request that quoin uses.
type V2Request struct {
	ID     uint64
	Method string
	Path   string
	Value  string

	V2Conditions
	// Dir and Recursive are for directories, Refresh keeps the value.
	Dir, Recursive, Refresh bool
	// Expiration is when the key expires. Time, in a SYNC, is the time up to which keys have expired. Both are in Unix
	// nanoseconds; 0 = never.
	Expiration, Time int64
}

// V2Conditions are the preconditions of a request.
type V2Conditions struct {
	PrevValue string
	PrevIndex uint64
	// PrevExist is 1 if the key must exist, -1 if it must not, and 0 if it does not matter.
	PrevExist int
}

// Protobuf field numbers.
const (
	idField         = 1
	methodField     = 2
	pathField       = 3
	valueField      = 4
	dirField        = 5
	prevValueField  = 6
	prevIndexField  = 7
	prevExistField  = 8
	expirationField = 9
	recursiveField  = 12
	timeField       = 15
	refreshField    = 17
)

// set stores the value of a varint field.
func (r *V2Request) set(field protowire.Number, value uint64) {
	switch field {
	case idField:
		r.ID = value
	case dirField:
		r.Dir = value != 0
	case prevIndexField:
		r.PrevIndex = value
	case prevExistField:
		r.PrevExist = -1
		if value != 0 {
			r.PrevExist = 1
		}
	case expirationField:
		r.Expiration = int64(value)
	case recursiveField:
		r.Recursive = value != 0
	case timeField:
		r.Time = int64(value)
	case refreshField:
		r.Refresh = value != 0
	}
}

var errForm = errors.New("v2request: not a v2 API request")

// ParseV2 decodes the data of a normal log entry. It returns an error if the data is not a v2 request, as with all entries of
// newer versions.
//
// The request is either the whole entry or field 2 of an InternalRaftRequest, which etcd 3.6 still reads.
func ParseV2(data []byte) (V2Request, error) {
	r, err := parseFields(data)
	if err == nil && !methods[r.Method] {
		r, err = parseFields([]byte(r.Method)) // the method has the field number of the nested request
	}
	if err != nil || !methods[r.Method] {
		return V2Request{}, errForm
	}
	return r, nil
}

// parseFields decodes one message without checking its method.
func parseFields(data []byte) (V2Request, error) {
	var r V2Request
	texts := map[protowire.Number]*string{methodField: &r.Method, pathField: &r.Path, valueField: &r.Value, prevValueField: &r.PrevValue}
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return V2Request{}, errForm
		}
		data = data[n:]
		switch kind {
		case protowire.VarintType:
			var value uint64
			value, n = protowire.ConsumeVarint(data)
			r.set(number, value)
		case protowire.BytesType:
			var value []byte
			if value, n = protowire.ConsumeBytes(data); texts[number] != nil {
				*texts[number] = string(value)
			}
		default:
			return V2Request{}, errForm
		}
		if n < 0 {
			return V2Request{}, errForm
		}
		data = data[n:]
	}
	return r, nil
}

// methods lists the request methods that went through the raft log.
var methods = map[string]bool{"PUT": true, "POST": true, "DELETE": true, "QGET": true, "SYNC": true}

// String is for logs; values of keys are left out.
func (r V2Request) String() string { return strings.TrimSpace(r.Method + " " + r.Path) }

// V2KeysError means that a request changes keys of the v2 API.
type V2KeysError struct{ Request V2Request }

func (e *V2KeysError) Error() string {
	return fmt.Sprintf("%q changes a v2 API key, and etcd 3.6 removed the v2 API; start this member with etcd 3.5 again, "+
		"copy the v2 keys that you still need, and stop it with SIGTERM before you start this version", e.Request)
}

// Paths of the cluster metadata.
const (
	membersPath    = "/0/members/"
	attributesPath = "/attributes"
	versionPath    = "/0/version"
)

// Translate returns the request as newer versions write it, nil for one that changes nothing. Errors: *KeysError, and attributes or a
// version that do not decode.
func (r V2Request) Translate() (*pb.InternalRaftRequest, error) {
	if r.Method == "QGET" || r.Method == "SYNC" {
		return nil, nil // a read, and the time at which keys of the v2 API expire
	}
	translated := &pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: r.ID}}
	member, inMembers := strings.CutPrefix(r.Path, membersPath)
	member, ofAttributes := strings.CutSuffix(member, attributesPath)
	switch {
	case r.Method == "PUT" && r.Path == versionPath:
		translated.ClusterVersionSet = &membershippb.ClusterVersionSetRequest{Ver: r.Value}
	case r.Method == "PUT" && inMembers && ofAttributes:
		id, err := membership.ParseID(member)
		if err != nil {
			return nil, fmt.Errorf("v2request: %q has no valid member ID: %w", r, err)
		}
		var attributes struct {
			Name       string   `json:"name"`
			ClientURLs []string `json:"clientURLs"`
		}
		if err := json.Unmarshal([]byte(r.Value), &attributes); err != nil {
			return nil, fmt.Errorf("v2request: cannot decode the attributes of member %s: %w", member, err)
		}
		translated.ClusterMemberAttrSet = &membershippb.ClusterMemberAttrSetRequest{
			Member_ID:        id,
			MemberAttributes: &membershippb.Attributes{Name: attributes.Name, ClientUrls: attributes.ClientURLs},
		}
	default:
		return nil, &V2KeysError{r}
	}
	return translated, nil
}
