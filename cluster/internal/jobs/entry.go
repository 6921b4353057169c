package jobs

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/partition/placement"
)

// definitionKind is the kind of the definitions in the metadata that are entries of jobs.
const definitionKind = "job"

const (
	entryVersion  = 1
	maxEntryBytes = 3 << 10
	// keptFailed is how long a failed job stays listed: as long as its offsets, by default.
	keptFailed = 7 * 24 * time.Hour
)

// entry is what the metadata stores of a job, as JSON. Keys may be added within a version.
type entry struct {
	Version    int      `json:"version"`
	Inputs     []string `json:"inputs,omitempty"`
	Outputs    []string `json:"outputs,omitempty"`
	DeadLetter string   `json:"dead_letter,omitempty"`
	Failure    failure  `json:"failure,omitzero"`
}

// failure is why no instance of a job runs any more.
type failure struct {
	AtMs   int64      `json:"at_ms"`
	Error  string     `json:"error"`
	Task   string     `json:"task,omitempty"`
	Record app.Offset `json:"record,omitzero"`
}

func (e entry) failed() bool { return e.Failure.Error != "" }

// storedEntry returns the entry of a job. One that this build cannot read says only that the job exists.
func storedEntry(t *placement.Table, name string) (e entry, found bool) {
	d, found := t.Definition(definitionKind, name)
	if !found || json.Unmarshal(d.Body, &e) != nil || e.Version != entryVersion {
		e = entry{Version: entryVersion}
	}
	return e, found
}

// encode leaves out topics, and then the end of the error, until the entry fits.
func (e entry) encode() []byte {
	for {
		text, _ := json.Marshal(e) // it has only strings and integers
		switch {
		case len(text) <= maxEntryBytes:
			return text
		case len(e.Inputs)+len(e.Outputs) > 0:
			e.Inputs, e.Outputs = e.Inputs[:len(e.Inputs)/2], e.Outputs[:len(e.Outputs)/2]
		case len(e.Failure.Error) > maxNameBytes:
			e.Failure.Error = shorten(e.Failure.Error, len(e.Failure.Error)/2)
		default:
			e.Failure.Task, e.Failure.Record = "", app.Offset{}
		}
	}
}

// report is the report of a job of which only the entry is known.
func (e entry) report(name string) app.Report {
	r := app.Report{
		Name: name, Tasks: []app.Task{}, Operators: []app.Operator{}, Inputs: trafficOf(e.Inputs), Outputs: trafficOf(e.Outputs),
		Job: &app.Job{State: app.Unknown, Error: "no instance is in contact with the job's coordinator"},
	}
	f := e.Failure
	if e.failed() {
		r.Job = &app.Job{State: app.Failed, Error: f.Error, FailedMs: f.AtMs}
	}
	if f.Task != "" {
		r.Tasks = append(r.Tasks, app.Task{
			Task: f.Task, State: app.TaskFailed, Error: f.Error, Topic: f.Record.Topic, Partition: f.Record.Partition, Offset: f.Record.Offset,
		})
	}
	return r
}

func trafficOf(topics []string) []app.Traffic {
	all := make([]app.Traffic, len(topics))
	for i, topic := range topics {
		all[i].Topic = topic
	}
	return all
}

func topicsOf(all []app.Traffic) (topics []string) {
	for _, t := range all {
		if !t.Internal && t.Topic != app.OtherTopics {
			topics = append(topics, t.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// judge returns the entry that the job should have, given the stored one, or false if it should have none. The instance that ends last
// decides whether the job was stopped or has failed.
//
// Example: instance 1 stops cleanly at 0 s, and instance 2 was last heard at -3 s. Instance 2 ends last, at 7 s, so from then on the
// job has failed. Had instance 1 stopped at 8 s, the job would have no entry.
func (j *job) judge(now time.Time, e entry) (entry, bool) {
	switch {
	case len(j.instances) > 0:
		last := slices.MaxFunc(j.instances, func(a, b instance) int { return a.endsAt().Compare(b.endsAt()) })
		s := last.status
		e = entry{Version: entryVersion, Inputs: topicsOf(s.Report.Inputs), Outputs: topicsOf(s.Report.Outputs), DeadLetter: s.DeadLetter}
		if !last.over(now) {
			return e, true
		}
		t := cmp.Or(s.Failure, &app.Task{})
		at := app.Offset{Topic: t.Topic, Partition: t.Partition, Offset: t.Offset}
		e.Failure = failure{last.heard.UnixMilli(), last.problem(now), t.Task, at}
	case e.failed(): // an earlier coordinator, or this one before it evicted the job, has stored why
	case now.Sub(j.since) <= deadAfter: // after a failover, the instances need time to find this node
		return e, true
	default:
		e.Failure = failure{
			AtMs:  j.since.UnixMilli(),
			Error: "no instance has reported to the job's new coordinator: they have ended, or cannot reach the cluster",
		}
	}
	return e, e.failed() && now.Sub(time.UnixMilli(e.Failure.AtMs)) < keptFailed
}
