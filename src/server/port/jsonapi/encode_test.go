package jsonapi

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
)

// responseTypes returns those of all methods of the API.
func responseTypes(t *testing.T) (types []protoreflect.MessageType) {
	for _, f := range []protoreflect.FileDescriptor{
		pb.File_etcdserverpb_rpc_proto, v3electionpb.File_v3electionpb_v3election_proto, v3lockpb.File_v3lockpb_v3lock_proto,
	} {
		for i := range f.Services().Len() {
			for j, methods := 0, f.Services().Get(i).Methods(); j < methods.Len(); j++ {
				found, err := protoregistry.GlobalTypes.FindMessageByName(methods.Get(j).Output().FullName())
				if err != nil {
					t.Fatal(err)
				}
				types = append(types, found)
			}
		}
	}
	return types
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// randomize sets about two in three fields of m.
func randomize(r *rand.Rand, m protoreflect.Message, depth int) {
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len() && depth > 0; i++ {
		switch f := fields.Get(i); {
		case r.IntN(3) == 0:
		case f.IsList():
			for list, n := m.Mutable(f).List(), r.IntN(4); list.Len() < n; {
				list.Append(randomValue(r, f, list.NewElement(), depth))
			}
		default:
			m.Set(f, randomValue(r, f, m.NewField(f), depth))
		}
	}
}

func randomValue(r *rand.Rand, f protoreflect.FieldDescriptor, zero protoreflect.Value, depth int) protoreflect.Value {
	switch zero.Interface().(type) {
	case bool:
		return protoreflect.ValueOf(pick(r, false, true))
	case int64:
		return protoreflect.ValueOf(pick(r, 0, 7, -1, math.MinInt64, r.Int64()))
	case uint64:
		return protoreflect.ValueOf(pick[uint64](r, 0, 7, math.MaxUint64))
	case uint32:
		return protoreflect.ValueOf(r.Uint32())
	case protoreflect.EnumNumber:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(r.IntN(f.Enum().Values().Len() + 1)))
	case string:
		return protoreflect.ValueOf(pick(r, "", "a, b", "\u2028é", "\xff", "x"+string(rune(r.IntN(130)))))
	case []byte:
		return protoreflect.ValueOf([]byte("\x00\xfb\xff\xfe<k")[r.IntN(7):])
	}
	randomize(r, zero.Message(), depth-1)
	return zero
}

func TestEncodingIsThatOfProtojson(t *testing.T) {
	r, c := rand.New(rand.NewPCG(1, 2)), newCodec(0)
	withoutSpaces := func(text []byte) []byte {
		var out bytes.Buffer
		_ = json.Compact(&out, text) // a failure leaves it empty
		return out.Bytes()
	}
	for _, responseType := range slices.Repeat(responseTypes(t), 100) {
		m := responseType.New()
		randomize(r, m, 5)
		want, wantErr := c.Marshaler.Marshal(m.Interface())
		got, err := c.Marshal(m.Interface())
		if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, withoutSpaces(want)) {
			t.Fatalf("a response is\n%s, %v; want\n%s, %v", got, err, want, wantErr)
		}
		line := map[string]any{"result": m.Interface()}
		want, wantErr = c.Marshaler.Marshal(line)
		got, err = c.Marshal(line)
		if (err == nil) != (wantErr == nil) || err == nil && string(got) != string(want)+"\n" {
			t.Fatalf("a line is\n%s, %v; want\n%s, %v", got, err, want, wantErr)
		}
	}
}

func TestKeysAndValuesNeedNoProtojson(t *testing.T) {
	kv := &mvccpb.KeyValue{Key: []byte("<"), Value: []byte{0xff}, CreateRevision: 1, ModRevision: 2, Version: 3, Lease: -4}
	header := &pb.ResponseHeader{ClusterId: 1, MemberId: 2, Revision: 3, RaftTerm: 4}
	for _, m := range []proto.Message{
		&pb.RangeResponse{Header: header, Kvs: []*mvccpb.KeyValue{kv}, More: true, Count: 2},
		&pb.WatchResponse{Header: header, Events: []*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: kv, PrevKv: kv}}},
	} {
		if text, ok := appendMessage(nil, m.ProtoReflect()); !ok {
			t.Errorf("%T: gave up after %s", m, text)
		}
	}
}
