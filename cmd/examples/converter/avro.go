package main

import (
	"encoding/binary"
	"errors"

	"github.com/millstream-io/millstream/state/serde"
)

// avro is a custom serde: Avro's binary encoding of
//
//	{"type": "record", "name": "Login", "fields": [
//		{"name": "number", "type": "long"}, {"name": "device", "type": "string"}, {"name": "worker", "type": "string"}]}
//
// A long is a zig-zag varint; a string is its length as a long, and its bytes.
type avro struct{}

var errNoLogin = errors.New("not a login in Avro")

// Append implements serde.Serde.
func (avro) Append(dst []byte, _ serde.Info, c Converted) ([]byte, error) {
	dst = binary.AppendVarint(dst, c.Number)
	for _, s := range []string{c.Device, c.Worker} {
		dst = append(binary.AppendVarint(dst, int64(len(s))), s...)
	}
	return dst, nil
}

// Decode implements serde.Serde.
func (avro) Decode(b []byte, _ serde.Info) (c Converted, err error) {
	var n int
	c.Number, n = binary.Varint(b)
	if n <= 0 {
		return c, errNoLogin
	}
	b = b[n:]
	for _, s := range []*string{&c.Device, &c.Worker} {
		size, n := binary.Varint(b)
		if n <= 0 || size < 0 || size > int64(len(b)-n) {
			return c, errNoLogin
		}
		*s, b = string(b[n:][:size]), b[n:][size:]
	}
	if len(b) > 0 {
		return c, errNoLogin
	}
	return c, nil
}
