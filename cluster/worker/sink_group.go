package worker

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/proto/record"
)

// sinkOf returns the running sink whose offsets are in a group, or nil. w may be nil.
func (w *Worker) sinkOf(group string) *defined {
	name, ok := strings.CutPrefix(group, runner.Group(""))
	if !ok || w == nil {
		return nil
	}
	if d := w.catalog().byName[name]; d != nil && d.Way == waySink && d.Target == report.Running && !d.Deleting && d.Tasks > 0 {
		return d
	}
	return nil
}

// SinkNodes returns the node of each task of the running sink that has a group. Like Tallies, it neither blocks nor checks a permission.
// w may be nil.
func SinkNodes(w *Worker, group string) (nodes []record.MemberID) {
	if d := w.sinkOf(group); d != nil {
		for _, t := range w.ports.Port.Table().App(placement.ConnectorApp(d.name)).Tasks {
			nodes = append(nodes, t.Member)
		}
	}
	return nodes
}

// SinkPartitions visits the partitions that the tasks of that sink read, each with the node of its task.
func SinkPartitions(w *Worker, group string, visit func(node record.MemberID, topic string, p record.Partition)) {
	d := w.sinkOf(group)
	if d == nil {
		return
	}
	table := w.ports.Port.Table()
	tasks := table.App(placement.ConnectorApp(d.name)).Tasks
	share := func(t *placement.Topic, index int) {
		if w.ports.Allows(d.owner, access.Read, access.Resource{Kind: access.Topic, Name: t.Name}) != nil {
			return
		}
		for p := range t.Partitions {
			task := record.Partition(runner.TaskOf(d.Plugin, t.Name, index, p, d.Tasks))
			visit(tasks[placement.TaskName(0, task)].Member, t.Name, record.Partition(p))
		}
	}
	for i, name := range slices.Compact(slices.Sorted(slices.Values(d.Config.List(keyTopics)))) {
		if t, ok := table.Topic(name); ok {
			share(t, i)
		}
	}
	regex := strings.TrimSpace(d.Config[keyPattern])
	matcher, err := new(pattern.Budget).Whole(regex)
	if regex == "" || err != nil {
		return
	}
	for _, t := range table.TopicsByName() {
		if !t.Internal && t.Name != cmp.Or(d.Config[keyDeadLetters], runner.DeadLetterTopic(d.name)) && matcher.MatchString(t.Name) {
			share(t, runner.ByPattern)
		}
	}
}
