package model

import (
	"bytes"
	"slices"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// maxOps limits the operations along one chain of nested transactions.
const maxOps = 128

// text returns the gRPC status message of an error.
func text(err error) string { return status.Convert(err).Message() }

// modeledErrors holds the messages of the errors that depend only on the request and the state of the store. Any other rejection concerns
// the cluster or the connection, and shows only that the request had no effect.
var modeledErrors = map[string]bool{}

func init() {
	for _, err := range []error{
		rpctypes.ErrGRPCEmptyKey, rpctypes.ErrGRPCKeyNotFound, rpctypes.ErrGRPCValueProvided, rpctypes.ErrGRPCLeaseProvided,
		rpctypes.ErrGRPCTooManyOps, rpctypes.ErrGRPCDuplicateKey, rpctypes.ErrGRPCInvalidSortOption, rpctypes.ErrGRPCCompacted,
		rpctypes.ErrGRPCFutureRev, rpctypes.ErrGRPCLeaseNotFound, rpctypes.ErrGRPCLeaseExist, rpctypes.ErrGRPCLeaseTTLTooLarge,
		rpctypes.ErrGRPCRootUserNotExist, rpctypes.ErrGRPCRootRoleNotExist, rpctypes.ErrGRPCUserAlreadyExist,
		rpctypes.ErrGRPCUserNotFound, rpctypes.ErrGRPCRoleAlreadyExist, rpctypes.ErrGRPCRoleNotFound, rpctypes.ErrGRPCRoleEmpty,
		rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCRoleNotGranted, rpctypes.ErrGRPCPermissionNotGranted,
		rpctypes.ErrGRPCAuthNotEnabled, rpctypes.ErrGRPCInvalidAuthMgmt,
	} {
		modeledErrors[text(err)] = true
	}
}

// Judges reports whether the model can verify that an error is correct. ErrGRPCUserEmpty counts only if the request had no user, because a
// token may be missing for other reasons.
func Judges(user, message string) bool {
	return modeledErrors[message] || user == "" && message == text(rpctypes.ErrGRPCUserEmpty)
}

// validate checks the rules for a request that do not depend on the state of the store.
func validate(m proto.Message) error {
	if r, ok := m.(*pb.TxnRequest); ok {
		all, err := flatten(r, maxOps, nil)
		if err == nil && hasConflict(all) {
			err = rpctypes.ErrGRPCDuplicateKey
		}
		return err
	}
	return validatePlain(m)
}

// validatePlain validates a request other than a transaction.
func validatePlain(m proto.Message) error {
	key, invalid := []byte(nil), error(nil)
	switch r := m.(type) {
	case *pb.DeleteRangeRequest:
		key = r.Key
	case *pb.RangeRequest:
		key = r.Key
		if !known(r.SortOrder) || !known(r.SortTarget) {
			invalid = rpctypes.ErrGRPCInvalidSortOption
		}
	case *pb.PutRequest:
		key = r.Key
		if r.IgnoreLease && r.Lease != 0 {
			invalid = rpctypes.ErrGRPCLeaseProvided
		}
		if r.IgnoreValue && len(r.Value) > 0 {
			invalid = rpctypes.ErrGRPCValueProvided
		}
	default:
		return nil
	}
	if len(key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return invalid
}

func known(e protoreflect.Enum) bool { return e.Descriptor().Values().ByNumber(e.Number()) != nil }

// change is a write in a transaction, at any nesting depth: a put of key, or a delete of the range from key to end.
type change struct {
	path     []pathStep
	put      bool
	key, end []byte
}

// pathStep is one level of the path to an operation: a branch of a transaction and an index in that branch.
type pathStep struct{ branch, index int }

// flatten validates each operation of a transaction and returns all writes that the transaction may make. left is the remaining operation
// budget for this chain of nested transactions.
func flatten(r *pb.TxnRequest, left int, path []pathStep) (all []change, err error) {
	left -= max(len(r.Compare), len(r.Success), len(r.Failure))
	if left < 0 {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	if slices.ContainsFunc(r.Compare, func(c *pb.Compare) bool { return len(c.Key) == 0 }) {
		return nil, rpctypes.ErrGRPCEmptyKey
	}
	for b, ops := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for n, op := range ops {
			var some []change
			here := append(slices.Clone(path), pathStep{b, n})
			switch o := op.Request.(type) {
			case *pb.RequestOp_RequestRange:
				err = validatePlain(o.RequestRange)
			case *pb.RequestOp_RequestPut:
				err, some = validatePlain(o.RequestPut), []change{{path: here, put: true, key: o.RequestPut.Key}}
			case *pb.RequestOp_RequestDeleteRange:
				err, some = validatePlain(o.RequestDeleteRange), []change{{path: here, key: o.RequestDeleteRange.Key, end: o.RequestDeleteRange.RangeEnd}}
			case *pb.RequestOp_RequestTxn:
				some, err = flatten(o.RequestTxn, left, here)
			default:
				err = rpctypes.ErrGRPCKeyNotFound
			}
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}

// hasConflict reports whether a put and another change to the same key may both run.
func hasConflict(all []change) bool {
	for i, a := range all {
		for _, b := range all[:i] {
			if (a.put && b.covers(a.key) || b.put && a.covers(b.key)) && bothMayRun(a.path, b.path) {
				return true
			}
		}
	}
	return false
}

// covers reports whether c writes key. As in etcd's check, openEnd is compared literally, so such a range contains no keys.
func (c change) covers(key []byte) bool {
	return bytes.Equal(key, c.key) && c.put || !c.put && string(c.end) != openEnd && InRange(key, c.key, c.end)
}

// bothMayRun reports whether two operations can run in the same execution, that is, whether their paths diverge within a branch.
func bothMayRun(a, b []pathStep) bool {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return a[i].branch == b[i].branch
		}
	}
	return true
}
