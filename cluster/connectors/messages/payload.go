package messages

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// PayloadKey is the setting that SetPayload reads.
func PayloadKey() connect.Key {
	return connect.Key{
		Name: "payload.format", Default: "bytes", Choices: []string{"bytes", "json"},
		Doc: "json parses each payload, so that transforms see its fields; value.converter then decides how it is written",
	}
}

// SetPayload sets the value of a source's record. A payload that is not in the format of PayloadKey makes the record Bad.
func SetPayload(r *connect.Record, c connect.Config, payload []byte) {
	r.Value = data.Bytes(payload)
	if payload == nil || c["payload.format"] != "json" {
		return
	}
	if tree, err := data.ParseJSON(payload); err != nil {
		r.Bad = fmt.Errorf("the payload is not the JSON that payload.format asks for: %w", err)
	} else {
		r.Value = data.Value{Tree: tree}
	}
}

// Bytes encodes a key or a value for a system that takes bytes: bytes and text unchanged, everything else as JSON. Only null is
// nil.
func Bytes(v data.Value) []byte {
	if b, ok := v.Tree.([]byte); ok && b != nil || v.Tree == nil {
		return b
	}
	return data.AppendText([]byte{}, v)
}

// Tree parses bytes or text that are JSON, and leaves every other value unchanged.
func Tree(v data.Value) data.Value {
	switch v.Tree.(type) {
	case []byte, string:
		if tree, err := data.ParseJSON(Bytes(v)); err == nil {
			return data.Value{Tree: tree}
		}
	}
	return v
}

// Refusals returns the error of a Write that wrote all records but these, or nil if there are none.
func Refusals(refused connect.Refused) error {
	if len(refused) == 0 {
		return nil
	}
	slices.SortFunc(refused, func(a, b connect.Refusal) int { return a.Index - b.Index })
	return refused
}
