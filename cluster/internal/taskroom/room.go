package taskroom

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// The estimated memory of one task, without the buffers that its share counts.
const (
	mib            = 1 << 20
	statefulBytes  = 12 * mib / 10
	statelessBytes = 15 * mib / 100
)

// Room is the memory for tasks. The other nodes are taken to have as much as this one.
type Room struct {
	Bytes             int64 // per node
	DefaultPartitions int   // of an input that does not exist yet
	Table             func() *placement.Table
	// Apps lists the queries and the applications of workers, also paused ones. Of several with one name, the last counts.
	Apps func() []*plan.Graph
	// Running lists the applications that run on this node. Those that Apps lacks take room, but cause no refusal. It may be nil.
	Running func() []*plan.Graph
	// Shortage returns an error while the node has no memory for new tasks.
	Shortage func() error
}

// Request is an application that is to be defined.
type Request struct {
	Graph *plan.Graph
	// Replaces names an application that runs until this one has caught up. One of the same name is replaced in any case.
	Replaces string

	Apps   map[string]*plan.Graph // overrides Room.Apps; a nil graph removes one
	Topics map[string]int         // overrides the partition counts of the table
}

// Check accepts an application that fits, or is no larger than the one that it replaces. Errors: fault.PolicyViolation, that of Shortage.
func (r Room) Check(q Request) error {
	apps := r.withRunning(r.Apps())
	maps.Copy(apps, q.Apps)
	e := estimator{table: r.Table(), topics: q.Topics, defaultPartitions: r.DefaultPartitions}
	e.nodes = activeNodes(e.table)
	tasks, needed := e.estimate(q.Graph)
	if _, replaced := e.estimate(apps[cmp.Or(q.Replaces, q.Graph.App)]); needed <= replaced {
		return nil
	}
	delete(apps, q.Graph.App)
	used := e.total(apps)
	if used+needed <= r.Bytes {
		return r.Shortage()
	}
	return fault.New(fault.PolicyViolation, "the %d tasks of %s would need %d MiB per node; the memory limit allows %d MiB "+
		"for applications, and the others have %d MiB of that", tasks, q.Graph.App, (needed+mib-1)/mib, r.Bytes/mib, used/mib).
		WithHint("use fewer partitions, remove views, queries or applications, add nodes, or give every node more memory")
}

// withRunning returns all applications by name.
func (r Room) withRunning(defined []*plan.Graph) map[string]*plan.Graph {
	var running []*plan.Graph
	if r.Running != nil {
		running = r.Running()
	}
	apps := map[string]*plan.Graph{}
	for _, g := range slices.Concat(running, defined) {
		apps[g.App] = g
	}
	return apps
}

func activeNodes(t *placement.Table) (n int) {
	for _, m := range t.Members {
		if m.State == placement.StateActive && !m.Away {
			n++
		}
	}
	return max(n, 1)
}

type estimator struct {
	table                    *placement.Table
	topics                   map[string]int
	nodes, defaultPartitions int
}

// total returns the memory of applications per node.
func (e estimator) total(apps map[string]*plan.Graph) (sum int64) {
	for _, g := range apps {
		_, bytes := e.estimate(g)
		sum += bytes
	}
	return sum
}

// estimate returns the tasks of an application, and their memory per node. g may be nil.
func (e estimator) estimate(g *plan.Graph) (tasks int, bytes int64) {
	if g == nil {
		return 0, 0
	}
	inputs := g.SourceTopics()
	partitions := func(topic string) int {
		n := e.partitions(topic)
		if n == 0 && slices.Contains(inputs, topic) {
			return e.defaultPartitions
		}
		return n
	}
	internal, _ := plan.Partitions(g, partitions) // after an error it creates no topics, and those that it has count
	standbys := g.Standbys
	if standbys == 0 && len(e.table.Members) >= 3 { // the default of package placement
		standbys = 1
	}
	standbys = min(max(standbys, 0), e.nodes-1)
	for _, sub := range g.Subs {
		n := 0
		for _, topic := range sub.SourceTopics() {
			n = max(n, cmp.Or(internal[topic], partitions(topic)))
		}
		tasks += n
		if len(sub.Stores) > 0 {
			bytes += int64(n*(1+standbys)) * statefulBytes
		} else {
			bytes += int64(n) * statelessBytes
		}
	}
	return tasks, bytes / int64(e.nodes)
}

func (e estimator) partitions(topic string) int {
	if n, ok := e.topics[topic]; ok {
		return n
	}
	if t := e.table.Topics[topic]; t != nil {
		return len(t.Partitions)
	}
	return 0
}
