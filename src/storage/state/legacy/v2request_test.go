package legacy

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
)

// The data of entries that etcd 3.5.36 wrote, without the zeros at the end.
const (
	attributes35 = "\x08\x81\xf0\xc1\x93\xbb\xd1\xe8\xe0\xc2\x01\x12\x03PUT\x1a&/0/members/4f518a54e5e5c2c1/attributes" +
		"\"6{\"name\":\"one\",\"clientURLs\":[\"http://127.0.0.1:42311\"]}(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00"
	version35 = "\x08\x82\xf0\xc1\x93\xbb\xd1\xe8\xe0\xc2\x01\x12\x03PUT\x1a\n/0/version\"\x053.5.0(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00"
	sync35    = "\x08\xd3\xdf\xa7\xbb\xd1\xe8\xe0\xc2\x01\x12\x04SYNC\x1a\x00\"\x00(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\xb6\x9e\x83\x99\xa9\x88\xa0\xf9\x18\x80\x01\x00"
	health35  = "\x08\xd3\xdf\xa7\xbb\xd1\xe8\xe0\xc2\x01\x12\x04QGET\x1a\x00\"\x00(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00"
	key35     = "\x08\xd3\xdf\xa7\xbb\xd1\xe8\xe0\xc2\x01\x12\x03PUT\x1a\x06/1/foo\"\x03bar(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00"
)

const id35 = 0xc2c1a28bb2707801 // of the first of them

func nested(request string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, 2, protowire.BytesType), request))
}

// request is one without the fields that are not looked at.
func request(method, path, value string) string {
	var data []byte
	for i, text := range []string{method, path, value} {
		data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(methodField+i), protowire.BytesType), text)
	}
	return string(data)
}

func TestTranslate(t *testing.T) {
	attributes := &pb.InternalRaftRequest{
		Header: &pb.RequestHeader{ID: id35},
		ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
			Member_ID:        0x4f518a54e5e5c2c1,
			MemberAttributes: &membershippb.Attributes{Name: "one", ClientUrls: []string{"http://127.0.0.1:42311"}},
		},
	}
	for name, c := range map[string]struct {
		data string
		want *pb.InternalRaftRequest
	}{
		"attributes":        {attributes35, attributes},
		"nested attributes": {nested(attributes35), attributes},
		"version": {version35, &pb.InternalRaftRequest{
			Header:            &pb.RequestHeader{ID: id35 + 1},
			ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.5.0"},
		}},
		"expiry of keys": {sync35, nil},
		"health check":   {health35, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := ParseV2([]byte(c.data))
			if err != nil {
				t.Fatal(err)
			}
			got, err := r.Translate()
			if err != nil || (got == nil) != (c.want == nil) || got != nil && !proto.Equal(got, c.want) {
				t.Errorf("got %v, %v, want %v", got, err, c.want)
			}
		})
	}
}

func TestKeysAreNotTranslated(t *testing.T) {
	for _, data := range []string{
		key35, request("DELETE", "/1/foo", ""), request("POST", "/1/dir", "x"), request("PUT", "/0/members/1/raftAttributes", "{}"),
		request("DELETE", "/0/members/1/attributes", ""), request("PUT", "/0/members/", ""),
	} {
		r, err := ParseV2([]byte(data))
		if err != nil {
			t.Fatal(err)
		}
		var keys *V2KeysError
		if got, err := r.Translate(); !errors.As(err, &keys) || keys.Request != r {
			t.Errorf("%s: got %v, %v", r, got, err)
		}
	}
	for _, data := range []string{request("PUT", "/0/members/x/attributes", "{}"), request("PUT", "/0/members/1/attributes", "x")} {
		r, err := ParseV2([]byte(data))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := r.Translate(); err == nil {
			t.Errorf("%s: got %v", r, got)
		}
	}
}

// FuzzParse: whatever newer versions write is no request of the v2 API.
func FuzzParse(f *testing.F) {
	for _, data := range []string{attributes35, version35, sync35, key35, nested(key35), "", "x", "\x12\xff"} {
		f.Add([]byte(data), "PUT")
	}
	f.Fuzz(func(t *testing.T, data []byte, method string) {
		if r, err := ParseV2(data); err == nil {
			_, _ = r.Translate()
		}
		newer, err := (&pb.InternalRaftRequest{ID: 1, Put: &pb.PutRequest{Key: data, Value: []byte(request(method, "/1/x", ""))}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		if r, err := ParseV2(newer); err == nil {
			t.Errorf("%q was taken for %s", newer, r)
		}
	})
}

// Each level of nesting took a stack frame and a copy of the data.
func TestRequestIsNestedAtMostOnce(t *testing.T) {
	if r, err := ParseV2([]byte(nested(nested(version35)))); err == nil {
		t.Errorf("parsed %q", r)
	}
}
