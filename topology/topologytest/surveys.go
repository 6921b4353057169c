package topologytest

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/watermark"
)

// IdleInputsAfter sets how long, on the driver's clock, a fully read partition holds watermarks back, as it does on a cluster. By
// default, such a partition is idle at once, so stream time follows each record that the test sends.
func IdleInputsAfter(d time.Duration) Option { return option(func(o *options) { o.idleInputs = d }) }

// surveys serves the tasks' surveys when there is no other work, and only if the result can have changed.
type surveys struct {
	tracker  *watermark.Tracker
	nextIdle time.Time
}

// surveyRequest is the newest request of a task.
type surveyRequest struct {
	task.Survey
	done func(task.Surveyed) // nil: it has been served
	seen int                 // the log's change count at the last response
}

// Survey implements task.Ports.
func (p ports) Survey(_ task.ID, s task.Survey, done func(task.Surveyed)) {
	p.r.survey.Survey, p.r.survey.done = s, done
}

// survey serves the requests that are due, and reports whether there were any.
func (d *Driver) survey() bool {
	if at := d.surveys.nextIdle; !at.IsZero() && !d.now.Before(at) {
		d.surveys.nextIdle = time.Time{}
		d.log.changes++
	}
	var result *watermark.Survey
	for _, r := range d.tasks {
		if s := &r.survey; s.done != nil && !r.over && (s.Wait == 0 || s.seen != d.log.changes) {
			if result == nil {
				result = d.surveyRound()
			}
			s.done(task.Surveyed{Seq: s.Seq, Survey: result})
			s.done, s.seen = nil, d.log.changes
		}
	}
	return result != nil
}

func (d *Driver) surveyRound() *watermark.Survey {
	r := d.surveys.tracker.Plan(watermark.Catalog{Partitions: d.log.partitions})
	for _, g := range r.Groups {
		for i := range g.Partitions {
			at := &g.Partitions[i]
			is := d.log.position(at.Topic, at.Number)
			if g.App != d.topo.App() { // the test plays that application, which has no work left
				is.Committed, is.Note = is.End, ""
			}
			task.ReadProgress(at, is.Committed, is.Note, d.run)
		}
	}
	for i := range r.Ends {
		end := &r.Ends[i]
		part := d.log.topic(end.Topic)[end.Number]
		end.Start, end.End, end.Known = part.start, part.end, true
	}
	result := d.surveys.tracker.Observe(d.now, r)
	d.surveys.nextIdle = result.NextIdle
	return result
}

// feedsOthers reports whether a task writes a topic that the topology reads.
func (d *Driver) feedsOthers(r *running) bool {
	g := d.topo.Graph()
	return slices.ContainsFunc(g.Subs[r.id.Sub].SinkTopics(), func(topic string) bool {
		return slices.Contains(d.read, topic)
	})
}
