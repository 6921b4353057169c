package source

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Key is the bytes of a record's key. The zero key is null.
type Key struct {
	Text string
	Set  bool
}

// startBytes is the size of a window's start, with which the keys of its results end.
const startBytes = 8

var errKey = errors.New("the key has not the size of its type; see KEY_FORMAT and the type of the key column")

// InWindow returns the key with a window's start appended.
func (k Key) InWindow(startMs int64) Key {
	var start [startBytes]byte
	binary.BigEndian.PutUint64(start[:], uint64(startMs))
	return Key{k.Text + string(start[:]), true}
}

// CutWindow is the inverse of InWindow.
func (k Key) CutWindow() (inner Key, startMs int64, err error) {
	end := len(k.Text) - startBytes
	if end < 0 {
		return Key{}, 0, errors.New("the key is too short to end with the start of a window")
	}
	return Key{k.Text[:end], true}, int64(binary.BigEndian.Uint64([]byte(k.Text[end:]))), nil
}

type keySerde struct{}

// Keys is the serde of a Key.
var Keys serde.Serde[Key] = keySerde{}

func (keySerde) Append(dst []byte, _ serde.Info, k Key) ([]byte, error) {
	return append(dst, k.Text...), nil
}
func (keySerde) Decode(b []byte, _ serde.Info) (Key, error) { return Key{string(b), true}, nil }
func (keySerde) IsNull(k Key) bool                          { return !k.Set }
func (keySerde) Format() string                             { return "bytes" }

// KeyTypes holds the types of the values of an internal key. A single value that Kafka has a serializer for is written like that
// serializer does, so that topics with such keys need no repartition. All other keys are packed.
type KeyTypes []row.Type

// Plain is the kind of such a value, or row.Unknown.
func (t KeyTypes) Plain() row.Kind {
	if len(t) == 1 {
		switch k := t[0].Kind; k {
		case row.Varchar, row.Bytes, row.Int, row.BigInt, row.Double:
			return k
		}
	}
	return row.Unknown
}

// Encode builds the key from values, which it may modify. The key is null if any value is.
func (t KeyTypes) Encode(values row.Row) Key {
	for i, v := range values {
		if !v.Set {
			return Key{}
		}
		if t[i].Kind == row.Double && v.Float() == 0 {
			values[i].Num = 0 // the two zeros are one group
		}
	}
	var b [8]byte
	switch t.Plain() {
	case row.Varchar, row.Bytes:
		return Key{values[0].Text, true}
	case row.Int:
		return Key{string(binary.BigEndian.AppendUint32(b[:0], uint32(values[0].Num&math.MaxUint32))), true}
	case row.BigInt, row.Double:
		return Key{string(binary.BigEndian.AppendUint64(b[:0], values[0].Num)), true}
	}
	return Key{row.Pack(values...).Text, true}
}

// Decode appends the values of a key to dst.
func (t KeyTypes) Decode(dst row.Row, k Key) (row.Row, error) {
	switch kind := t.Plain(); {
	case kind == row.Varchar, kind == row.Bytes:
		return append(dst, row.FromText(k.Text)), nil
	case kind == row.Int && len(k.Text) == 4:
		return append(dst, row.FromInt(int64(int32(binary.BigEndian.Uint32([]byte(k.Text)))))), nil
	case (kind == row.BigInt || kind == row.Double) && len(k.Text) == 8:
		return append(dst, row.Value{Num: binary.BigEndian.Uint64([]byte(k.Text)), Set: true}), nil
	case kind != row.Unknown:
		return dst, errKey
	}
	all, err := row.Unpack(dst, k.Text)
	if err != nil || len(all) != len(dst)+len(t) {
		return dst, errKey
	}
	return all, nil
}
