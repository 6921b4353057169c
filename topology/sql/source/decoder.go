package source

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// keyReader decodes the keys of a source.
type keyReader struct {
	Source
	keyColumns []int
	unwrap     *unwrapper    // nil: the keys cannot be wrapped
	readKey    format.Reader // into a row of the key columns; nil: there are none
}

func newKeyReader(s Source, formats format.Formats) (*keyReader, error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	return uncheckedKeyReader(s, formats)
}

func uncheckedKeyReader(s Source, formats format.Formats) (in *keyReader, err error) {
	in = &keyReader{Source: s, keyColumns: s.KeyColumns(), unwrap: newUnwrapper(s, formats)}
	if len(in.keyColumns) > 0 {
		in.readKey, err = fineKeyReader(s, formats, format.AllSlots(len(in.keyColumns)))
	}
	return in, err
}

// SplitKey decodes a key that is not null into the values of the key columns. inner is the key without its window's start.
func (in *keyReader) SplitKey(k Key) (inner Key, values row.Row, startMs int64, err error) {
	if in.WindowMs > 0 {
		if k, startMs, err = k.CutWindow(); err != nil {
			return k, nil, 0, err
		}
	}
	if in.Session {
		if k, _, err = k.CutWindow(); err != nil {
			return k, nil, 0, err
		}
	}
	if in.unwrap != nil && !in.unwrap.text && strings.HasPrefix(k.Text, "{") { // see OpenOptions.RawKeys
		if values, ok := in.unwrap.value([]byte(k.Text)); ok {
			return k, values, startMs, nil
		}
	}
	if in.readKey != nil {
		values = make(row.Row, len(in.keyColumns))
		if err := in.readKey([]byte(k.Text), values); err != nil {
			return k, nil, 0, fmt.Errorf("the key: %w", err)
		}
	}
	return k, values, startMs, nil
}

// Decoder decodes the fields of a source that a query uses. It is safe for concurrent use.
type Decoder struct {
	*keyReader
	// Width is the length of a row. It exceeds the requested width by one if the event-time column was not given a slot.
	Width int

	read                                       format.Reader
	keySlots                                   []int
	time, partition, offset, whole, start, end int // the slots of the pseudocolumns
	needsKey                                   bool

	clock                func(row.Value) (ms int64, ok bool) // nil: the records' timestamps are used
	timeColumn, timeSlot int

	refusing  dayOrder
	documents documents
	fine      fineColumns

	approximable []string // see approximableColumns

	positions logPositioner // nil unless the table is captured
	keyFields fieldFinder   // likewise
}

// NewDecoder returns a Decoder that puts field i of Source.Fields into slots[i] of rows with width values, or skips it if that is -1.
// Its errors are those of Source.Check.
func NewDecoder(s Source, formats format.Formats, slots []int, width int) (*Decoder, error) {
	in, err := newKeyReader(s, formats)
	if err != nil {
		return nil, err
	}
	d := &Decoder{keyReader: in, Width: width}
	d.positions, _ = formats[s.ValueFormat].(logPositioner)
	d.keyFields, _ = formats[s.KeyFormat].(fieldFinder)
	slots = append(slices.Clone(slots), -1, -1) // for a source without windows
	if c, clock, _ := s.Clock(); clock != nil {
		d.clock, d.timeColumn = clock, slices.Index(s.ColumnNames(), c.Name)
		if slots[d.timeColumn] < 0 {
			slots[d.timeColumn], d.Width = width, width+1
		}
		d.timeSlot = slots[d.timeColumn]
	}
	for i, c := range s.Columns {
		if c.Key {
			d.keySlots = append(d.keySlots, slots[i])
		}
	}
	d.fine = newFineColumns(s, slots)
	d.documents, d.approximable = notedDocuments(s, slots), s.approximableColumns(slots)
	pseudo := slots[len(s.Columns):]
	d.time, d.partition, d.offset, d.whole, d.start, d.end = pseudo[0], pseudo[1], pseudo[2], pseudo[3], pseudo[4], pseudo[5]
	d.needsKey = slices.Max(append([]int{d.whole, d.start, d.end}, d.keySlots...)) >= 0
	if d.read, err = formats[s.ValueFormat].Reader(s.ValueSpec(), valueSlots(s, slots)); err != nil {
		return d, err
	}
	d.refusing, err = newDayOrder(s, formats, slots, d.needsKey || s.Table)
	return d, err
}

// valueSlots leaves out the slots of the columns that only the key has.
func valueSlots(s Source, slots []int) (inValue []int) {
	for i, c := range s.Columns {
		if !c.OnlyInKey {
			inValue = append(inValue, slots[i])
		}
	}
	return inValue
}

// Slots returns the argument of NewDecoder for rows that have the given fields, in that order. No field may occur twice.
func (s Source) Slots(fields []int) []int {
	slots := slices.Repeat([]int{-1}, len(s.Fields()))
	for slot, field := range fields {
		slots[field] = slot
	}
	return slots
}

// Position is where and when a record was written, and with which headers.
type Position struct {
	Partition      int32
	Offset, TimeMs int64
	Headers        []records.Header
}

// Key converts the bytes of a record's key, which are nil for a null key, to the declared format.
func (d *Decoder) Key(b []byte) (Key, error) {
	if b == nil {
		return Key{}, nil
	}
	return unwrappingKeys{unwrapper: d.unwrap}.Decode(b, serde.Info{})
}

// Decode reads a record into dst, which has Width NULLs. It retains neither key nor value. deleted is true for a record that
// deletes a table's row, and that a stream skips; dst then has the key columns.
func (d *Decoder) Decode(key, value []byte, at Position, dst row.Row) (deleted bool, err error) {
	deleted, _, err = d.decode(key, value, at, dst)
	return deleted, err
}

// DecodeNoting is Decode, and also reports whether the row has a date for which row.BeginsWithDay holds.
//
// Unstable: it is for the engine's scans.
func (d *Decoder) DecodeNoting(key, value []byte, at Position, dst row.Row) (deleted, dayFirst bool, err error) {
	deleted, dayFirst, err = d.decode(key, value, at, dst)
	return deleted, err == nil && (dayFirst || d.needsKey && d.KeyBeginsWithDay(key)), err
}

func (d *Decoder) decode(key, value []byte, at Position, dst row.Row) (deleted, dayFirst bool, err error) {
	var k Key
	if d.needsKey {
		if k, err = d.Key(key); err != nil {
			return false, false, err
		}
	}
	if value == nil {
		return true, false, d.fill(k, at, dst)
	}
	if dayFirst, err = d.readValue(value, dst); errors.Is(err, ErrDeleted) {
		return true, false, d.fill(k, at, dst)
	} else if err != nil {
		return false, false, err
	}
	if err := d.fill(k, at, dst); err != nil || d.clock == nil {
		return false, dayFirst, err
	}
	ms, err := d.eventTime(dst)
	put(dst, d.time, row.FromInt(ms))
	return false, dayFirst, err
}

// eventTime reads the TIMESTAMP column. A row without a time there is an error, since the record's own timestamp would put it
// into an arbitrary window.
func (d *Decoder) eventTime(r row.Row) (int64, error) {
	ms, ok := d.clock(r[d.timeSlot])
	if !ok || ms < 0 {
		return 0, noTime(d.Columns[d.timeColumn].Name)
	}
	return ms, nil
}

// fill adds the key columns, the pseudocolumns and the microseconds to a decoded value.
func (d *Decoder) fill(k Key, at Position, dst row.Row) error {
	if len(at.Headers) > 0 {
		defer d.fine.restore(at.Headers, dst) // last, since the key replaces columns of the value
		defer d.documents.restore(at.Headers, dst)
	}
	put(dst, d.time, row.FromInt(at.TimeMs))
	put(dst, d.partition, row.FromInt(int64(at.Partition)))
	put(dst, d.offset, row.FromInt(at.Offset))
	if !d.needsKey || !k.Set {
		return nil
	}
	inner, values, startMs, err := d.SplitKey(k)
	if err != nil {
		return err
	}
	for i, slot := range d.keySlots {
		if slot >= 0 && d.Columns[d.keyColumns[i]].Type.Kind == row.Double {
			values[i] = withSignOfZero(values[i], dst[slot])
		}
		put(dst, slot, values[i])
	}
	if put(dst, d.whole, row.FromText(inner.Text)); len(values) == 1 {
		put(dst, d.whole, values[0])
	}
	put(dst, d.start, row.FromInt(startMs))
	put(dst, d.end, row.FromInt(startMs+d.WindowMs))
	if d.Session {
		k, _, _ = k.CutWindow() // SplitKey has checked its length
		_, endMs, _ := k.CutWindow()
		put(dst, d.end, row.FromInt(endMs))
	}
	return nil
}

// withSignOfZero returns a DOUBLE key column. Keys are written with 0 for -0, so only the column's copy in the value has the sign.
func withSignOfZero(inKey, inValue row.Value) row.Value {
	if inKey == row.FromFloat(0) && inValue.Set && inValue.Float() == 0 {
		return inValue
	}
	return inKey
}

func put(r row.Row, slot int, v row.Value) {
	if slot >= 0 {
		r[slot] = v
	}
}
