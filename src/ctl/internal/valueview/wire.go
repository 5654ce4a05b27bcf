package valueview

import "google.golang.org/protobuf/encoding/protowire"

// wireValue is one occurrence of a protobuf field.
type wireValue struct {
	isBytes bool
	bytes   []byte
	integer uint64
}

// wireMessage holds the occurrences of each field of a protobuf message.
type wireMessage map[protowire.Number][]wireValue

// last returns the value of a singular field, which is empty if the field is absent.
func (m wireMessage) last(number protowire.Number) wireValue {
	if values := m[number]; len(values) > 0 {
		return values[len(values)-1]
	}
	return wireValue{isBytes: true}
}

// split parses one level of a message. It returns nil if data is malformed or exceeds a limit.
func (d *decoder) split(data []byte, depth int) wireMessage {
	m := wireMessage{}
	for len(data) > 0 {
		number, typ, size := protowire.ConsumeTag(data)
		if size < 0 || !d.count(depth) {
			return nil
		}
		data = data[size:]
		v := wireValue{isBytes: typ == protowire.BytesType}
		switch typ {
		case protowire.BytesType:
			v.bytes, size = protowire.ConsumeBytes(data)
		case protowire.VarintType:
			v.integer, size = protowire.ConsumeVarint(data)
		case protowire.Fixed64Type:
			v.integer, size = protowire.ConsumeFixed64(data)
		case protowire.Fixed32Type:
			var integer uint32
			integer, size = protowire.ConsumeFixed32(data)
			v.integer = uint64(integer)
		default:
			return nil
		}
		if size < 0 {
			return nil
		}
		m[number], data = append(m[number], v), data[size:]
	}
	return m
}
