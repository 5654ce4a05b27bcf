package vtcodec

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func expansionOf(data []byte, v any) int64 {
	return Expansion(mem.BufferSlice{mem.SliceBuffer(data)}, v)
}

// heldByDecoding returns the heap that the decoded message keeps.
func heldByDecoding(t *testing.T, data []byte, into proto.Message) int64 {
	t.Helper()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	if err := proto.Unmarshal(data, into); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(into)
	runtime.KeepAlive(data)
	return int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func TestExpansionCoversWhatADecodedMessageHolds(t *testing.T) {
	const n = 100_000
	for name, c := range map[string]struct {
		data []byte
		into proto.Message
	}{
		"empty messages":  {bytes.Repeat([]byte{0x0a, 0}, n), new(structpb.ListValue)},
		"nested messages": {bytes.Repeat([]byte{0x0a, 4, 0x32, 2, 0x0a, 0}, n), new(structpb.ListValue)},
		"empty strings":   {bytes.Repeat([]byte{0x0a, 0}, n), new(fieldmaskpb.FieldMask)},
	} {
		estimate := expansionOf(c.data, c.into) + int64(len(c.data))
		if held := heldByDecoding(t, c.data, c.into); held > estimate || held < estimate/10 {
			t.Errorf("%s: estimated %d bytes, but it holds %d", name, estimate, held)
		}
	}
}

func TestLargeValuesDoNotExpand(t *testing.T) {
	text := strings.Repeat("\x0a\x00", 100_000)
	for want, m := range map[int64]proto.Message{
		0:            wrapperspb.String(text),
		elementBytes: &structpb.ListValue{Values: []*structpb.Value{structpb.NewStringValue(text)}},
	} {
		data, err := proto.Marshal(m)
		if got := expansionOf(data, m); err != nil || got != want {
			t.Errorf("%T expands by %d bytes, want %d; error: %v", m, got, want, err)
		}
	}
}

func TestDeepNestingCostsMoreThanAList(t *testing.T) {
	const pairs = 1000
	deep := new(structpb.ListValue)
	for range pairs {
		deep = &structpb.ListValue{Values: []*structpb.Value{structpb.NewListValue(deep)}}
	}
	data, err := proto.Marshal(deep)
	if got := expansionOf(data, deep); err != nil || got < 2*pairs*levelBytes {
		t.Errorf("%d levels expand by %d bytes; error: %v", 2*pairs, got, err)
	}
}

// The decoder builds all that precedes an error, and all that follows a group.
func TestUnusualDataHidesNoElements(t *testing.T) {
	const n = 1000
	elements := bytes.Repeat([]byte{0x0a, 0}, n)
	for name, data := range map[string][]byte{
		"an unknown group first": append([]byte{0x13, 0x14}, elements...),
		"an unknown field first": append([]byte{0x10, 1}, elements...),
		"truncated":              append(bytes.Clone(elements), 0x0a, 9),
	} {
		if got := expansionOf(data, new(structpb.ListValue)); got < n*elementBytes {
			t.Errorf("%s: expands by %d bytes", name, got)
		}
	}
}

func TestJSONExpansionCountsNestedObjects(t *testing.T) {
	for text, want := range map[string]int64{``: 0, `{"key":"YQ=="}`: 0, `{"compare":[{},{}]}`: 2 * elementBytes} {
		if got := JSONExpansion([]byte(text)); got != want {
			t.Errorf("%s expands by %d bytes, want %d", text, got, want)
		}
	}
}
