package worker

// A source that describes no tables has the topics that its settings name, that its offsets topic names, and that its tasks have written
// since. Each gets the connector's state. It also gets the snapshots and warnings of the tables that a capturestate.Mirror reports for it.
// After transforms it gets all of them, since any table may begin to feed it. See also routes.go.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// writtenTopics is immutable.
type writtenTopics struct {
	names           map[string]bool // true: it has certainly written the topic
	version, epochs uint64          // of the definition and the tasks, when the offsets topic was read
	at              time.Time
}

// listWritten renews the state of a connector that describes no tables.
func (w *Worker) listWritten(d *defined, s *sourceState) {
	metadata := w.ports.Port.Table()
	heard := w.gatherPlaced(metadata, d, connector.Report{Topics: true, Mirror: d.isMirror()})
	if d.Way == wayWebhook && d.Config["transforms"] != "" { // each node has warnings of its own, and one of 0.3.0 stores no routes
		heard = w.gather([]*defined{d}, true)
	}
	s.written, s.unanswered, s.tables = w.storedTopics(metadata, d, s.written), unanswered(metadata, d, heard), nil
	for _, topic := range activeTopics(heard, d.name) {
		s.written.names[topic] = true
	}
	for topic := range d.Routes {
		s.written.names[topic] = true
	}
	whole, tables := w.wholeState(metadata, d, heard)
	topics, routed := maps.Clone(s.written.names), d.Config["transforms"] != ""
	deadLetters := cmp.Or(d.Config[keyDeadLetters], runner.DeadLetterTopic(d.name))
	if topics[deadLetters] && metadata.Topics[deadLetters] != nil && d.Way != wayWebhook {
		whole.Warnings = append(whole.Warnings, "it has skipped records: they are in topic "+deadLetters+"; repair them at their source, so "+
			"that they are read again; `millstream topic delete "+deadLetters+" --yes` ends this warning, and accepts what is still missing")
	}
	if len(d.Unrouted) > 0 {
		for name, t := range metadata.Topics {
			if !t.Internal && d.isUnrouted(name) {
				topics[name] = true
			}
		}
	}
	delete(topics, deadLetters)
	if prefix := d.discoveryPrefix(); prefix != "" && whole.State == capturestate.Starting && !s.unanswered {
		// Its first rows may arrive while this state is cached.
		tables = append(tables, capturestate.SourceTable{Topics: []string{prefix + "*"}, Snapshot: true})
	}
	for _, t := range tables {
		if !routed {
			addTopics(topics, metadata, t)
		}
	}
	for topic, certain := range topics {
		t, covered := withTables(whole, tables, topic, routed)
		if routed {
			covered = d.feeds(topic, tables)
		}
		if d.isUnrouted(topic) {
			t.Warnings = append(slices.Clip(t.Warnings), d.unroutedWarning())
		}
		if warning := w.deletionWarning(metadata, d, tables, topic); warning != "" && !slices.Contains(t.Warnings, warning) {
			t.Warnings = append(slices.Clip(t.Warnings), warning)
		}
		t.Dropped = !covered && capturestate.Flushes(d.Plugin) && t.State == capturestate.Running && !t.Outdated
		if (certain || !t.Dropped) && (s.written.names[topic] || w.mayWrite(d, topic)) {
			s.tables = append(s.tables, t)
		}
	}
	if d.isMirror() {
		narrowToTopics(s.tables, metadata, d, heard)
	}
}

// deletionWarning returns "" unless a task has written rows to an earlier topic with a name.
func (w *Worker) deletionWarning(metadata *placement.Table, d *defined, tables []capturestate.SourceTable, topic string) string {
	for _, t := range tables {
		if id := t.TopicIDs[topic]; id != "" && !w.hasTopic(topic, id) {
			return runner.DeletionWarning(metadata, d.name, d.Plugin == "mongodb-source", d.Config, topic, id)
		}
	}
	return ""
}

// discoveryPrefix begins the topics of a capturestate.Mirror whose settings do not name its tables. Otherwise it is "".
func (d *defined) discoveryPrefix() string {
	if d.Plugin == "sql-source" && d.Config["table.include.list"] != "" || d.Plugin == "mongodb-source" && d.Config["collection"] == "" {
		return cmp.Or(d.Config["topic.prefix"], d.Config["database"])
	}
	return ""
}

// mayWrite keeps a connector from disturbing the readers of another user's topic. A topic that it has written needs no such check: its
// readers must learn that the connector has lost the permission.
func (w *Worker) mayWrite(d *defined, topic string) bool {
	return w.ports.Allows(d.owner, access.Write, topicNamed(topic)) == nil
}

// addTopics expands a wildcard only during a snapshot, so that a topic has its warning before its first record.
func addTopics(to map[string]bool, metadata *placement.Table, t capturestate.SourceTable) {
	for _, topic := range t.Topics {
		if !strings.HasSuffix(topic, "*") {
			to[topic] = true
		} else if t.Snapshot {
			for name := range metadata.Topics {
				if t.Covers(name) {
					to[name] = true
				}
			}
		}
	}
}

func withTables(t capturestate.Table, tables []capturestate.SourceTable, topic string, routed bool) (_ capturestate.Table, covered bool) {
	t.Topic = topic
	for _, part := range tables {
		if routed || part.Covers(topic) {
			t.Snapshot, t.Caveat, covered = t.Snapshot || part.Snapshot, cmp.Or(t.Caveat, part.Caveat), covered || !part.Dropped
			t.Warnings = slices.Concat(t.Warnings, part.Warnings)
		}
	}
	return t, covered
}

// wholeState returns what holds for all topics of a connector, and the tables that its tasks report.
func (w *Worker) wholeState(
	metadata *placement.Table, d *defined, heard map[record.MemberID]told,
) (whole capturestate.Table, tables []capturestate.SourceTable) {
	var status report.Status
	d.warnOfRestore(metadata, w.ports.Now(), &status)
	_, linked := w.plugin(d.Plugin)
	flushes := capturestate.Flushes(d.Plugin)
	whole = capturestate.Table{
		Connector: d.name, State: capturestate.Running, Warnings: status.Warnings, Stream: !flushes, Schemaless: d.Plugin == "mongodb-source",
	}
	for n := range max(d.Tasks, 1) {
		at, placed := connector.Placed(metadata, d.name, n)
		s, r := w.taskState(metadata, d, n, heard), heard[at.Member][d.name][n].Capture
		t := otherTaskOf(d, s, r, placed && heard[at.Member] != nil || !placed && linked)
		if whole.State == capturestate.Running {
			whole.State, whole.Reason = t.state, t.reason
		}
		whole.Behind, whole.Outdated = whole.Behind || r.behind(), whole.Outdated || flushes && t.outdated
		if flushes && t.Checkpoint != nil {
			tables = append(tables, t.Checkpoint.Tables...)
			continue
		}
		if heard[at.Member][d.name][n].Mirror == nil { // otherwise narrowToTopics adds them
			whole.Warnings = append(whole.Warnings, s.Warnings...)
		}
		whole.Snapshot = whole.Snapshot || slices.ContainsFunc(s.Snapshot, func(p connect.TableProgress) bool {
			return p.State != connect.TableDone
		})
		if !flushes && !s.Finished && d.Way != wayWebhook {
			whole.Caveat = "reads an external system that a flush does not wait for"
		}
	}
	return whole, tables
}

// otherTaskOf is captureTaskOf for a connector that describes no tables. The ordinary start of a stream, which has a node that responds, is
// no problem, because a stream is not known to have caught up after it either.
func otherTaskOf(d *defined, s report.TaskState, r *captureReport, hasNode bool) captureTask {
	t := captureTaskOf(d.Target, s, nil) // the checkpoint of a stream does not show that an error is overcome
	switch {
	case d.Target != report.Running:
	case capturestate.Flushes(d.Plugin):
		t = captureTaskOf(d.Target, s, r)
	case s.Finished, d.Way == wayWebhook && s.State != report.Paused, t.state == capturestate.Starting && hasNode:
		t = captureTask{state: capturestate.Running}
	case t.state == capturestate.Running && s.Opening && r.behind():
		t = captureTask{state: capturestate.Starting, reason: "it is still connecting"}
	}
	return t
}

// storedTopics returns a copy of last. It reads the offsets topic again if the connector has changed, or if a task has been placed anew,
// whose active topics may be forgotten.
func (w *Worker) storedTopics(metadata *placement.Table, d *defined, last writtenTopics) writtenTopics {
	next := writtenTopics{names: map[string]bool{}, version: d.version, at: w.ports.Now()}
	for _, t := range metadata.App(placement.ConnectorApp(d.name)).Tasks {
		next.epochs += t.Epoch
	}
	if last.version == d.version && (last.epochs == next.epochs || next.at.Sub(last.at) < storedTablesAge) {
		last.names = maps.Clone(last.names)
		return last
	}
	ctx, cancel := w.request(context.Background(), briefTimeout)
	defer cancel()
	task := connect.Task{Connector: d.name}
	stored, resumes, err := runner.StoredTopics(ctx, runner.Attempt{Port: w.ports.Port, Task: task})
	if err != nil {
		stored, resumes, next.epochs = last.names, true, next.epochs+1 // so it is tried again
	}
	if plugin, linked := w.plugin(d.Plugin); linked {
		for _, topic := range w.prepare(plugin, d.Config, w.formats).writes {
			next.names[topic] = false
		}
	}
	if maps.Copy(next.names, stored); len(next.names) == 0 && resumes { // release 0.3.0 stores no topics
		prefix := cmp.Or(d.Config["topic.prefix"], d.Config["database"], d.Config["topic"])
		for topic := range metadata.Topics {
			if prefix != "" && strings.HasPrefix(topic, prefix) {
				next.names[topic] = false
			}
		}
	}
	return next
}
