package host

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/placement"
)

// status returns the run's current status, or false if it has just ended.
func (c *control) status() (jobreport.Status, bool) {
	r, err := c.h.Report(c.graph.App)
	table := c.group.standing.Load().Table
	r.Tasks = slices.DeleteFunc(r.Tasks, func(t app.Task) bool { return t.Member != c.h.ID() })
	return jobreport.Status{
		UptimeMs: time.Since(c.began).Milliseconds(), Workers: c.h.c.Workers, Fingerprint: table.Hosts[c.h.ID()].Fingerprint,
		Subs: table.Subs, Globals: c.graph.GlobalTopics(), DeadLetter: c.graph.DeadLetter, Report: r,
	}, err == nil
}

// finalStatus names the topics too, because a run that fails at its first record may have sent no other status.
func (c *control) finalStatus(failure error) jobreport.Status {
	s := jobreport.Status{Workers: c.h.c.Workers, DeadLetter: c.graph.DeadLetter, Ended: true}
	if failure == nil {
		return s
	}
	for _, topic := range c.graph.SourceTopics() {
		s.Report.Inputs = append(s.Report.Inputs, app.Traffic{Topic: topic})
	}
	for _, topic := range c.graph.SinkTopics() {
		s.Report.Outputs = append(s.Report.Outputs, app.Traffic{Topic: topic})
	}
	s.Failure = &app.Task{Error: failure.Error()}
	s.Failure.Topic, s.Failure.Partition, s.Failure.Offset = apphost.FailedAt(failure)
	for _, sub := range c.graph.Subs {
		if slices.Contains(sub.SourceTopics(), s.Failure.Topic) {
			s.Failure.Task = placement.TaskName(sub.ID, s.Failure.Partition)
		}
	}
	return s
}

// detailedStatusBytes is the size above which a status has only the states of its tasks. A description always has their details.
const detailedStatusBytes = 32 << 10

// encodeStatus may change the tasks of s.
func encodeStatus(s jobreport.Status) []byte {
	text, _ := json.Marshal(s) // its numbers are finite
	if len(text) <= detailedStatusBytes {
		return text
	}
	for i, t := range s.Report.Tasks {
		s.Report.Tasks[i] = app.Task{Task: t.Task, State: t.State, Epoch: t.Epoch, Restarts: t.Restarts, Late: t.Late, Skipped: t.Skipped}
	}
	text, _ = json.Marshal(s)
	return text
}

func inTransition(r app.Report) bool {
	return slices.ContainsFunc(r.Tasks, func(t app.Task) bool { return t.State == app.TaskStarting || t.State == app.TaskMoving })
}
