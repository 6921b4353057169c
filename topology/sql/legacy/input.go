package legacy

import (
	"context"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

var keys = source.Keys

type (
	key      = source.Key
	keyTypes = source.KeyTypes
	stream   = topology.Stream[key, row.Row]
	table    = topology.Table[key, row.Row]
	record   = topology.Record[key, row.Row]
)

// input is a source as one query reads it: once, however often it is named, and only the columns that are used.
type input struct {
	source.Source
	all   []row.Column // the declared columns, then the others
	names []string     // of all
	parts []string     // of all, as a layout names them
	used  layout

	revision int
	records  *stream
	decoder  *source.Decoder // set by open
}

func newInput(s source.Source, formats format.Formats) (in *input, err error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	in = &input{Source: s, all: s.Fields()}
	for i, c := range in.all {
		in.names, in.parts = append(in.names, c.Name), append(in.parts, strconv.Quote(c.Name)+" "+c.Type.String())
		if i >= len(s.Columns) {
			in.parts[i] = "$" + in.parts[i]
		}
	}
	if c, read, _ := s.Clock(); read != nil {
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

// plainKey reports whether the records' keys have the topology's internal key encoding.
func (in *input) plainKey() bool {
	return in.KeyFormat == source.KafkaFormat && in.KeyTypes().Plain() != row.Unknown
}

// open adds the source of the topic. Its rows are whole; null values pass.
func (in *input) open(b *topology.Builder, env source.Env, latest bool) (stream, error) {
	if in.records != nil {
		return *in.records, nil
	}
	slots := make([]int, len(in.all))
	for i := range slots {
		slots[i] = in.used.find(in.part(i))
	}
	d, err := source.NewDecoder(in.Source, env.Formats, slots, in.used.width)
	if err != nil {
		return stream{}, err
	}
	s := source.Open(b, d, source.OpenOptions{Latest: latest, RawKeys: in.revision == 0, Failed: env.Failed})
	in.records, in.decoder = &s, d
	return s, nil
}

func put(r row.Row, slot int, v row.Value) {
	if slot >= 0 {
		r[slot] = v
	}
}

// rekey returns the function that converts a key of the topic to an internal key with the same or wider types.
func (in *input) rekey(to keyTypes) func(context.Context, record) (key, error) {
	var widen []expr.Compiled
	for i, t := range in.KeyTypes() {
		c, _ := expr.Widen(expr.Column(i, t), to[i])
		widen = append(widen, c)
	}
	return func(_ context.Context, r record) (key, error) {
		if !r.Key.Set {
			return key{}, nil
		}
		_, values, startMs, err := in.decoder.SplitKey(r.Key)
		if err != nil {
			return key{}, err
		}
		k := to.Encode(evaluate(widen, values))
		if k.Set && in.WindowMs > 0 {
			k = k.InWindow(startMs)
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
