package history

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// FileName is the name of the record file in a run directory.
const FileName = "record.json"

// Write atomically saves the record in a run directory.
func (r *Record) Write(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("history: %w", err)
	}
	name := filepath.Join(dir, FileName)
	if err := os.WriteFile(name+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

// Read loads the record from a run directory.
func Read(dir string) (*Record, error) {
	data, err := os.ReadFile(filepath.Join(dir, FileName))
	if err != nil {
		return nil, err
	}
	r := new(Record)
	if err := json.Unmarshal(data, r); err != nil {
		return nil, fmt.Errorf("history: %s in %s: %w", FileName, dir, err)
	}
	return r, nil
}

// plainOperation is an Operation without its methods.
type plainOperation Operation

// jsonOperation is the JSON form of an Operation.
type jsonOperation struct {
	*plainOperation
	Request, Response *message `json:",omitempty"`
}

// message is a protobuf message in protojson encoding, with its type name.
type message struct {
	Type  protoreflect.FullName
	Value json.RawMessage
}

// MarshalJSON encodes the operation, including the type names of its request and response.
func (o Operation) MarshalJSON() ([]byte, error) {
	w := jsonOperation{plainOperation: (*plainOperation)(&o)}
	var err error
	if w.Request, err = encodeMessage(o.Request); err != nil {
		return nil, err
	}
	if w.Response, err = encodeMessage(o.Response); err != nil {
		return nil, err
	}
	return json.Marshal(w)
}

// UnmarshalJSON decodes the output of MarshalJSON.
func (o *Operation) UnmarshalJSON(data []byte) error {
	w := jsonOperation{plainOperation: (*plainOperation)(o)}
	err := json.Unmarshal(data, &w)
	if err != nil {
		return err
	}
	if o.Request, err = w.Request.decode(); err != nil {
		return err
	}
	o.Response, err = w.Response.decode()
	return err
}

// registryPrefix is the prefix under which the message types are registered in this process. Records use the API's names, without it.
const registryPrefix = "quoin."

func encodeMessage(m proto.Message) (*message, error) {
	if m == nil {
		return nil, nil
	}
	value, err := protojson.Marshal(m)
	name := strings.TrimPrefix(string(m.ProtoReflect().Descriptor().FullName()), registryPrefix)
	return &message{protoreflect.FullName(name), value}, err
}

func (m *message) decode() (proto.Message, error) {
	if m == nil {
		return nil, nil
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(registryPrefix + m.Type)
	if err != nil {
		return nil, err
	}
	value := kind.New().Interface()
	return value, protojson.Unmarshal(m.Value, value)
}
