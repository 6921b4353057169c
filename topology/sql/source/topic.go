package source

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// These are functions, not methods: each package that names a type which refers to a generic stream compiles the DSL again.

type record = topology.Record[Key, row.Row]

// OpenOptions configures Open.
type OpenOptions struct {
	Latest  bool // start at the end of the topic
	RawKeys bool // keys such as {"id":1} keep their bytes, as in release 0.2.0
	// Truncations gives a truncation a row with one value too many. Otherwise it stops the task.
	Truncations bool
	// ReusesRows, if it is true when a task starts, makes a row valid only until the next record. It may be nil.
	ReusesRows *bool
	// Failed gets the results of Decoder.Approximated and Decoder.WarnOfOldKeys, and pgtext.DayFirstWarning, without a position.
	// It may be nil.
	//
	// Unstable: it is for the planners.
	Failed func(at syntax.Pos, why string)
}

// Open adds the source node of a topic. Its records have their event time and complete rows; a deletion has a nil row.
func Open(b *topology.Builder, d *Decoder, o OpenOptions) topology.Stream[Key, row.Row] {
	values := &formatted{width: d.Width, read: d.read, lone: -1, truncations: o.Truncations, reusesRows: o.ReusesRows}
	topic := topology.NewTopic[Key, row.Row](d.Topic, Keys, values)
	var keys unwrappingKeys
	if d.unwrap != nil && !o.RawKeys {
		keys.unwrapper = d.unwrap
		topic.Key = keys
	}
	if o.Failed != nil {
		warn := func(why string) { o.Failed(syntax.Pos{}, why) }
		d.WarnOfOldKeys(warn)
		values.read = d.warningReader(warn)
		if d.refusing.key != nil {
			topic.Key = watchedKeys{keys, d, warn}
		}
	}
	timeInKey := d.clock != nil && d.Columns[d.timeColumn].Key
	if d.clock != nil {
		if topic = topic.EventTime(func(r record) time.Time { return timeOf(d, &r) }); !timeInKey {
			values.read = d.timed(values.read)
		}
	}
	var opts []topology.SourceOption
	if o.Latest {
		opts = append(opts, topology.FromLatest())
	}
	s := topology.From(b, topic, opts...)
	always := d.needsKey || d.documents != nil || max(d.time, d.partition, d.offset) >= 0 // and not only for a record with headers
	if always || d.fine != nil || d.approximable != nil {
		watch := d.watchKeys(o.Failed)
		s = topology.TryMapValues(s, func(_ context.Context, r record) (row.Row, error) {
			if r.Value == nil || !always && len(r.Headers) == 0 { // for nil, see ErrDeleted
				return r.Value, nil
			}
			if why := d.Approximated(r.Headers); why != "" && o.Failed != nil {
				o.Failed(syntax.Pos{}, why)
			}
			watch(r.Key)
			return r.Value, d.fill(r.Key, Position{int32(r.Partition), int64(r.Offset), r.Time.UnixMilli(), r.Headers}, r.Value)
		})
	}
	if timeInKey {
		s = topology.TryMapValues(s, func(_ context.Context, r record) (row.Row, error) {
			if len(r.Value) != d.Width { // see ErrDeleted and ErrTruncated
				return r.Value, nil
			}
			_, err := d.eventTime(r.Value)
			return r.Value, err
		})
	}
	return s.WithSerdes(Keys, Packed(d.Width))
}

// timed returns a reader of values that must have an event time.
func (d *Decoder) timed(read format.Reader) format.Reader {
	return func(b []byte, dst row.Row) error {
		if err := read(b, dst); err != nil {
			return err
		}
		_, err := d.eventTime(dst)
		return err
	}
}

func timeOf(d *Decoder, r *record) time.Time {
	var v row.Value
	switch {
	case len(r.Value) != d.Width && d.Table:
		return time.Time{}
	case r.NullValue: // it is skipped, and must not advance stream time
	case d.Columns[d.timeColumn].Key && r.Key.Set:
		if _, all, _, err := d.SplitKey(r.Key); err == nil {
			v = all[slices.Index(d.keyColumns, d.timeColumn)]
		}
	default:
		v = r.Value[d.timeSlot]
	}
	ms, _ := d.clock(v)
	return time.UnixMilli(ms)
}

// Topic returns the topic that a query writes. Its rows have all columns of the source, and its keys come from Encoder.KeyOf.
func Topic(e *Encoder) topology.Topic[Key, row.Row] {
	topic := topology.NewTopic[Key, row.Row](e.source.Topic, Keys, e.value)
	if c, clock, _ := e.source.Clock(); clock != nil { // queries that read the result use this time, and need its watermark
		slot := slices.Index(e.source.ColumnNames(), c.Name)
		topic = topic.EventTime(func(r record) time.Time {
			if r.Value == nil {
				return time.Time{}
			}
			ms, _ := clock(r.Value[slot])
			return time.UnixMilli(ms)
		})
	}
	return topic
}
