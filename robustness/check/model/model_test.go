package model_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check/model"
)

func registry(name string) (proto.Message, error) {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, err
	}
	return kind.New().Interface(), nil
}

// generator produces random requests over a few keys, so that they interact.
type generator struct {
	*rand.Rand
	values   int
	revision int64 // the latest known revision
}

func (d *generator) key() []byte { return fmt.Appendf(nil, "k%d", d.IntN(5)) }

func (d *generator) value() []byte {
	if d.IntN(4) == 0 {
		return []byte("same") // so that value comparisons sometimes succeed
	}
	d.values++
	return fmt.Appendf(nil, "v%d", d.values)
}

func (d *generator) lease() int64 {
	if d.IntN(2) == 0 {
		return 0
	}
	return d.leaseID()
}

func (d *generator) leaseID() int64 { return int64(1 + d.IntN(3)) }
func (d *generator) bool() bool     { return d.IntN(2) == 0 }
func (d *generator) rarely() bool   { return d.IntN(8) == 0 }

func (d *generator) end() []byte {
	switch d.IntN(4) {
	case 0:
		return []byte("\x00")
	case 1:
		return d.key()
	}
	return nil
}

func (d *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: d.key(), Value: d.value(), Lease: d.lease(), PrevKv: d.bool()}
	if d.rarely() {
		r.IgnoreValue, r.Value = true, nil
	}
	if d.rarely() {
		r.IgnoreLease, r.Lease = true, 0
	}
	if d.IntN(40) == 0 {
		r.IgnoreValue = true
	}
	if d.IntN(60) == 0 {
		r.Key = nil
	}
	return r
}

func (d *generator) delete() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: d.key(), RangeEnd: d.end(), PrevKv: d.bool()}
}

func (d *generator) rng() *pb.RangeRequest {
	r := &pb.RangeRequest{Key: d.key(), RangeEnd: d.end(), CountOnly: d.rarely(), KeysOnly: d.rarely()}
	if d.IntN(3) == 0 {
		r.Limit = d.Int64N(3)
	}
	if d.IntN(3) == 0 {
		r.Revision = d.revision - 6 + d.Int64N(8)
	}
	if d.IntN(3) == 0 {
		r.SortOrder = pb.RangeRequest_SortOrder(d.IntN(3))
		r.SortTarget = pb.RangeRequest_SortTarget(d.IntN(5))
	}
	if d.rarely() {
		r.MinModRevision, r.MaxCreateRevision = d.Int64N(d.revision+1), d.Int64N(d.revision+1)
	}
	if d.rarely() {
		r.MaxModRevision, r.MinCreateRevision = d.Int64N(d.revision+1), d.Int64N(d.revision+1)
	}
	if d.IntN(60) == 0 {
		r.SortTarget = 17
	}
	return r
}

func (d *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: d.key(), RangeEnd: d.end(), Target: pb.Compare_CompareTarget(d.IntN(5)), Result: pb.Compare_CompareResult(d.IntN(4))}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: d.Int64N(4)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: d.Int64N(2) * d.revision}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: max(0, d.revision-d.Int64N(5))}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: []byte("same")}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: d.lease()}
	}
	return c
}

func (d *generator) txn(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{}
	for range d.IntN(3) {
		r.Compare = append(r.Compare, d.compare())
	}
	for range d.IntN(3) {
		r.Success = append(r.Success, d.op(depth))
	}
	for range d.IntN(3) {
		r.Failure = append(r.Failure, d.op(depth))
	}
	return r
}

func (d *generator) op(depth int) *pb.RequestOp {
	switch n := d.IntN(6); {
	case n < 2:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: d.put()}}
	case n < 3:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: d.delete()}}
	case n < 5 || depth == 0:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: d.rng()}}
	default:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: d.txn(depth - 1)}}
	}
}

func (d *generator) request() proto.Message {
	switch n := d.IntN(40); {
	case n < 10:
		return d.put()
	case n < 13:
		return d.delete()
	case n < 20:
		return d.rng()
	case n < 32:
		return d.txn(2)
	case n < 34:
		return &pb.LeaseGrantRequest{ID: d.leaseID(), TTL: 1 + d.Int64N(10_000_000_000)}
	case n < 35:
		return &pb.LeaseRevokeRequest{ID: d.leaseID()}
	case n < 37:
		return &pb.LeaseTimeToLiveRequest{ID: d.leaseID(), Keys: d.bool()}
	case n < 38:
		return &pb.LeaseKeepAliveRequest{ID: d.leaseID()}
	default:
		return &pb.CompactionRequest{Revision: d.revision - d.Int64N(8) + 1}
	}
}

// authRequest returns a random Auth request and its caller, which is usually root.
func (d *generator) authRequest() (string, proto.Message) {
	user, role := fmt.Sprintf("u%d", d.IntN(3)), fmt.Sprintf("r%d", d.IntN(3))
	p := &authpb.Permission{PermType: authpb.Permission_Type(d.IntN(3)), Key: d.key(), RangeEnd: d.end()}
	caller := "root"
	if d.IntN(6) == 0 {
		caller = user
	}
	switch d.IntN(20) {
	case 0:
		return caller, &pb.AuthUserAddRequest{Name: user, Password: "p" + user}
	case 1:
		if !d.rarely() { // never delete a real user, whose token would become invalid
			return caller, &pb.AuthUserGetRequest{Name: user}
		}
		return caller, &pb.AuthUserDeleteRequest{Name: "nobody"}
	case 2:
		return caller, &pb.AuthRoleAddRequest{Name: role}
	case 3:
		return caller, &pb.AuthRoleDeleteRequest{Role: role}
	case 4, 5, 6:
		return caller, &pb.AuthUserGrantRoleRequest{User: user, Role: role}
	case 7:
		return caller, &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}
	case 8, 9, 10, 11:
		return caller, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: p}
	case 12, 13:
		return caller, &pb.AuthRoleRevokePermissionRequest{Role: role, Key: p.Key, RangeEnd: p.RangeEnd}
	case 14:
		return caller, &pb.AuthRoleGetRequest{Role: role}
	case 15:
		return caller, &pb.AuthUserListRequest{}
	case 16:
		return caller, &pb.AuthRoleListRequest{}
	case 17:
		return "", &pb.AuthenticateRequest{Name: user, Password: "p" + user + "x"[:d.IntN(2)]}
	case 18:
		return caller, &pb.AuthRoleDeleteRequest{Role: "root"}
	default:
		return caller, &pb.AuthStatusRequest{}
	}
}

// history sends random requests to a member and checks that the model accepts every response. It returns the exchanges and the state before
// each one.
func history(t *testing.T, requests int, next func(d *generator) (string, proto.Message), setup func(send func(user string, r proto.Message))) ([]exchange, []*model.State) {
	m := startMember(t)
	d := &generator{Rand: rand.New(rand.NewPCG(7, 11)), revision: 1}
	s := model.New()
	var all []exchange
	var states []*model.State
	send := func(user string, r proto.Message) {
		t.Helper()
		a := m.send(user, r)
		if login, ok := a.answer.Response.(*pb.AuthenticateResponse); ok {
			m.tokens[r.(*pb.AuthenticateRequest).Name] = login.Token
		}
		after, err := s.Step(a.request, a.answer)
		if err != nil {
			t.Fatalf("request %d, %v as %q, at %v: %v", len(all), r, user, s, err)
		}
		all, states = append(all, a), append(states, s)
		s, d.revision = after, after.Revision()
	}
	if setup != nil {
		setup(send)
	}
	for range requests {
		user, r := next(d)
		send(user, r)
	}
	return all, states
}

// The model accepts every response of a real member, and rejects it if any one field is changed.
func TestTheModelAgreesWithAMember(t *testing.T) {
	all, states := history(t, 1200, func(d *generator) (string, proto.Message) { return "", d.request() }, nil)
	checkVariantsRejected(t, all, states)
	refusals := map[string]int{}
	for _, a := range all {
		if a.answer.Error != "" {
			refusals[a.answer.Error]++
		}
	}
	if len(refusals) < 8 {
		t.Errorf("only these errors were met: %v", refusals)
	}
}

func TestTheModelAgreesWithAMemberAboutUsers(t *testing.T) {
	setup := func(send func(string, proto.Message)) {
		send("", &pb.AuthEnableRequest{})
		send("", &pb.AuthUserAddRequest{Name: "root", Password: "r"})
		send("", &pb.AuthEnableRequest{})
		send("", &pb.AuthRoleAddRequest{Name: "root"})
		send("", &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
		for i := range 3 {
			send("", &pb.AuthUserAddRequest{Name: fmt.Sprintf("u%d", i), Password: fmt.Sprintf("pu%d", i)})
		}
		send("", &pb.AuthEnableRequest{})
		send("", &pb.AuthenticateRequest{Name: "root", Password: "r"})
		for i := range 3 {
			send("", &pb.AuthenticateRequest{Name: fmt.Sprintf("u%d", i), Password: fmt.Sprintf("pu%d", i)})
		}
		send("", &pb.PutRequest{Key: []byte("k0")})
	}
	all, states := history(t, 800, func(d *generator) (string, proto.Message) {
		if d.IntN(3) == 0 {
			return d.authRequest()
		}
		for {
			r := d.request()
			switch r.(type) {
			case *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest: // the model does not check authorization for these
			default:
				return fmt.Sprintf("u%d", d.IntN(3)), r
			}
		}
	}, setup)
	checkVariantsRejected(t, all, states)
	denied := 0
	for _, a := range all {
		if a.answer.Error == "etcdserver: permission denied" {
			denied++
		}
	}
	if denied < 60 || denied > len(all)-60 {
		t.Errorf("%d of %d were denied", denied, len(all))
	}
}

func checkVariantsRejected(t *testing.T, all []exchange, states []*model.State) {
	t.Helper()
	wrong := 0
	for i, a := range all {
		for what, changed := range variants(a.answer) {
			if _, err := states[i].Step(a.request, changed); err == nil {
				t.Errorf("request %d, %v at %v: the answer %v is accepted with another %s: %v", i, a.request.Message, states[i], a.answer, what, changed)
				if wrong++; wrong > 5 {
					t.FailNow()
				}
			}
		}
	}
}

// variants returns copies of a response, each with one modification.
func variants(a model.Answer) map[string]model.Answer {
	changed := map[string]model.Answer{}
	if a.Error != "" {
		changed["error"] = model.Answer{Error: "etcdserver: another error"}
		return changed
	}
	vary(a.Response.ProtoReflect(), "", func(path string, change func(protoreflect.Message)) {
		other := proto.Clone(a.Response)
		change(other.ProtoReflect())
		changed[path] = model.Answer{Response: other}
	})
	changed["nature"] = model.Answer{Error: "etcdserver: key not found"}
	return changed
}

// uncheckedFields are the fields that the model cannot predict, or that the member reads after it has applied the request.
var uncheckedFields = map[string]bool{
	"cluster_id": true, "member_id": true, "raft_term": true,
	"AuthenticateResponse.token": true, "LeaseTimeToLiveResponse.TTL": true,
}

// vary calls yield with a mutation for each scalar field and each nonempty list of m, and recurses into the messages that are set.
func vary(m protoreflect.Message, path string, yield func(string, func(protoreflect.Message))) {
	name := string(m.Descriptor().Name())
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		here := path + "." + string(f.Name())
		if uncheckedFields[string(f.Name())] || uncheckedFields[name+"."+string(f.Name())] {
			continue
		}
		if f.Name() == "header" && hasLaterHeader(name) {
			continue
		}
		switch {
		case f.IsList() && m.Get(f).List().Len() > 0:
			yield(here+" (less)", func(m protoreflect.Message) {
				l := m.Mutable(f).List()
				l.Truncate(l.Len() - 1)
			})
			if f.Kind() == protoreflect.MessageKind {
				vary(m.Get(f).List().Get(0).Message(), here, func(p string, change func(protoreflect.Message)) {
					yield(p, func(m protoreflect.Message) { change(m.Mutable(f).List().Get(0).Message()) })
				})
			}
		case f.IsList():
		case f.Kind() == protoreflect.MessageKind && m.Has(f):
			vary(m.Get(f).Message(), here, func(p string, change func(protoreflect.Message)) {
				yield(p, func(m protoreflect.Message) { change(m.Mutable(f).Message()) })
			})
		case f.Kind() == protoreflect.BytesKind && f.ContainingOneof() == nil:
			yield(here, func(m protoreflect.Message) {
				m.Set(f, protoreflect.ValueOfBytes(append([]byte{'x'}, m.Get(f).Bytes()...)))
			})
		case f.Kind() == protoreflect.Int64Kind:
			yield(here+" (more)", func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfInt64(m.Get(f).Int()+1)) })
			yield(here+" (less)", func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfInt64(m.Get(f).Int()-1)) })
		case f.Kind() == protoreflect.Uint64Kind:
			yield(here, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfUint64(m.Get(f).Uint()+1)) })
		case f.Kind() == protoreflect.BoolKind:
			yield(here, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfBool(!m.Get(f).Bool())) })
		case f.Kind() == protoreflect.StringKind:
			yield(here, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfString(m.Get(f).String()+"x")) })
		}
	}
}

// hasLaterHeader reports whether the header of the named response may carry a later revision than the one at which the request took effect.
func hasLaterHeader(name string) bool {
	return len(name) > 4 && name[:4] == "Auth" || name == "LeaseKeepAliveResponse" || name == "LeaseTimeToLiveResponse"
}
