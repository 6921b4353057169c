package format

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// jsonFormat is an object with a field for each column, or one value alone.
type jsonFormat struct{}

func (f jsonFormat) Reader(s Spec, slots []int) (Reader, error) {
	read, err := f.reader(s, slots)
	if !slices.ContainsFunc(s.Columns, hasCapturedJSON) {
		return read, err
	}
	return func(b []byte, dst row.Row) error {
		if bytes.Contains(b, []byte(dbtype.NullJSON)) {
			b = bytes.ReplaceAll(b, []byte(dbtype.NullJSON), []byte(jsonb.NullInRecord))
		}
		return read(b, dst)
	}, err
}

func hasCapturedJSON(c row.Column) bool {
	t := c.Type
	for t.Element != nil {
		t = *t.Element
	}
	return t.Kind == row.JSON && t.Rules != nil || slices.ContainsFunc(t.Fields, hasCapturedJSON)
}

func (jsonFormat) reader(s Spec, slots []int) (Reader, error) {
	if s.Lone() {
		return loneReader(s.Columns[0], slots[0], s.UnitsPerMs[s.Columns[0].Name]), nil
	}
	columns := newObject(s.Columns, slots, "")
	for _, f := range columns.wanted {
		f.setUnit(s.UnitsPerMs[f.name])
	}
	return newRecordReader(columns).read, nil
}

// endOf ends a scan, and words its error like the other errors of a record.
func endOf(p *jsonscan.Scanner) error {
	if err := p.End(); err != nil {
		return fmt.Errorf("it is %w", err)
	}
	return nil
}

func noObject(p *jsonscan.Scanner) error {
	raw := p.Value(0)
	if err := endOf(p); err != nil {
		return err
	}
	return fmt.Errorf("it is %s, not a JSON object; one column alone is read with WRAP_SINGLE_VALUE = false", kindOf(raw))
}

func loneReader(c row.Column, slot int, unitsPerMs int64) Reader {
	alone := newShape(c.Type)
	alone.setUnit(unitsPerMs)
	return func(b []byte, dst row.Row) error {
		text, err := textOf(b)
		if err != nil {
			return Misfit(c.Name, c.Type, err)
		}
		p := jsonscan.New(text)
		raw := p.Value(0)
		if err := endOf(&p); err != nil {
			return Misfit(c.Name, c.Type, fmt.Errorf("%w; text without quotes is the format KAFKA", err))
		}
		if slot >= 0 {
			if dst[slot], err = alone.convert(raw); err != nil {
				return Misfit(c.Name, c.Type, err)
			}
		}
		return nil
	}
}

func (jsonFormat) Writer(s Spec) (Writer, error) {
	if s.Lone() {
		return func(dst []byte, r row.Row) ([]byte, error) {
			return row.AppendRecordJSON(dst, s.Columns[0].Type, s.Canonical(0, r[0])), nil
		}, nil
	}
	before := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		before[i] = "," + string(row.AppendQuoted(nil, c.Name)) + ":"
	}
	if len(before) > 0 {
		before[0] = before[0][1:]
	}
	return func(dst []byte, r row.Row) ([]byte, error) {
		dst = append(dst, '{')
		for i, name := range before {
			dst = append(dst, name...)
			switch t, v := &s.Columns[i].Type, &r[i]; { // the commonest kinds save a copy of their type
			case v.Set && (t.Kind == row.BigInt || t.Kind == row.Int || t.Kind == row.Timestamp):
				dst = strconv.AppendInt(dst, v.Int(), 10)
			case v.Set && t.Kind == row.Varchar:
				dst = row.AppendQuoted(dst, v.Text)
			default:
				dst = row.AppendRecordJSON(dst, *t, s.Canonical(i, *v))
			}
		}
		return append(dst, '}'), nil
	}, nil
}

// object reads the fields of an object in two passes. The first stores the text of each field in its slot, so that an exact name
// wins over a name in another case regardless of order. The second converts only the winners, unless readPlain has.
type object struct {
	buckets [128][]*field // by bucketOf their names
	wanted  []*field
	arrow   string // before a name in an error
}

type field struct {
	name string
	slot int
	shape
}

func newObject(columns []row.Column, slots []int, arrow string) *object {
	o := &object{arrow: arrow}
	for i, c := range columns {
		f := &field{name: c.Name, slot: slots[i]}
		if f.slot >= 0 {
			f.shape = newShape(c.Type)
			o.wanted = append(o.wanted, f)
		}
		o.buckets[bucketOf(c.Name)] = append(o.buckets[bucketOf(c.Name)], f)
	}
	for i, bucket := range o.buckets {
		if !slices.ContainsFunc(bucket, func(f *field) bool { return f.slot >= 0 }) {
			o.buckets[i] = nil // a column without a slot only keeps its field from one that differs in case
		}
	}
	return o
}

// bucketOf is the same for names that differ only in case.
func bucketOf(name string) uint {
	n := uint(len(name))
	if n == 0 {
		return 0
	}
	folded := func(c byte) uint { return uint(min(c|0x20, 0x80)) }
	return (n*29 + folded(name[0])*7 + folded(name[n/2])*3 + folded(name[n-1])) % 128
}

// target says where the value of a member goes.
type target struct {
	slot  int  // -1: nowhere
	exact bool // the member's name has the case of the column's
}

func (o *object) targetOf(name string) target {
	var alike *field
	for _, f := range o.buckets[bucketOf(name)] {
		if f.name == name {
			return target{slot: f.slot, exact: true}
		}
		if alike == nil && len(f.name) == len(name) && strings.EqualFold(f.name, name) {
			alike = f
		}
	}
	if alike == nil {
		return target{slot: -1}
	}
	return target{slot: alike.slot}
}

func (t target) put(dst row.Row, raw string) {
	const exactly = 1
	switch {
	case t.slot < 0:
	case t.exact:
		dst[t.slot] = row.Value{Text: raw, Num: exactly}
	case dst[t.slot].Num != exactly && !dst[t.slot].Set:
		dst[t.slot].Text = raw
	}
}

// find is the first pass, from the name of a member to the end of the object.
func (o *object) find(p *jsonscan.Scanner, dst row.Row) {
	for more := true; more; more = p.More('}') {
		o.targetOf(p.Name()).put(dst, p.Value(1))
	}
}

func (o *object) convert(dst row.Row) (err error) {
	for _, f := range o.wanted {
		if raw := dst[f.slot].Text; raw != "" && !dst[f.slot].Set {
			if dst[f.slot], err = f.convert(raw); err != nil {
				return Misfit(o.arrow+f.name, f.t, err)
			}
		}
	}
	return nil
}

func (o *object) clear(dst row.Row) {
	for _, f := range o.wanted {
		dst[f.slot] = row.Value{}
	}
}

// shape is a type with the readers of its parts.
type shape struct {
	t       row.Type
	element *shape
	fields  *object

	unitsPerMs int64 // see Spec; 0: milliseconds
}

func (s *shape) setUnit(unitsPerMs int64) {
	for ; s != nil; s = s.element {
		s.unitsPerMs = unitsPerMs
	}
}

func newShape(t row.Type) shape {
	s := shape{t: t}
	switch t.Kind {
	case row.Array, row.Map:
		s.element = new(newShape(*t.Element))
	case row.Struct:
		s.fields = newObject(t.Fields, AllSlots(len(t.Fields)), "->")
	}
	return s
}

// convert converts validated JSON to a value.
func (s *shape) convert(raw string) (row.Value, error) {
	first, kind := raw[0], s.t.Kind
	if (kind == row.BigInt || kind == row.Int) && s.unitsPerMs == 0 {
		if n, ok := plainInteger(raw); ok && (kind == row.BigInt || n == int64(int32(n))) {
			return row.FromInt(n), nil
		}
	}
	switch {
	case first == 'n' || kind == row.Unknown:
		return row.Value{}, nil
	case kind == row.JSON && raw == jsonb.NullInRecord:
		return row.FromText("null"), nil
	case kind == row.JSON:
		return row.ParseText(s.t, raw)
	case first == '"':
		return fromText(&s.t, jsonscan.Unquote(raw))
	case kind == row.Varchar:
		return row.FromText(raw), nil
	case first == '{' && kind == row.Struct:
		return s.convertStruct(raw)
	case first == '{' && kind == row.Map:
		return s.convertMap(raw)
	case first == '[' && kind == row.Array:
		return s.convertArray(raw)
	case (first == 't' || first == 'f') && kind == row.Boolean:
		return row.FromBool(first == 't'), nil
	case first > '9' || kind == row.Bytes || kind == row.Interval || s.t.Nested():
		return row.Value{}, errors.New("it is " + kindOf(raw))
	case s.unitsPerMs > 0:
		return s.convertFineTime(raw)
	case kind == row.Timestamp || kind == row.Date || kind == row.Time:
		v, err := row.ParseCount(kind, raw)
		return orInfinite(kind, raw, v, err)
	}
	return row.ParseText(s.t, raw)
}

var errFineTime = errors.New("as a number in the unit of TIME_UNITS it is not whole, or not within a day or the years 1 to 9999")

// convertFineTime rounds down to the precision of the type.
func (s *shape) convertFineTime(raw string) (row.Value, error) {
	n, err := strconv.ParseInt(raw, 10, 64)
	if err != nil {
		return row.Value{}, errFineTime
	}
	ms, rest := n/s.unitsPerMs, n%s.unitsPerMs
	if rest < 0 {
		ms, rest = ms-1, rest+s.unitsPerMs
	}
	count := strconv.FormatInt(ms, 10)
	v, err := row.ParseCount(s.t.Kind, count)
	if err != nil {
		return orInfinite(s.t.Kind, count, v, errFineTime)
	}
	if s.t.Micros {
		v = v.AddMicros(rest * 1000 / s.unitsPerMs)
	}
	return v, nil
}

var errText = errors.New("it is text")

// fromText converts a value that a record has as text. Empty text is NULL, except for VARCHAR and BYTES.
func fromText(t *row.Type, text string) (row.Value, error) {
	if t.Kind == row.Timestamp {
		if v, ok := plainTimestamp(text, t.Micros); ok {
			return v, nil
		}
	}
	switch {
	case t.Kind == row.Varchar:
		return row.FromText(text), nil
	case t.Kind != row.Bytes && strings.TrimSpace(text) == "":
		return row.Value{}, nil
	case t.Nested():
		return row.Value{}, errText
	}
	v, err := row.ParseText(*t, text)
	return orInfinite(t.Kind, text, v, err)
}

func kindOf(raw string) string {
	switch raw[0] {
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '"':
		return "text"
	case 't', 'f':
		return "a boolean"
	case 'n':
		return "null"
	}
	return "a number"
}

func (s *shape) convertStruct(raw string) (row.Value, error) {
	var room [8]row.Value
	parts := append(room[:0], make(row.Row, len(s.t.Fields))...)
	if p := jsonscan.New(raw); p.Open('}') {
		s.fields.find(&p, parts)
	}
	if err := s.fields.convert(parts); err != nil {
		return row.Value{}, err
	}
	return row.Pack(parts...), nil
}

func (s *shape) convertArray(raw string) (row.Value, error) {
	var room [128]byte
	packed, p, n := room[:0], jsonscan.New(raw), 0
	for more := p.Open(']'); more; more = p.More(']') {
		v, err := s.element.convert(p.Value(0))
		if n++; err != nil {
			return row.Value{}, Misfit(fmt.Sprintf("[%d]", n), s.element.t, err)
		}
		if packed = row.AppendPacked(packed, v); len(packed) > MaxNestedBytes {
			return row.Value{}, ErrTooLarge
		}
	}
	return row.FromText(string(packed)), nil
}

func (s *shape) convertMap(raw string) (row.Value, error) {
	var entries []row.Entry
	p, size := jsonscan.New(raw), 0
	for more := p.Open('}'); more; more = p.More('}') {
		key := p.Name()
		v, err := s.element.convert(p.Value(0))
		if err != nil {
			return row.Value{}, Misfit("[…]", s.element.t, err)
		}
		if size += len(v.Text); size > MaxNestedBytes {
			return row.Value{}, ErrTooLarge
		}
		entries = append(entries, row.Entry{Key: key, Value: v})
	}
	return row.PackMap(entries), nil
}
