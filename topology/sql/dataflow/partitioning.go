package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// A stateful operator needs all rows with one key in one task. A repartition topic achieves that, but costs a write and
// up to a commit of delay. So each flow carries a placement, which says by which values its rows are partitioned already,
// and a topic is added only where that is not enough. Rows that are partitioned by a part of a key are placed well for the
// whole key: those that agree in (a, b) also agree in a.
//
// Example: the flow orders has 6 partitions and no known key. The flow customers has 3, and the query has partitioned it
// by id already.
//
//	FROM orders o JOIN customers c ON o.customer = c.id  customers stays; orders goes to 3 partitions, by customer
//	then GROUP BY c.id, or GROUP BY o.customer, o.item   no further topic: both columns hold the partitioning value
//	or GROUP BY c.region                                 another topic, by region
//
// A side of a join moves although it is partitioned by a part of its key, if:
//   - a producer has partitioned it (foreign). Equal keys are together, which suffices for GROUP BY, but the other side
//     may be placed by another hash.
//   - it is deferred. Its changes come in a burst just before a commit, where a join must not multiply them.
//   - its stage feeds that of the other side. Merging the two would make a stage feed itself.
//   - all its rows are in partition 0, while the join has a key and could use several tasks.
//   - the left side stays, and has other partitions or another part of the key.
//   - the other side moves, and both are in one stage. That side would leave the stage and come back to it.
//   - the caller has asked for it with leaving, to keep event-time operators apart from general joins; see stage.
//
// These decisions fix a query's topics and the tasks of its state. So a change to any of them needs a new Layout.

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
	clauseLabel := l.setLabel(repartitionLabel(f, columns))
	defer l.setLabel(clauseLabel)
	key := operator.NewKey(f.columns, columns)
	emit := func(t *operator.Task, c operator.Change) {
		t.Key = partitionKey(&key, c.Row()).Text
		t.Emit(c)
	}
	if f.appendOnly {
		f.stream = topology.SelectKey(f.stream, source.Keys, func(_ source.Key, r row.Row) source.Key { return partitionKey(&key, r) })
	} else { // an update that changes the key becomes a delete and an insert, each for its own partition
		f.stream = l.rekeyed(f, func(t *operator.Task, c operator.Change) { key.Split(t, c, emit) })
	}
	if len(columns) == 0 {
		partitions = 1
	}
	// The changes of a unique key stay in order only if they all take the same partition.
	if mayOvertake := partitions > 1 && !f.unique.covers(columns); mayOvertake {
		f.unique = nil
	}
	return l.exchange(f, columns, name, partitions)
}

// exchange is repartition for records that have their keys.
func (l *lowering) exchange(f flow, columns []int, name string, partitions int) flow {
	clauseLabel := l.setLabel(repartitionLabel(f, columns))
	defer l.setLabel(clauseLabel)
	l.note("repartition", name, partitions)
	changes := &changeSerde{width: len(f.columns), reusesRows: &l.reusesRows}
	f.stream = f.stream.WithSerdes(source.Keys, changes).Repartition(name, topology.Partitions(partitions))
	if partitions == 1 && !l.ksql { // all rows are in partition 0, which serves any later GROUP BY too
		columns = nil
	}
	f.placement = placement{stage: &stage{upstream: []*stage{f.stage}}, partitions: partitions, by: setsOf(columns)}
	f.deferred = false // the next stage reads the burst as ordinary records
	return f
}

// coPartitioned returns two flows in the same tasks, so that rows with equal keys meet. The first side that can stay in
// place decides the partitions, and by which part of the key the other one is partitioned.
func (l *lowering) coPartitioned(sides [2]flow, keys [2][]int, name string) [2]flow {
	keyParts := sequence(0, len(keys[0])) // indexes into keys, of the values by which both sides are partitioned
	partitions := l.joinPartitions(sides, keys)
	var stays [2]bool
	for i, f := range sides {
		by := f.by.through(keys[i])
		placedByKey := by != nil && !f.foreign
		oneTaskForAll := len(by) == 0 && len(keyParts) > 0 && partitions > 1
		canStay := placedByKey && !oneTaskForAll && !f.deferred && !f.stage.feeds(sides[1-i].stage)
		if !canStay {
			continue
		}
		if stays[0] {
			stays[i] = f.partitions == partitions && slices.Equal(by.first(), keyParts)
			continue
		}
		stays[i] = true
		keyParts = by.first()
		partitions = f.partitions
	}
	onlyOneMoves := stays[0] != stays[1]
	if onlyOneMoves && sides[0].stage.root() == sides[1].stage.root() {
		stays = [2]bool{}
	}
	for i, suffix := range [...]string{"-left", "-right"} {
		if !stays[i] {
			sides[i] = l.repartition(sides[i], pick(keys[i], keyParts), name+suffix, partitions)
		}
	}
	sides[0].stage.merge(sides[1].stage)
	return sides
}

// joinPartitions returns the partitions of a join in which neither side can stay.
func (l *lowering) joinPartitions(sides [2]flow, keys [2][]int) int {
	if !l.ksql {
		return max(sides[0].partitions, sides[1].partitions)
	}
	// As in the planner of 0.2.0.
	if onlyRightIsKeyed := !sides[0].by.within(keys[0]) && sides[1].by.within(keys[1]); onlyRightIsKeyed {
		return sides[1].partitions
	}
	return sides[0].partitions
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
	timed  bool // it has an event-time operator
	mixed  bool // it has a general join or a union
	merged bool // it has several inputs
}

// plain reports whether a stream can look rows up in s without the two affecting each other's event time.
func (s *stage) plain() bool {
	s = s.root()
	return !s.timed && !s.mixed && !s.merged
}

// root returns the stage that stands for all with which s was merged. Only its fields are up to date.
func (s *stage) root() *stage {
	for s.into != nil {
		s = s.into
	}
	return s
}

func (s *stage) merge(other *stage) {
	s = s.root()
	other = other.root()
	if s == other {
		return
	}
	other.into = s
	s.upstream = append(s.upstream, other.upstream...)
	s.timed = s.timed || other.timed
	s.mixed = s.mixed || other.mixed
	s.merged = true
}

// feeds reports whether records of s reach another stage through repartition topics.
func (s *stage) feeds(other *stage) bool {
	seen := map[*stage]bool{}
	for queue := slices.Clone(other.root().upstream); len(queue) > 0; queue = queue[1:] {
		if next := queue[0].root(); !seen[next] {
			seen[next] = true
			queue = append(queue, next.upstream...)
		}
	}
	return seen[s.root()]
}

// changeSerde is the serde of the encoded changes of rows with width columns.
type changeSerde struct {
	width      int
	reusesRows *bool // lowering.reusesRows, which is known only when the whole topology is built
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
	r := s.reused
	if r == nil {
		r = make(row.Row, 0, s.width)
	}
	r, err := operator.Unpack(r, b)
	isChange := len(r) == s.width || len(r) == s.width+1 || len(r) == 2*s.width+2 // an insert, a delete or an update
	if err != nil || !isChange {
		return nil, row.ErrDamaged
	}
	return slices.Clip(r), nil
}
