package scan

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

var errNullKey = errors.New("a row of a table needs a key that is not NULL")

// The first byte of an id.
const (
	wholeKey = iota
	keyWithNull
)

// The sizes of what may follow the key in an id.
const (
	windowBytes   = 16
	spellingBytes = 16
)

// layout decodes some fields of a table, and identifies its rows. It is safe for concurrent use.
type layout struct {
	fields   []int
	decoder  *source.Decoder // of fields, and then of the others that a scan needs
	nullKeys bool            // see Owner.HasNullKeys

	usedWith atomic.Pointer[source.Column] // see serves

	// spelled keeps equal keys with different bytes apart. A query may write the new spelling before it deletes the old one.
	spelled     bool
	suffixBytes int // of an id, after the key

	keySlots, windowSlots []int
	timeSlot              int
	keyTypes              source.KeyTypes
	canonical             []func(row.Value) row.Value
}

// newLayout returns a layout. Without identifies it decodes no more than fields, and has no slots.
func (s *Scanner) newLayout(src source.Source, fields []int, identifies bool) (l *layout, err error) {
	l = &layout{fields: fields, nullKeys: s.Owner.HasNullKeys(src), keyTypes: src.KeyTypes()}
	for _, t := range l.keyTypes {
		canonical := expr.Canonical(t)
		if l.canonical = append(l.canonical, canonical); canonical != nil && (src.Hashed || l.nullKeys) {
			l.spelled, l.suffixBytes = true, spellingBytes
		}
	}
	if src.WindowMs > 0 {
		l.suffixBytes += windowBytes
	}
	slot := func(field int) int {
		if !slices.Contains(fields, field) {
			fields = append(slices.Clip(fields), field)
		}
		return slices.Index(fields, field)
	}
	if identifies {
		l.timeSlot = slot(len(src.Columns))
		for _, column := range src.KeyColumns() {
			l.keySlots = append(l.keySlots, slot(column))
		}
		if n := len(src.Fields()); src.WindowMs > 0 {
			l.windowSlots = []int{slot(n - 2), slot(n - 1)}
		}
	}
	l.decoder, err = source.NewDecoder(src, s.Formats, src.Slots(fields), len(fields))
	return l, err
}

// serves reports whether the layout fits a request for its table. It compares the columns of a prepared statement only once.
func (l *layout) serves(fields []int, columns []source.Column) bool {
	ok := slices.Equal(l.fields, fields) && (l.usedWith.Load() == &columns[0] || reflect.DeepEqual(l.decoder.Columns, columns))
	if ok {
		l.usedWith.Store(&columns[0])
	}
	return ok
}

// appendKey appends bytes that are the same for equal keys. It modifies key.
func (l *layout) appendKey(dst []byte, key row.Row) []byte {
	for i, canonical := range l.canonical {
		if canonical != nil && key[i].Set {
			key[i] = canonical(key[i])
		}
	}
	if k := l.keyTypes.Encode(key); k.Set {
		return append(append(dst, wholeKey), k.Text...)
	}
	return row.AppendPacked(append(dst, keyWithNull), key...)
}

// identifier decodes records, and computes their ids: the key, the window, and the spelling.
type identifier struct {
	*layout
	values, key row.Row
	id          []byte
	dayFirst    bool // see source.Decoder.DecodeNoting
}

func (l *layout) identifier() identifier {
	return identifier{layout: l, values: make(row.Row, l.decoder.Width), key: make(row.Row, len(l.keySlots))}
}

// read sets values, id and dayFirst.
func (x *identifier) read(ctx context.Context, s *Scanner, p record.Partition, r *record.Record) (deleted bool, err error) {
	if deleted, x.dayFirst, err = s.decodeNoting(ctx, x.decoder, p, r, x.values); err != nil {
		return false, err
	}
	for i, slot := range x.keySlots {
		x.key[i] = x.values[slot]
	}
	if x.id = x.appendKey(x.id[:0], x.key); r.Key == nil || x.id[0] == keyWithNull && !x.nullKeys {
		return false, errNullKey
	}
	for _, slot := range x.windowSlots {
		x.id = binary.BigEndian.AppendUint64(x.id, x.values[slot].Num)
	}
	if x.spelled {
		sum := sha256.Sum256(row.AppendPacked(nil, x.writtenKey()...))
		x.id = append(x.id, sum[:spellingBytes]...)
	}
	return deleted, nil
}

// writtenKey returns the key columns as the record's key has them: a row may have -0 where its key, and so its tombstone, has 0.
func (x *identifier) writtenKey() row.Row {
	key := source.Pick(x.values, x.keySlots)
	for i, v := range key {
		if x.keyTypes[i].Kind == row.Double && v.Float() == 0 {
			key[i].Num = 0
		}
	}
	return key
}

// classifier makes changes of a table's records. It decodes all columns, so its results serve every query.
type classifier struct {
	identifier
	table   source.Source
	probes  []*layout // one for each column, and one without any; made for the first unreadable record
	current change
}

func (s *Scanner) newClassifier(src source.Source) (*classifier, error) {
	l, err := s.newLayout(src, format.AllSlots(len(src.Columns)), true)
	if err != nil {
		return nil, err
	}
	return &classifier{identifier: l.identifier(), table: src}, nil
}

// classify sets current and id from the cursor's record. One without a usable key goes into the summary instead.
func (x *classifier) classify(ctx context.Context, c *cursor, into *summary) (keyed bool, err error) {
	version := x.decoder.Version(int32(c.number), &c.Record)
	version.AppendTime = c.Offset >= c.createTimeEnd
	into.checkOrder(x.decoder, version, &c.Record)
	deletes, cause := x.read(ctx, c.of, c.number, &c.Record)
	x.current = change{Record: c.Record, partition: c.number, version: version.Append(x.current.version[:0]), deletes: deletes}
	if deletes {
		x.current.Record = record.Record{Offset: c.Offset}
	}
	if cause == nil {
		into.notePartition(c)
		into.keys.Add(&x.table, c.Key)
		for i, v := range x.key {
			into.keys.AddValue(&x.keyTypes[i], v)
		}
		if x.dayFirst && into.keys.LookUpWarning == "" && x.decoder.KeyBeginsWithDay(c.Key) { // a look-up may miss it
			into.keys.LookUpWarning = pgtext.DayFirstWarning
		}
		return true, nil
	}
	if !errors.Is(cause, source.ErrTruncated) && !errors.Is(cause, serde.ErrUnavailable) {
		if _, cause = x.read(ctx, c.of, c.number, &record.Record{Key: c.Key, Headers: c.Headers}); cause == nil {
			return true, x.probe(ctx, c)
		}
	}
	at := landmark{partition: c.number, offset: c.Offset, version: version}
	if errors.Is(cause, source.ErrTruncated) {
		at.doubt, at.ends = x.decoder.TruncationDoubt(&c.Record), capturestate.Ends(c.Headers)
		if from, _ := origin.Captured(c.Headers); from.Snapshot {
			at.snapshotMs = c.TimestampMs
		}
	} else if err := c.of.fatal(c.partition, c.Offset, cause); err != nil {
		return false, err
	}
	into.note(at, cause)
	return false, context.Cause(ctx)
}

// probe finds the unreadable columns of the current record.
func (x *classifier) probe(ctx context.Context, c *cursor) error {
	for n := len(x.table.Columns); len(x.probes) <= n; {
		l, err := c.of.newLayout(x.table, x.fields[len(x.probes):min(len(x.probes)+1, n)], false)
		if err != nil {
			return err
		}
		x.probes = append(x.probes, l)
	}
	x.current.unreadable = make([]byte, len(x.probes))
	for i, l := range x.probes {
		if _, _, err := c.of.decodeNoting(ctx, l.decoder, c.number, &c.Record, x.values); errors.Is(err, serde.ErrUnavailable) {
			return c.of.fatal(c.partition, c.Offset, err)
		} else if err != nil {
			x.current.unreadable[i] = 1
		}
	}
	return context.Cause(ctx) // a decoding that was canceled says nothing about the record
}

// forget drops all references to the last record and its batch.
func (x *classifier) forget() {
	clear(x.values)
	clear(x.key)
	x.current, x.id = change{}, nil
}
