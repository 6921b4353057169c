package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// reader is a connector, an application, a group or a queue.
type reader struct {
	report.Reader
	visible bool // to the requester
	reads   func(topic string) bool
}

// addReaders finds who reads each target. It fails rather than return an incomplete list.
func (a requester) addReaders(ctx context.Context, targets []report.ResendTarget) error {
	all, groups := a.managedReaders()
	consumers, err := a.groupReaders(ctx, groups)
	if err != nil {
		return wrapped(err, "find the groups that read the topic")
	}
	queues, err := a.queueReaders(ctx)
	if err != nil {
		return wrapped(err, "find the queues of the topic")
	}
	all = slices.Concat(all, consumers, queues)
	slices.SortFunc(all, func(a, b reader) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	for i := range targets {
		t := &targets[i]
		t.Readers = []report.Reader{}
		for _, r := range all {
			switch {
			case !r.reads(t.Topic):
			case r.visible:
				t.Readers = append(t.Readers, r.Reader)
			default:
				t.HiddenReaders++
			}
		}
	}
	return nil
}

func (a requester) mayDescribe(r access.Resource) bool {
	return a.who.Principal == nil || a.w.ports.Guarded.Operations(a.who, r).Has(access.Describe)
}

// managedReaders lists sinks and applications, which read a topic even before their first commit, and the groups that they use.
func (a requester) managedReaders() (all []reader, groups map[string]bool) {
	groups = map[string]bool{}
	for _, d := range a.w.catalog().sorted() {
		plugin, linked := a.w.plugin(d.Plugin)
		if d.Way != waySink || !linked {
			continue
		}
		s := a.w.prepare(plugin, d.Config, a.w.formats)
		if len(s.problems) > 0 {
			continue // its group tells what it has read
		}
		groups[runner.Group(d.name)] = true
		all = append(all, reader{report.Reader{Kind: "connector", Name: d.name}, a.sees(d), func(topic string) bool {
			return slices.Contains(s.topics, topic) || s.pattern != nil && s.pattern.MatchString(topic)
		}})
	}
	for _, app := range a.w.ports.Port.ListApps(internalCaller) {
		if inputs := a.w.inputsOf(app.Name); inputs != nil { // otherwise its group tells
			groups[app.Name] = true
			visible := a.mayDescribe(topicNamed(app.Name + "-")) // the resource of an application
			all = append(all, reader{report.Reader{Kind: "application", Name: app.Name}, visible, func(topic string) bool { return inputs[topic] }})
		}
	}
	return all, groups
}

// inputsOf returns the topics of an application's sources and global tables, or nil if no node has its graph.
func (w *Worker) inputsOf(app string) map[string]bool {
	var g plan.GraphJSON
	if text, err := w.ports.Port.DrawApp(internalCaller, app, "json"); err != nil || json.Unmarshal([]byte(text), &g) != nil {
		return nil
	}
	inputs := map[string]bool{}
	for _, table := range g.Globals {
		inputs[table.Topic] = true
	}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			if n.Kind == "source" {
				inputs[n.Topic] = true
			}
		}
	}
	return inputs
}

// groupReaders lists the other consumer groups, which read the topics that they have offsets or assignments for.
func (a requester) groupReaders(ctx context.Context, except map[string]bool) (all []reader, _ error) {
	port, deadline := a.w.ports.Port, a.w.ports.Now().Add(requestTime)
	groups, err := broker.AwaitResult(ctx, func(done func([]broker.ListedGroup, error)) { port.ListGroups(internalCaller, deadline, done) })
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		if except[g.Name] || runner.IsHistoryGroup(g.Name) || g.Kind == group.KindShare { // a share group has a queue
			continue
		}
		topics, err := a.w.topicsOfGroup(ctx, g)
		if err != nil && !errors.Is(err, fault.GroupIDNotFound) {
			return nil, err
		}
		all = append(all, a.readerOf("group", g.Name, topics))
	}
	return all, nil
}

func (a requester) readerOf(kind, group string, topics map[string]bool) reader {
	return reader{report.Reader{Kind: kind, Name: group}, a.mayDescribe(groupNamed(group)), func(topic string) bool { return topics[topic] }}
}

func (w *Worker) topicsOfGroup(ctx context.Context, g broker.ListedGroup) (map[string]bool, error) {
	committed, err := caller.Await(ctx, func(done func(broker.Committed)) {
		w.ports.Port.Committed(broker.CommittedQuery{Who: internalCaller, Group: g.Name, Deadline: w.ports.Now().Add(requestTime)}, done)
	})
	topics := map[string]bool{}
	for _, o := range committed.Offsets {
		topics[o.Topic] = true
	}
	if err = cmp.Or(err, committed.Err); err != nil || g.Members == 0 {
		return topics, err
	}
	inspected, err := w.ports.Port.InspectGroup(ctx, internalCaller, g.Name)
	for _, member := range inspected.Assignments {
		for topic := range member.Partitions {
			topics[topic] = true
		}
	}
	return topics, err
}

// queueReaders lists queues, which include share groups and durable NATS consumers.
func (a requester) queueReaders(ctx context.Context) (all []reader, _ error) {
	queues, err := broker.AwaitResult(ctx, func(done func([]stream.Listed, error)) {
		a.w.ports.Port.ListQueues(internalCaller, a.w.ports.Now().Add(requestTime), done)
	})
	topics := map[string]map[string]bool{}
	for _, q := range queues {
		if topics[q.Name] == nil {
			topics[q.Name] = map[string]bool{}
			all = append(all, a.readerOf("queue", q.Name, topics[q.Name]))
		}
		topics[q.Name][q.Topic] = true
	}
	return all, err
}
