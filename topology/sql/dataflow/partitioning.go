package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// placement says which tasks have the rows of a flow.
type placement struct {
	stage      *stage
	partitions int
	// by, if not nil, holds the values whose partitionKey decides a row's partition. If it is empty, all rows are in partition 0.
	by columnSets
	// foreign means that a producer has partitioned by those values, perhaps with another hash.
	foreign bool
}

// partitionKey returns the record key by which a row is partitioned. Without NULLs it is that of source.KeyTypes.
func partitionKey(k *operator.Key, r row.Row) source.Key {
	var room [4]row.Value
	values := k.Values(room[:0], r)
	if key := source.KeyTypes(k.Types).Encode(values); key.Set {
		return key
	}
	return source.Key{Text: row.Pack(values...).Text, Set: true}
}

// grouped returns f with all rows that agree in the columns in one task.
func (l *lowering) grouped(f flow, columns []int, name string) flow {
	if f.by.within(columns) {
		return f
	}
	return l.repartition(f, columns, name, f.partitions)
}

// repartition sends f through a topic, keyed by the partitionKey of the columns. Without columns that has one partition.
func (l *lowering) repartition(f flow, columns []int, name string, partitions int) flow {
	defer l.setLabel(l.setLabel(repartitionLabel(f, columns)))
	key := operator.NewKey(f.columns, columns)
	emit := func(t *operator.Task, c operator.Change) {
		t.Key = partitionKey(&key, c.Row()).Text
		t.Emit(c)
	}
	if f.appendOnly {
		f.stream = topology.SelectKey(f.stream, source.Keys, func(_ source.Key, r row.Row) source.Key { return partitionKey(&key, r) })
	} else {
		f.stream = l.rekeyed(f, func(t *operator.Task, c operator.Change) { key.Split(t, c, emit) })
	}
	if len(columns) == 0 {
		partitions = 1
	}
	if partitions > 1 && !f.unique.covers(columns) {
		f.unique = nil
	}
	return l.exchange(f, columns, name, partitions)
}

// exchange is repartition for records that have their keys.
func (l *lowering) exchange(f flow, columns []int, name string, partitions int) flow {
	defer l.setLabel(l.setLabel(repartitionLabel(f, columns)))
	l.note("repartition", name, partitions)
	changes := &changeSerde{width: len(f.columns), reusesRows: &l.reusesRows}
	f.stream = f.stream.WithSerdes(source.Keys, changes).Repartition(name, topology.Partitions(partitions))
	if partitions == 1 && !l.ksql {
		columns = nil
	}
	f.placement, f.deferred = placement{stage: &stage{upstream: []*stage{f.stage}}, partitions: partitions, by: setsOf(columns)}, false
	return f
}

// coPartitioned returns two flows in the same tasks, so that rows with equal keys meet. A flow stays in place if it is partitioned by
// a part of its key.
func (l *lowering) coPartitioned(sides [2]flow, keys [2][]int, name string) [2]flow {
	parts, partitions := sequence(0, len(keys[0])), max(sides[0].partitions, sides[1].partitions)
	if l.ksql { // as in the old planner
		if partitions = sides[0].partitions; !sides[0].by.within(keys[0]) && sides[1].by.within(keys[1]) {
			partitions = sides[1].partitions
		}
	}
	var stays [2]bool
	for i, f := range sides {
		by := f.by.through(keys[i])
		switch {
		case by == nil, f.foreign, f.deferred, f.stage.feeds(sides[1-i].stage):
		case len(by) == 0 && len(parts) > 0 && partitions > 1: // one task would do all the work
		case !stays[0]:
			stays[i], parts, partitions = true, by.first(), f.partitions
		default:
			stays[i] = f.partitions == partitions && slices.Equal(by.first(), parts)
		}
	}
	if stays[0] != stays[1] && sides[0].stage.root() == sides[1].stage.root() {
		stays = [2]bool{}
	}
	for i, suffix := range [...]string{"-left", "-right"} {
		if !stays[i] {
			sides[i] = l.repartition(sides[i], pick(keys[i], parts), name+suffix, partitions)
		}
	}
	sides[0].stage.merge(sides[1].stage)
	return sides
}

// leaving returns f such that grouped and coPartitioned move it to a new stage, if must is set.
func (f flow) leaving(must bool) flow {
	if must {
		f.by = nil
	}
	return f
}

// stage is a sub-topology while it is built. Stages merge where their flows meet, which must not form a cycle: pending results would
// not hold its watermark back.
type stage struct {
	into     *stage // that it was merged with
	upstream []*stage
	// A task has one watermark, which any of its inputs can advance. So an event-time operator never shares its stage with a general
	// join or a union, whose other input could make its rows late.
	timed, mixed bool
	merged       bool // it has several inputs
}

// plain reports whether a stream can look rows up in s without the two affecting each other's event time.
func (s *stage) plain() bool {
	s = s.root()
	return !s.timed && !s.mixed && !s.merged
}

func (s *stage) root() *stage {
	for s.into != nil {
		s = s.into
	}
	return s
}

func (s *stage) merge(other *stage) {
	if s, other = s.root(), other.root(); s != other {
		other.into, s.upstream = s, append(s.upstream, other.upstream...)
		s.timed, s.mixed, s.merged = s.timed || other.timed, s.mixed || other.mixed, true
	}
}

// feeds reports whether records of s reach another stage through repartition topics.
func (s *stage) feeds(other *stage) bool {
	seen := map[*stage]bool{}
	for queue := slices.Clone(other.root().upstream); len(queue) > 0; queue = queue[1:] {
		if next := queue[0].root(); !seen[next] {
			seen[next], queue = true, append(queue, next.upstream...)
		}
	}
	return seen[s.root()]
}

// changeSerde is the serde of the encoded changes of rows with width columns.
type changeSerde struct {
	width      int
	reusesRows *bool
	reused     row.Row
}

// ForOneTask is for serde.Remembering.
func (s *changeSerde) ForOneTask() serde.Serde[row.Row] {
	own := *s
	if *s.reusesRows {
		own.reused = make(row.Row, 0, 2*s.width+2)
	}
	return &own
}

func (*changeSerde) Format() string { return "sql row" }

func (*changeSerde) Append(dst []byte, _ serde.Info, r row.Row) ([]byte, error) {
	return row.AppendPacked(dst, r...), nil
}

func (s *changeSerde) Decode(b []byte, _ serde.Info) (row.Row, error) {
	r, width := s.reused, s.width
	if r == nil {
		r = make(row.Row, 0, width)
	}
	r, err := operator.Unpack(r, b)
	if err != nil || len(r) != width && len(r) != width+1 && len(r) != 2*width+2 {
		return nil, row.ErrDamaged
	}
	return slices.Clip(r), nil
}
