package source

import (
	"bytes"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Compaction sees only the bytes of keys, so a header cannot keep two rows apart whose keys differ by a microsecond. A table's key that
// has microseconds therefore gets the excess of each of its times, in a form that leaves its fields as they are:
//
//   - An Avro record gets the optional field _micros, in a second version of its schema.
//   - Any other key gets a suffix. Each excess plus 1000 is 12 bits, written as spaces and tabs, which JSON allows after a value. The
//     highest bit marks the first time. In Protobuf, each is wrapped in a field that no schema has.
//
// So 10:15:00.000001 is the JSON key {"at":…000} and the bits 1011 1110 1001. A key of whole milliseconds gets nothing.
//
// Special cases:
//   - A stream's key gets nothing, since nothing is replaced by it.
//   - JSON's null and SQL's NULL are written alike, and must be kept apart too. So after the times, each JSON value of
//     the key has an excess, which is 1 for JSON's null.
//   - If the key has one time, and its field can hold the microseconds, that is enough.
//   - A key of another producer may end in blanks by chance. If it cannot be read without them, it is read again as a
//     whole.

const (
	suffixDigits = " \t"
	suffixBits   = 12
	suffixFirst  = 1 << (suffixBits - 1)
	suffixBias   = 1000
	// protobufTag starts the field with the highest number, and has its length.
	protobufTag = "\xfa\xff\xff\xff\x0f\x0c"
)

// fineKey describes the keys of a source.
type fineKey struct {
	format.Spec
	tag      string // precedes each number of a suffix
	hasField bool   // the excess is in the field _micros, and not in a suffix
	nulls    documents
}

func newFineKey(s Source) fineKey {
	k := fineKey{Spec: s.KeySpec(), nulls: keyDocuments(s)}
	isAvroRecord := s.KeyFormat == "AVRO" && !k.Lone()
	k.hasField = isAvroRecord && k.has(micros.Fine)
	if s.KeyFormat == "PROTOBUF" {
		k.tag = protobufTag
	}
	return k
}

// has reports whether the key may have an excess: it has JSON, or a time that passes a test.
func (k fineKey) has(test func(row.Type) bool) bool {
	return k.nulls != nil || slices.ContainsFunc(k.Columns, func(c row.Column) bool { return micros.Any(c.Type, test) })
}

func (k fineKey) withField() format.Spec {
	k.Columns = append(slices.Clip(k.Columns), row.Column{Name: "_micros", Type: row.ArrayOf(row.Of(row.Int))})
	return k.Spec
}

// KeyWriter returns the writer of a source's keys, for rows of its key columns.
func KeyWriter(s Source, formats format.Formats) (format.Writer, error) {
	k := newFineKey(s)
	plain, err := formats[s.KeyFormat].Writer(k.Spec)
	write := changingTimes(plain, k.Columns, inField)
	if hasBlockKey(s) {
		return blockKeyWriter(write), err
	}
	if needsExcess := s.Table && k.has(micros.Fine); err != nil || !needsExcess {
		return write, err
	}
	var withField format.Writer
	if k.hasField {
		withField, err = formats[s.KeyFormat].Writer(k.withField())
	}
	return func(dst []byte, r row.Row) ([]byte, error) {
		whole, excess := k.split(r)
		r, _ = k.nulls.split(r)
		key, err := write(dst, r)
		if err != nil || excess == nil {
			return key, err
		}
		if hasOneTime := len(excess) == 1 && k.nulls == nil; hasOneTime {
			if truncated, err := plain(nil, whole); err != nil || !bytes.Equal(truncated, key[len(dst):]) {
				return key, err // the field has the microseconds
			}
		}
		if k.hasField {
			return withField(dst, append(whole, row.Pack(excess...)))
		}
		return k.appendSuffix(key, excess), nil
	}, err
}

// split returns a key in milliseconds, and the excess of each time. That is nil if all are 0.
func (k fineKey) split(r row.Row) (whole, excess row.Row) {
	for i, c := range k.Columns {
		whole = append(whole, micros.Map(c.Type, r[i], func(t row.Type, v row.Value) row.Value {
			excess = append(excess, row.FromInt(micros.Excess(t, micros.ForColumn(t, v))))
			return micros.Truncate(t, v)
		}))
	}
	for _, d := range k.nulls {
		whole[d.slot] = d.replace(whole[d.slot], func(v row.Value) row.Value {
			excess = append(excess, row.FromBool(v == jsonNull))
			if v == jsonNull {
				return row.Value{}
			}
			return v
		})
	}
	if !slices.ContainsFunc(excess, row.Value.True) {
		return whole, nil
	}
	return whole, excess
}

// join is the inverse of split, for a key that was read into slots.
func (k fineKey) join(dst row.Row, slots []int, excess row.Row) {
	for i := 0; i < len(slots) && len(excess) > 0; i++ {
		dst[slots[i]] = micros.Map(k.Columns[i].Type, dst[slots[i]], func(t row.Type, v row.Value) row.Value {
			if len(excess) > 0 {
				v = micros.Truncate(t, v).AddMicros(excess[0].Int() % 1000)
				excess = excess[1:]
			}
			return micros.ForColumn(t, v)
		})
	}
	for _, d := range k.nulls {
		dst[slots[d.slot]] = d.replace(dst[slots[d.slot]], func(v row.Value) row.Value {
			if len(excess) > 0 && excess[0].True() {
				v = jsonNull
			}
			excess = excess[min(1, len(excess)):]
			return v
		})
	}
}

func (k fineKey) appendSuffix(key []byte, excess row.Row) []byte {
	for i, us := range excess {
		n := us.Int() + suffixBias
		key = append(key, k.tag...)
		if i == 0 {
			n |= suffixFirst // cutSuffix reads from the end, and stops here
		}
		for bit := suffixBits - 1; bit >= 0; bit-- {
			key = append(key, suffixDigits[n>>bit&1])
		}
	}
	return key
}

// cutSuffix returns no excess if a key does not end like one with a suffix.
func (k fineKey) cutSuffix(key []byte) (before []byte, excess row.Row) {
	for size := len(k.tag) + suffixBits; len(key) > size; {
		digits, tagged := bytes.CutPrefix(key[len(key)-size:], []byte(k.tag))
		if !tagged || len(bytes.TrimRight(digits, suffixDigits)) > 0 {
			break
		}
		var n int64
		for _, digit := range digits {
			n <<= 1
			if digit == suffixDigits[1] {
				n++
			}
		}
		key = key[:len(key)-size]
		excess = append(excess, row.FromInt(n%suffixFirst-suffixBias))
		if n >= suffixFirst {
			slices.Reverse(excess)
			return key, excess
		}
	}
	return nil, nil
}

// fineKeyReader reads what KeyWriter writes. Each key column needs a slot.
func fineKeyReader(s Source, formats format.Formats, slots []int) (format.Reader, error) {
	k := newFineKey(s)
	read, err := formats[s.KeyFormat].Reader(k.Spec, slots)
	switch {
	case hasBlockKey(s):
		return blockKeyReader(read, slots[0]), err
	case err != nil || !k.has(micros.IsTime):
		return read, err
	case k.hasField:
		readField, err := formats[s.KeyFormat].Reader(k.withField(), append(slices.Repeat([]int{-1}, len(slots)), 0))
		return func(b []byte, dst row.Row) error {
			if err := read(b, dst); err != nil {
				return err
			}
			field := make(row.Row, 1)
			if err := readField(b, field); err != nil {
				return err
			}
			k.join(dst, slots, field[0].Parts())
			return nil
		}, err
	}
	return func(b []byte, dst row.Row) error {
		if before, excess := k.cutSuffix(b); excess != nil {
			// An unavailable registry says nothing about where the key ends, so a second reading would not help.
			if err := read(before, dst); err == nil || errors.Is(err, serde.ErrUnavailable) {
				k.join(dst, slots, excess)
				return err
			}
			for _, slot := range slots { // the blanks belong to the last field
				dst[slot] = row.Value{}
			}
		}
		return read(b, dst)
	}, nil
}
