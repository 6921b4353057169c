package worker

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// writtenTopicsAge is how long the topics of an interrupted source are used. Finding them takes a request to every node.
const writtenTopicsAge = time.Second

type writtenTopics struct {
	names []string
	at    time.Time
}

// Interrupted implements capturestate.Port.
func (worker CaptureState) Interrupted(ctx context.Context) map[string][]capturestate.Table {
	if w := worker(); w != nil {
		return w.captureListing(ctx).interrupted
	}
	return nil
}

// listInterrupted completes a listing that has its tables.
func (w *Worker) listInterrupted(l, last *captureListing) {
	sources := slices.DeleteFunc(w.catalog().sorted(), func(d *defined) bool {
		c, captures := l.connectors[d.ID]
		return d.kind() != report.Source || d.Deleting || captures && !c.silent
	})
	heard := w.gatherPlaced(l.metadata, sources, false)
	withTopics := sync.OnceValue(func() map[record.MemberID]told { return w.gather(sources, true) })
	l.interrupted, l.written = map[string][]capturestate.Table{}, map[uint64]writtenTopics{}
	for _, d := range sources {
		task := w.interruptedTask(l.metadata, d, heard)
		if task.state == capturestate.Running {
			continue
		}
		topics := last.written[d.ID]
		if w.ports.Now().Sub(topics.at) >= writtenTopicsAge {
			topics = writtenTopics{w.sourceTopics(d, activeTopics(withTopics(), d.name), l.tables), w.ports.Now()}
		}
		l.written[d.ID] = topics
		for _, topic := range topics.names {
			t := capturestate.Table{Connector: d.name, Topic: topic, State: task.state, Reason: task.reason}
			l.interrupted[topic] = append(l.interrupted[topic], t)
		}
	}
}

// interruptedTask returns the first task that does not deliver. An ordinary start is no interruption, because a source that reports
// no tables is not known to have caught up after it either.
func (w *Worker) interruptedTask(metadata *placement.Table, d *defined, heard map[record.MemberID]told) captureTask {
	if d.Target != report.Running || d.Way == wayWebhook {
		return captureTaskOf(d.Target, report.TaskState{State: report.Running}, nil)
	}
	_, linked := w.plugin(d.Plugin)
	for n := range d.Tasks {
		at, placed := connector.Placed(metadata, d.name, n)
		s := w.taskState(metadata, d, n, heard)
		switch t := captureTaskOf(d.Target, s, nil); {
		case s.Finished, t.state == capturestate.Starting && (placed && heard[at.Member] != nil || !placed && linked):
		case t.state != capturestate.Running:
			return t
		case s.Opening && heard[at.Member][d.name][n].Capture.behind():
			return captureTask{state: capturestate.Starting, reason: "it is still connecting"}
		}
	}
	return captureTask{state: capturestate.Running}
}

// sourceTopics adds what the settings tell to a source's active topics, which a restart forgets. Like topicStates, it leaves out those
// that the connector may not write.
func (w *Worker) sourceTopics(d *defined, topics []string, captured []capturestate.Table) []string {
	plugin, linked := w.plugin(d.Plugin)
	if linked && (len(topics) == 0 || d.Config["transforms"] == "") { // a transform may choose other topics
		topics = append(topics, w.prepare(plugin, d.Config, w.formats).writes...)
	}
	if prefix := d.Config["topic.prefix"]; len(topics) == 0 && plugin.Changes && prefix != "" {
		for _, t := range w.ports.Port.Topics(internalCaller) {
			same := func(c capturestate.Table) bool { return c.Topic == t.Name }
			if strings.HasPrefix(t.Name, prefix+".") && !slices.ContainsFunc(captured, same) {
				topics = append(topics, t.Name)
			}
		}
	}
	slices.Sort(topics)
	return slices.DeleteFunc(slices.Compact(topics), func(topic string) bool {
		return w.ports.Allows(d.owner, access.Write, topicNamed(topic)) != nil
	})
}
