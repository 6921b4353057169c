package transient

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// PrintColumns returns the columns of PRINT.
func PrintColumns() []row.Column {
	return []row.Column{
		{Name: "partition", Type: row.Of(row.Int)}, {Name: "offset", Type: row.Of(row.BigInt)}, {Name: "time", Type: row.Of(row.Timestamp)},
		{Name: "key", Type: row.Of(row.Varchar)}, {Name: "value", Type: row.Of(row.Varchar)},
	}
}

func (s *session) print(st *syntax.Print) error {
	topic := st.Topic.Text
	s.of.reads(s.entry, []string{topic})
	s.header.Columns = PrintColumns()
	start := topology.FromLatest()
	if st.FromBeginning || s.Earliest {
		start = topology.FromEarliest()
	}
	keys, values := formatter{formats: s.Formats, topic: topic, isKey: true}, formatter{formats: s.Formats, topic: topic}
	b := topology.NewBuilder("sql-" + s.entry.ID)
	records := topology.From(b, topology.Topic[[]byte, []byte]{Name: topic}, start)
	topology.TryForEach(records, func(ctx context.Context, r topology.Record[[]byte, []byte]) error {
		return s.give(row.Row{
			row.FromInt(int64(r.Partition)), row.FromInt(int64(r.Offset)), row.FromInt(r.Time.UnixMilli()),
			keys.show(ctx, r.Key, r.NullKey), values.show(ctx, r.Value, r.NullValue),
		}, false)
	})
	t, err := b.Build()
	if err != nil {
		return err
	}
	return s.follow(t)
}

// lookupWait is the timeout of a schema lookup, and lookupPause the delay before the next if the newest schema did not match.
const (
	lookupWait  = 2 * time.Second
	lookupPause = 10 * time.Second
)

// formatter formats the keys or the values of a topic as text.
type formatter struct {
	formats format.Formats
	topic   string
	isKey   bool

	looked time.Time
	spec   format.Spec
	read   format.Reader // nil: no schema is known
}

func (w *formatter) show(ctx context.Context, b []byte, null bool) row.Value {
	if null {
		return row.Value{}
	}
	if len(b) >= 5 && b[0] == 0 { // the schema registry's wire format: a zero byte and a schema id
		text, ok := w.asJSON(b)
		if !ok && time.Since(w.looked) > lookupPause {
			w.lookup(ctx)
			text, ok = w.asJSON(b)
		}
		if ok {
			return row.FromText(text)
		}
	}
	return row.FromText(format.Show(b))
}

// lookup fetches the topic's newest schema. If that fails, the raw bytes are shown.
func (w *formatter) lookup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	w.looked = time.Now()
	for _, name := range slices.Sorted(maps.Keys(w.formats)) {
		f, ok := w.formats[name].(format.Registered)
		if !ok {
			continue
		}
		spec, ok, err := f.Lookup(ctx, w.topic, w.isKey)
		if !ok || err != nil {
			continue
		}
		slots := make([]int, len(spec.Columns))
		for i := range slots {
			slots[i] = i
		}
		if read, err := f.Reader(spec, slots); err == nil {
			w.spec, w.read = spec, read
			return
		}
	}
}

func (w *formatter) asJSON(b []byte) (text string, ok bool) {
	r := make(row.Row, len(w.spec.Columns))
	if w.read == nil || w.read(b, r) != nil {
		return "", false
	}
	if w.spec.Unwrapped {
		return string(row.AppendJSON(nil, w.spec.Columns[0].Type, r[0])), true
	}
	out := []byte{'{'}
	for i, c := range w.spec.Columns {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(row.AppendJSON(out, row.Of(row.Varchar), row.FromText(c.Name)), ':')
		out = row.AppendJSON(out, c.Type, r[i])
	}
	return string(append(out, '}')), true
}
