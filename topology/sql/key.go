package sql

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// key is the bytes of a record's key. The zero key is null.
type key struct {
	text string
	set  bool
}

// startBytes is the size of a window's start, with which the keys of its results end.
const startBytes = 8

var errKey = errors.New("the key has not the size of its type; see KEY_FORMAT and the type of the key column")

// inWindow returns the key with a window's start appended.
func (k key) inWindow(startMs int64) key {
	var start [startBytes]byte
	binary.BigEndian.PutUint64(start[:], uint64(startMs))
	return key{k.text + string(start[:]), true}
}

// cutWindow is the inverse of inWindow.
func (k key) cutWindow() (inner key, startMs int64, err error) {
	end := len(k.text) - startBytes
	if end < 0 {
		return key{}, 0, errors.New("the key is too short to end with the start of a window")
	}
	return key{k.text[:end], true}, int64(binary.BigEndian.Uint64([]byte(k.text[end:]))), nil
}

type keySerde struct{}

var keys serde.Serde[key] = keySerde{}

func (keySerde) Append(dst []byte, _ serde.Info, k key) ([]byte, error) {
	return append(dst, k.text...), nil
}
func (keySerde) Decode(b []byte, _ serde.Info) (key, error) { return key{string(b), true}, nil }
func (keySerde) IsNull(k key) bool                          { return !k.set }
func (keySerde) Format() string                             { return "bytes" }

// keyTypes holds the types of the values of an internal key. A single value that Kafka has a serializer for is written like that
// serializer does, so that topics with such keys need no repartition. All other keys are packed.
type keyTypes []row.Type

// plain is the kind of such a value, or row.Unknown.
func (t keyTypes) plain() row.Kind {
	if len(t) == 1 {
		switch k := t[0].Kind; k {
		case row.Varchar, row.Bytes, row.Int, row.BigInt, row.Double:
			return k
		}
	}
	return row.Unknown
}

// encode builds the key from values, which it may modify. The key is null if any value is.
func (t keyTypes) encode(values row.Row) key {
	for i, v := range values {
		if !v.Set {
			return key{}
		}
		if t[i].Kind == row.Double && v.Float() == 0 {
			values[i].Num = 0 // the two zeros are one group
		}
	}
	var b [8]byte
	switch t.plain() {
	case row.Varchar, row.Bytes:
		return key{values[0].Text, true}
	case row.Int:
		return key{string(binary.BigEndian.AppendUint32(b[:0], uint32(values[0].Num&math.MaxUint32))), true}
	case row.BigInt, row.Double:
		return key{string(binary.BigEndian.AppendUint64(b[:0], values[0].Num)), true}
	}
	return key{row.Pack(values...).Text, true}
}

// decode appends the values of a key to dst.
func (t keyTypes) decode(dst row.Row, k key) (row.Row, error) {
	switch kind := t.plain(); {
	case kind == row.Varchar, kind == row.Bytes:
		return append(dst, row.FromText(k.text)), nil
	case kind == row.Int && len(k.text) == 4:
		return append(dst, row.FromInt(int64(int32(binary.BigEndian.Uint32([]byte(k.text)))))), nil
	case (kind == row.BigInt || kind == row.Double) && len(k.text) == 8:
		return append(dst, row.Value{Num: binary.BigEndian.Uint64([]byte(k.text)), Set: true}), nil
	case kind != row.Unknown:
		return dst, errKey
	}
	all, err := row.Unpack(dst, k.text)
	if err != nil || len(all) != len(dst)+len(t) {
		return dst, errKey
	}
	return all, nil
}
