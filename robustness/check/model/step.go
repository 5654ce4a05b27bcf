package model

import (
	"fmt"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// outcome is the result of running a request on the model.
type outcome struct {
	next     *State
	response proto.Message
	refusal  string // the error message, or empty
}

// refused returns the outcome of a request that fails and changes nothing.
func (s *State) refused(why error) outcome { return outcome{next: s, refusal: text(why)} }

// Step returns the state after a request if a is a valid result of it. Otherwise the error states what was expected and what was found.
func (s *State) Step(r Request, a Answer) (*State, error) {
	first := s.run(r, a)
	err := compareOutcome(first, a)
	if err == nil {
		return first.next, nil
	}
	// The expiry of a lease without keys produces no event. If its TTL may have elapsed, it may have expired before this request.
	if without := s.withoutExpired(r); without != nil {
		if second := without.run(r, a); compareOutcome(second, a) == nil {
			return second.next, nil
		}
	}
	return nil, err
}

// Do runs a request without an observed result. It returns the next state and the expected response or error message.
func (s *State) Do(r Request) (next *State, response proto.Message, refusal string) {
	o := s.run(r, Answer{None: true})
	return o.next, o.response, o.refusal
}

// run executes a request. Where a member may choose among valid responses, run takes the choice from a.
func (s *State) run(r Request, a Answer) outcome {
	if m, ok := r.Message.(proto.Message); ok {
		if err := validate(m); err != nil {
			return s.refused(err)
		}
		if err := s.permit(r.User, m); err != nil {
			return s.refused(err)
		}
	}
	switch m := r.Message.(type) {
	case *pb.RangeRequest:
		return s.plainRange(m, a)
	case *pb.PutRequest:
		return s.put(m, a)
	case *pb.DeleteRangeRequest:
		return s.delete(m, a)
	case *pb.TxnRequest:
		return s.txn(m, a)
	case *pb.CompactionRequest:
		return s.compact(m, a)
	case *pb.LeaseGrantRequest:
		return s.grant(m, r, a)
	case *pb.LeaseRevokeRequest:
		return s.revoke(m, a)
	case *pb.LeaseKeepAliveRequest:
		return s.renew(m, r, a)
	case *pb.LeaseTimeToLiveRequest:
		return s.timeToLive(m, r, a)
	case *Expire:
		return s.expire(m, r)
	case *Foreign:
		return s.foreign(m)
	case proto.Message:
		return s.applyAuth(m, a)
	}
	return outcome{next: s, refusal: fmt.Sprintf("the model does not support requests of type %T", r.Message)}
}

// Knows reports whether the model supports a request.
func Knows(m any) bool {
	switch m.(type) {
	case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.CompactionRequest,
		*pb.LeaseGrantRequest, *pb.LeaseRevokeRequest, *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest, *Expire, *Foreign,
		*pb.AuthEnableRequest, *pb.AuthDisableRequest, *pb.AuthStatusRequest, *pb.AuthenticateRequest,
		*pb.AuthUserAddRequest, *pb.AuthUserGetRequest, *pb.AuthUserListRequest, *pb.AuthUserDeleteRequest,
		*pb.AuthUserChangePasswordRequest, *pb.AuthUserGrantRoleRequest, *pb.AuthUserRevokeRoleRequest,
		*pb.AuthRoleAddRequest, *pb.AuthRoleGetRequest, *pb.AuthRoleListRequest, *pb.AuthRoleDeleteRequest,
		*pb.AuthRoleGrantPermissionRequest, *pb.AuthRoleRevokePermissionRequest:
		return true
	}
	return false
}

// compareOutcome returns an error if the observed result differs from the expected one.
func compareOutcome(want outcome, got Answer) error {
	switch {
	case got.None:
		return nil
	case got.Error != "":
		if want.refusal != got.Error {
			return fmt.Errorf("expected %s, found the error %q", want, got.Error)
		}
		return nil
	case want.refusal != "":
		return fmt.Errorf("expected the error %q, found %s", want.refusal, short(got.Response))
	case got.Response == nil:
		if got.Revision != 0 && want.next.revision != got.Revision {
			return fmt.Errorf("expected a change at revision %d, found it at revision %d", got.Revision, want.next.revision)
		}
		return nil
	case want.response == nil || !proto.Equal(want.response, got.Response):
		return fmt.Errorf("expected %s, found %s", want, short(got.Response))
	}
	return nil
}

func (o outcome) String() string {
	if o.refusal != "" {
		return fmt.Sprintf("the error %q", o.refusal)
	}
	return short(o.response)
}

// maxShown limits how many bytes of a message a finding shows.
const maxShown = 400

func short(m proto.Message) string {
	if m == nil {
		return "no response"
	}
	text := prototext.MarshalOptions{}.Format(m)
	if len(text) > maxShown {
		text = text[:maxShown] + "…"
	}
	return fmt.Sprintf("%s{%s}", m.ProtoReflect().Descriptor().Name(), text)
}

// header returns the expected header: the given revision, with the fields that the model does not check copied from found.
func header(found *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: found.GetClusterId(), MemberId: found.GetMemberId(), RaftTerm: found.GetRaftTerm(), Revision: revision}
}

// atLeast returns the expected header of a response that may report the given revision or a later one.
func atLeast(found *pb.ResponseHeader, revision int64) *pb.ResponseHeader {
	return header(found, max(found.GetRevision(), revision))
}
