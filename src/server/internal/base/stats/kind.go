package stats

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "quoin.dev/api/etcdserverpb"
)

// KindUnknown is the kind of a request of which this version understands only the header.
const KindUnknown = "Unknown"

// KindOf returns the metric label of a request. Common kinds avoid reflection, because every log entry passes through here.
func KindOf(r *pb.InternalRaftRequest) string {
	switch {
	case r.Put != nil:
		return "Put"
	case r.Txn != nil:
		return "Txn"
	case r.DeleteRange != nil:
		return "DeleteRange"
	case r.LeaseGrant != nil:
		return "LeaseGrant"
	case r.LeaseRevoke != nil:
		return "LeaseRevoke"
	case r.LeaseCheckpoint != nil:
		return "LeaseCheckpoint"
	case r.Compaction != nil:
		return "Compaction"
	}
	kind := KindUnknown
	r.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if f.Kind() == protoreflect.MessageKind && f.Name() != "header" {
			kind = camelCase(string(f.Name()))
		}
		return true
	})
	return kind
}

// camelCase turns auth_user_add into AuthUserAdd.
func camelCase(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}
