package dataflow

// A query's state is laid out for the partitions that its sources had when it was planned. If a source has gained some, and its tasks
// have state or other inputs, Compile gathers its records into a repartition topic with the planned number:
//
//	orders (1 partition)  → table-1 → aggregate-1
//	orders (3 partitions) → input-1 (1 partition) → table-1 → aggregate-1
//
// All stores keep their tasks, and the source keeps its committed offsets. So the query goes on where it was, and pays for the extra
// topic only from then on.

import (
	"errors"
	"fmt"
	"slices"
	"time"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Cluster is what a persistent query needs to know while it runs. Its functions may be nil, and do not block unless they say so.
type Cluster struct {
	// Upgraded reports whether no node can run release 0.3.0 any more. Until then, a query has the topology and the bytes of that release.
	Upgraded func() bool
	// Partitions returns how many partitions a topic has now.
	Partitions func(topic string) int
	// Placement describes the topic of a table. Without it, a query does not warn of moved keys.
	Placement func(topic string) source.Placement
	// WriterFollowsGrowth reports whether the query that writes a topic would write to added partitions too.
	WriterFollowsGrowth func(topic string) bool
	// ShareMisfits passes on what a query that cannot order partitions has seen of a table on this node. Together with other nodes and
	// earlier runs, that may call for source.PartitionerWarning, and then it blocks briefly. It is called a few times for each task.
	ShareMisfits func(topic string, seen source.Misfits)
	// AcceptsPartitioner reports whether a user has dismissed that warning.
	AcceptsPartitioner func(topic string) bool
}

func (c Cluster) upgraded() bool { return c.Upgraded != nil && c.Upgraded() }

// errGrown holds a record back, for grownBackoff at a time, because its key may have moved.
var errGrown = errors.New("the topic has gained partitions, and the query is about to follow")

const grownBackoff = time.Second

func (in *input) grown() bool {
	return in.Partitions > 0 && in.cluster.Partitions != nil && in.cluster.Partitions(in.Topic) > in.Partitions
}

// misplaces reports whether a key has its state in another task. Its record can arrive before this node knows of added partitions.
func (in *input) misplaces(key []byte, partition int32) bool {
	return in.Hashed && in.Partitions > 1 && in.cluster.Partitions != nil && key != nil &&
		int32(records.PartitionFor(key, in.Partitions)) != partition
}

// Outgrown reports whether a source has gained partitions, so that the query has to be compiled again. It does not block.
func (p *Plan) Outgrown() bool { return p.outgrown != nil && len(p.outgrown()) > 0 }

// outgrown returns the topics that have to be gathered, and are not.
func (l *lowering) outgrown() (topics []string) {
	for _, sub := range l.plan.Topology.Graph().Subs {
		for _, n := range sub.Sources {
			if in := l.inputs[n.Topic]; in != nil && len(sub.Stores)+len(sub.Sources) > 1 && l.canGather(in) && in.grown() && in.cluster.upgraded() {
				topics = append(topics, n.Topic)
			}
		}
	}
	return topics
}

// canGather is false where one of ksqlDB's statements relies on a producer's partitioner, or on the order of arrival.
func (l *lowering) canGather(in *input) bool {
	return !in.unordered && (l.view || in.Table && (in.Partitions == 1 || in.Hashed))
}

func (l *lowering) gatherName(in *input) string {
	return fmt.Sprint("input-", 1+slices.IndexFunc(l.plan.Sources, func(s source.Source) bool { return s.Topic == in.Topic }))
}

// gather sends the records of a source to its planned partitions. The rest of the lowering must not notice that.
func (l *lowering) gather(in *input, f flow) stream {
	p := processor{upserts: true}
	if in.Table {
		p.table = tableRecords{in: in, first: true, passes: true, versions: true}
	}
	return l.process(f, p, func() operator.Operator { return forwardRecords }).
		WithSerdes(source.Keys, source.Packed(len(f.columns))).Repartition(l.gatherName(in), topology.Partitions(in.Partitions))
}

// keepPlacement completes a new graph, so that added partitions move neither tasks nor keys.
func (l *lowering) keepPlacement(g *plan.Graph) {
	var planned, added []*plan.Sub
	for _, sub := range g.Subs {
		in := l.inputs[sub.Sources[0].Topic]
		if in == nil || !in.gathered {
			planned = append(planned, sub)
			continue
		}
		if added = append(added, sub); !in.Table || !in.Hashed { // otherwise a key's state is in the partition of its hash
			sub.Nodes[len(sub.Nodes)-1].Partitioner = func(_ []byte, task, partitions int) int { return task % partitions }
		}
	}
	g.Subs = slices.Concat(planned, added)
	for id, sub := range g.Subs {
		sub.ID = id
		for _, s := range sub.Stores {
			s.Sub = id
		}
		for _, n := range sub.Nodes {
			n.Sub = id
			if most := l.options.SinkPartitions; most > 0 && n.Topic == l.plan.Sink.Topic {
				n.Partitioner = func(key []byte, _, partitions int) int { return int(records.PartitionFor(key, min(most, partitions))) }
			}
		}
	}
}
