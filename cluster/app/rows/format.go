package rows

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
)

// ParseKey encodes a key given as text in the format of a state store. Error: fault.InvalidRequest.
func ParseKey(format, text string) ([]byte, error) {
	refuse := func(what, example string) error {
		return fault.New(fault.InvalidRequest, "key %q is no %s", text, what).WithHint("%s", example)
	}
	switch format {
	case "string", "json":
		return []byte(text), nil
	case "int64":
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, refuse("whole number of 64 bits", "the keys of this store are int64: 42")
		}
		return binary.BigEndian.AppendUint64(nil, uint64(n)), nil
	case "int32":
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return nil, refuse("whole number of 32 bits", "the keys of this store are int32: 42")
		}
		return binary.BigEndian.AppendUint32(nil, uint32(n)), nil
	case "float64":
		n, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, refuse("number", "the keys of this store are float64: 1.5")
		}
		return binary.BigEndian.AppendUint64(nil, math.Float64bits(n)), nil
	case "bool":
		switch text {
		case "true":
			return []byte{1}, nil
		case "false":
			return []byte{0}, nil
		}
		return nil, refuse("bool", "true or false")
	}
	b, err := hex.DecodeString(text)
	if err != nil {
		return nil, refuse("sequence of hexadecimal digits", "the keys of this store are given by their bytes: 0a1b")
	}
	return b, nil
}

// JSON returns a key or value for JSON output: decoded by its format if possible, and otherwise as {"hex": "…"}.
func JSON(format string, b []byte) any {
	switch format {
	case "string":
		if utf8.Valid(b) {
			return string(b)
		}
	case "json":
		if json.Valid(b) {
			return json.RawMessage(b)
		}
	case "int64":
		if v, err := serde.Int64.Decode(b, serde.Info{}); err == nil {
			return v
		}
	case "int32":
		if v, err := serde.Int32.Decode(b, serde.Info{}); err == nil {
			return v
		}
	case "float64":
		if v, err := serde.Float64.Decode(b, serde.Info{}); err == nil && !math.IsNaN(v) && !math.IsInf(v, 0) {
			return v
		}
	case "bool":
		if v, err := serde.Bool.Decode(b, serde.Info{}); err == nil {
			return v
		}
	}
	return map[string]string{"hex": hex.EncodeToString(b)}
}

// Text returns a key or value for text output.
func Text(format string, b []byte) []byte {
	switch v := JSON(format, b).(type) {
	case string, json.RawMessage:
		return b
	case map[string]string:
		return []byte(v["hex"])
	default:
		text, err := json.Marshal(v)
		if err != nil {
			return []byte(hex.EncodeToString(b))
		}
		return text
	}
}
