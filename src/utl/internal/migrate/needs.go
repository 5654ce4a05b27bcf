package migrate

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"go.etcd.io/raft/v3/raftpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/versionpb"
	"quoin.dev/storage/state/legacy"
)

// needs returns the oldest version that supports an entry. That is the newest version that introduced any of the entry's
// messages, fields or enum values, according to their protobuf options.
func needs(e *raftpb.Entry) (Version, error) {
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 {
		return Version{}, nil // every etcd version supports these
	}
	if _, err := legacy.ParseV2(e.GetData()); err == nil {
		return Version{}, nil // written by etcd 3.5 or older
	}
	var request pb.InternalRaftRequest
	if err := proto.Unmarshal(e.GetData(), &request); err != nil {
		return Version{}, fmt.Errorf("failed to decode entry %d: %w", e.GetIndex(), err)
	}
	if test := request.GetDowngradeVersionTest(); test != nil {
		// etcd's own tests use this request, which states the version that it needs.
		return parseFull(test.GetVer())
	}
	return minMessageVersion(request.ProtoReflect())
}

func minMessageVersion(m protoreflect.Message) (Version, error) {
	needed, err := versionOption(m.Descriptor().Options(), versionpb.E_EtcdVersionMsg)
	if err != nil {
		return needed, err
	}
	if len(m.GetUnknown()) > 0 {
		return Version{newest.Major, newest.Minor + 1}, nil // unknown fields imply a version newer than this build
	}
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		var of Version
		if of, err = minFieldVersion(field, value); err != nil {
			return false
		}
		needed = needed.max(of)
		return true
	})
	return needed, err
}

func minFieldVersion(field protoreflect.FieldDescriptor, value protoreflect.Value) (Version, error) {
	needed, err := versionOption(field.Options(), versionpb.E_EtcdVersionField)
	if err != nil || field.Message() == nil && field.Enum() == nil || field.IsMap() {
		return needed, err
	}
	values := []protoreflect.Value{value}
	if field.IsList() {
		values = values[:0]
		for i := range value.List().Len() {
			values = append(values, value.List().Get(i))
		}
	}
	for _, v := range values {
		var of Version
		if field.Enum() != nil {
			of, err = minEnumVersion(field.Enum(), v.Enum())
		} else {
			of, err = minMessageVersion(v.Message())
		}
		if err != nil {
			return needed, err
		}
		needed = needed.max(of)
	}
	return needed, nil
}

func minEnumVersion(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) (Version, error) {
	of, err := versionOption(enum.Options(), versionpb.E_EtcdVersionEnum)
	value := enum.Values().ByNumber(number)
	if err != nil || value == nil {
		return of, err
	}
	ofValue, err := versionOption(value.Options(), versionpb.E_EtcdVersionEnumValue)
	return of.max(ofValue), err
}

// versionOption returns the version in a protobuf option, or the zero Version if the option is not set.
func versionOption(options protoreflect.ProtoMessage, which protoreflect.ExtensionType) (Version, error) {
	if options == nil || !proto.HasExtension(options, which) {
		return Version{}, nil
	}
	text, _ := proto.GetExtension(options, which).(string)
	return parseVersion(text)
}
