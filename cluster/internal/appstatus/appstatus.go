package appstatus

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/plan"
)

// Apps knows where applications run. SQL queries are applications too. All fields are required; those that are functions return
// services that are created later than an Apps.
type Apps struct {
	Self  record.MemberID
	Table func() *placement.Table
	Host  *host.Host // this node's

	Cluster func() broker.Inner
	Workers func() *workerapps.Service
	Connect func() *worker.Worker // nil without connectors, and while the node starts
	Now     func() time.Time
}

var _ broker.HostedGroups = Apps{}

// Nodes implements broker.HostedGroups.
func (h Apps) Nodes(name string) (nodes []record.MemberID) {
	t := h.Table()
	_, connector := placement.ConnectorOf(name)
	switch {
	case connector:
	case len(t.App(name).Hosts) > 0:
		nodes = slices.Collect(maps.Keys(t.App(name).Hosts))
	case h.Host.Runs(name):
		nodes = append(nodes, h.Self)
	default:
		nodes = worker.SinkNodes(h.Connect(), name)
	}
	if len(nodes) == 0 || meta.KnowWorkers(t) != nil { // an earlier build would refuse to run an application whose group has members
		return nil
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Partitions implements broker.HostedGroups.
func (h Apps) Partitions(name string) map[record.MemberID][]group.TopicPartition {
	t, read := h.Table(), map[record.MemberID][]group.TopicPartition{}
	add := func(node record.MemberID, topic string, p record.Partition) {
		read[node] = append(read[node], group.TopicPartition{Topic: topic, Partition: p})
	}
	a := t.App(name)
	subs := a.Subs
	if g, err := h.Host.Graph(name); err == nil && len(subs) == 0 { // the table of a single node has none
		for _, sub := range g.Subs {
			subs = append(subs, placement.Sub{Inputs: sub.SourceTopics()})
		}
	}
	for n, sub := range subs {
		for _, input := range sub.Inputs {
			if topic, ok := t.Topic(input); ok {
				for p := range record.Partition(len(topic.Partitions)) {
					add(a.Tasks[placement.TaskName(n, p)].Member, input, p)
				}
			}
		}
	}
	worker.SinkPartitions(h.Connect(), name, add)
	return read
}

// NodeStatus is the status of an application as far as nodes run it. It does not block.
func (h Apps) NodeStatus(name string) call.Status {
	placed := h.Table().App(name)
	switch {
	case len(placed.Hosts) == 0 && !h.Host.Runs(name):
		return call.Stopped
	case placed.Paused || h.Host.Paused(name) || h.Workers().Paused(name):
		return call.Paused
	case h.Workers().WaitsForWorker(name):
		return call.Waiting
	}
	return call.Running
}

// JobStatus is the status of an application that no node runs. The members of its consumer group are the instances of a job.
func (h Apps) JobStatus(ctx context.Context, name string) (status call.Status, job bool, _ error) {
	groups, err := broker.Await(ctx, func(done func([]broker.DescribedGroup)) {
		h.Cluster().DescribeGroups(own.Who, []string{name}, own.Deadline(ctx, h.Now), done)
	})
	switch {
	case err != nil:
		return "", false, err
	case groups[0].Hosted(): // this node's metadata is behind
		return call.Running, false, nil
	case len(groups[0].Members) == 0:
		return call.Stopped, false, groups[0].Err
	}
	if report, err := h.Cluster().App(own.Who, name); err == nil && report.Paused { // a job need not send reports
		return call.Paused, true, nil
	}
	return call.Running, true, nil
}

// Reserved reports whether no job may have a name. That includes stopped queries, whose state stores SQL would read from the job.
func (h Apps) Reserved(name string) bool {
	_, connector := placement.ConnectorOf(name)
	t := h.Table()
	return connector || statements.IsQueryApp(name) || workerapps.Defined(t, name) || h.Host.Runs(name) || len(t.App(name).Hosts) > 0
}

// Backlog reports whether records wait for an application on this node. A paused one has no backlog.
func (h Apps) Backlog(ctx context.Context, g *plan.Graph) (waiting bool, offsets string, err error) {
	waiting, offsets, err = h.Host.Backlog(ctx, own.Who, g)
	return waiting && !h.Table().App(g.App).Paused, offsets, err
}
