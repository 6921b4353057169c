package sql

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// The pseudocolumns, which rows have without a declaration. A declared column with such a name has priority.
const (
	rowTime      = "ROWTIME"
	rowPartition = "ROWPARTITION"
	rowOffset    = "ROWOFFSET"
	rowKey       = "ROWKEY"
	windowStart  = "WINDOWSTART"
	windowEnd    = "WINDOWEND"
)

type (
	stream = topology.Stream[key, row.Row]
	table  = topology.Table[key, row.Row]
	record = topology.Record[key, row.Row]
)

// input is a source as one query reads it: once, however often it is named, and only the columns that are used.
type input struct {
	Source
	all   []row.Column // the declared columns, then the others
	names []string     // of all
	parts []string     // of all, as a layout names them
	used  layout

	revision int
	unwrap   *unwrapper // nil: the keys cannot be wrapped
	records  *stream
	readKey  format.Reader // into a row of the key columns; nil: there are none
}

func newInput(s Source, formats format.Formats) (in *input, err error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	in = &input{Source: s, unwrap: newUnwrapper(s, formats)}
	for _, c := range s.Columns {
		in.all = append(in.all, c.Column)
	}
	number, keyType := row.Of(row.BigInt), row.Of(row.Varchar)
	if spec := s.KeySpec(); len(spec.Columns) > 0 {
		if in.readKey, err = formats[s.KeyFormat].Reader(spec, format.AllSlots(len(spec.Columns))); err != nil {
			return nil, err
		}
		if len(spec.Columns) == 1 {
			keyType = spec.Columns[0].Type
		}
	}
	in.all = append(in.all, row.Column{Name: rowTime, Type: number}, row.Column{Name: rowPartition, Type: row.Of(row.Int)},
		row.Column{Name: rowOffset, Type: number}, row.Column{Name: rowKey, Type: keyType})
	if s.WindowMs > 0 {
		in.all = append(in.all, row.Column{Name: windowStart, Type: number}, row.Column{Name: windowEnd, Type: number})
	}
	for i, c := range in.all {
		in.names, in.parts = append(in.names, c.Name), append(in.parts, strconv.Quote(c.Name)+" "+c.Type.String())
		if i >= len(s.Columns) {
			in.parts[i] = "$" + in.parts[i]
		}
	}
	if c, read, _ := s.clock(); read != nil {
		in.used.place(in.part(slices.Index(in.names, c.Name)), 1)
	}
	return in, nil
}

// part names a column in a layout.
func (in *input) part(column int) string { return in.parts[column] }

// slot returns the index of a pseudocolumn in rows, or -1.
func (in *input) slot(name string) int {
	if at := slices.Index(in.names[len(in.Columns):], name); at >= 0 {
		return in.used.find(in.part(len(in.Columns) + at))
	}
	return -1
}

// keyColumns returns the indexes of the key columns in all.
func (in *input) keyColumns() (places []int) {
	for i, c := range in.Columns {
		if c.Key {
			places = append(places, i)
		}
	}
	return places
}

func (in *input) keyTypes() (types keyTypes) {
	for _, at := range in.keyColumns() {
		types = append(types, in.Columns[at].Type)
	}
	return types
}

// plainKey reports whether the records' keys have the topology's internal key encoding.
func (in *input) plainKey() bool {
	return in.KeyFormat == kafkaFormat && in.keyTypes().plain() != row.Unknown
}

// open adds the source of the topic. Its rows are whole; null values pass.
func (in *input) open(b *topology.Builder, formats format.Formats, latest bool) (stream, error) {
	if in.records != nil {
		return *in.records, nil
	}
	var slots []int
	for i, c := range in.Columns {
		if !c.OnlyInKey {
			slots = append(slots, in.used.find(in.part(i)))
		}
	}
	read, err := formats[in.ValueFormat].Reader(in.ValueSpec(), slots)
	if err != nil {
		return stream{}, err
	}
	values := &formatted{width: in.used.width, read: read, lone: -1}
	topic := topology.NewTopic[key, row.Row](in.Topic, keys, values)
	if in.unwrap != nil && in.revision > 0 {
		topic.Key = unwrappingKeys{unwrapper: in.unwrap}
	}
	topic, checkTime := in.timed(topic, values)
	var opts []topology.SourceOption
	if latest {
		opts = append(opts, topology.FromLatest())
	}
	s := topology.From(b, topic, opts...)
	if fill := in.filler(); fill != nil {
		s = topology.TryMapValues(s, fill)
	}
	if checkTime != nil {
		s = topology.TryMapValues(s, checkTime)
	}
	s = s.WithSerdes(keys, packed(in.used.width))
	in.records = &s
	return s, nil
}

// timed takes event time from the TIMESTAMP column, if there is one. A record without a time there is an error, since its own
// timestamp would put it into an arbitrary window. For a key column that error is found by check, which may be nil, once the key
// is in the row.
func (in *input) timed(
	t topology.Topic[key, row.Row], values *formatted,
) (_ topology.Topic[key, row.Row], check func(context.Context, record) (row.Row, error)) {
	c, clock, _ := in.clock()
	if clock == nil {
		return t, nil
	}
	column := slices.Index(in.names, c.Name)
	slot, keyColumns, read := in.used.find(in.part(column)), in.keyColumns(), values.read
	usable := func(r row.Row) error {
		if ms, ok := clock(r[slot]); !ok || ms < 0 {
			return noTime(c.Name)
		}
		return nil
	}
	if c.Key {
		check = func(_ context.Context, r record) (row.Row, error) { return r.Value, usable(r.Value) }
	} else {
		values.read = func(b []byte, dst row.Row) error {
			if err := read(b, dst); err != nil {
				return err
			}
			return usable(dst)
		}
	}
	return t.EventTime(func(r record) time.Time {
		var v row.Value
		switch {
		case r.NullValue && in.Table:
			return time.Time{}
		case r.NullValue: // it is skipped, and must not advance stream time
		case c.Key && r.Key.set:
			if _, all, _, err := in.splitKey(r.Key, len(keyColumns)); err == nil {
				v = all[slices.Index(keyColumns, column)]
			}
		default:
			v = r.Value[slot]
		}
		ms, _ := clock(v)
		return time.UnixMilli(ms)
	}), check
}

// filler returns the function that adds the other parts of the record that the query uses to a decoded value, or nil if it uses
// none.
func (in *input) filler() func(context.Context, record) (row.Row, error) {
	var keySlots []int
	for _, at := range in.keyColumns() {
		keySlots = append(keySlots, in.used.find(in.part(at)))
	}
	at, partition, offset := in.slot(rowTime), in.slot(rowPartition), in.slot(rowOffset)
	whole, start, end := in.slot(rowKey), in.slot(windowStart), in.slot(windowEnd)
	needsKey := slices.Max(append([]int{whole, start, end}, keySlots...)) >= 0
	if !needsKey && max(at, partition, offset) < 0 {
		return nil
	}
	return func(_ context.Context, r record) (row.Row, error) {
		put(r.Value, at, row.FromInt(r.Time.UnixMilli()))
		put(r.Value, partition, row.FromInt(int64(r.Partition)))
		put(r.Value, offset, row.FromInt(int64(r.Offset)))
		if !needsKey || !r.Key.set {
			return r.Value, nil
		}
		inner, values, startMs, err := in.splitKey(r.Key, len(keySlots))
		if err != nil {
			return nil, err
		}
		for i, slot := range keySlots {
			put(r.Value, slot, values[i])
		}
		if put(r.Value, whole, row.FromText(inner.text)); len(values) == 1 {
			put(r.Value, whole, values[0])
		}
		put(r.Value, start, row.FromInt(startMs))
		put(r.Value, end, row.FromInt(startMs+in.WindowMs))
		return r.Value, nil
	}
}

func put(r row.Row, slot int, v row.Value) {
	if slot >= 0 {
		r[slot] = v
	}
}

// splitKey decodes a key of the topic with the given number of columns.
func (in *input) splitKey(k key, columns int) (inner key, values row.Row, startMs int64, err error) {
	if in.WindowMs > 0 {
		if k, startMs, err = k.cutWindow(); err != nil {
			return k, nil, 0, err
		}
	}
	if in.revision == 0 && in.unwrap != nil && !in.unwrap.text && strings.HasPrefix(k.text, "{") { // later revisions have unwrapped it already
		if values, ok := in.unwrap.value([]byte(k.text)); ok {
			return k, values, startMs, nil
		}
	}
	if columns > 0 {
		values = make(row.Row, columns)
		if err := in.readKey([]byte(k.text), values); err != nil {
			return k, nil, 0, fmt.Errorf("the key: %w", err)
		}
	}
	return k, values, startMs, nil
}

// rekey returns the function that converts a key of the topic to an internal key with the same or wider types.
func (in *input) rekey(to keyTypes) func(context.Context, record) (key, error) {
	var widen []expr.Compiled
	for i, t := range in.keyTypes() {
		c, _ := expr.Widen(expr.Column(i, t), to[i])
		widen = append(widen, c)
	}
	return func(_ context.Context, r record) (key, error) {
		if !r.Key.set {
			return key{}, nil
		}
		_, values, startMs, err := in.splitKey(r.Key, len(to))
		if err != nil {
			return key{}, err
		}
		k := to.encode(evaluate(widen, values))
		if k.set && in.WindowMs > 0 {
			k = k.inWindow(startMs)
		}
		return k, nil
	}
}

func evaluate(exprs []expr.Compiled, in row.Row) row.Row {
	out := make(row.Row, len(exprs))
	for i := range exprs {
		out[i] = exprs[i].Eval(in)
	}
	return out
}
