package host

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors/survey"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/watermark"
)

// endsTime is how long a survey waits for end offsets before it continues without the missing partitions.
const endsTime = 2 * time.Second

// beginSurveys starts the actor that makes an application's surveys, and returns a function that stops it.
func (h *Host) beginSurveys(v *view) (stop func(), err error) {
	// The number distinguishes it from the actor of an earlier Run.
	if v.surveys, err = h.c.System.Activate(survey.KindName, fmt.Sprint(v.graph.App, "/", h.activations.Add(1)), 1); err != nil {
		return nil, err
	}
	v.surveys.Tell(survey.Begin{
		Tracker:  watermark.NewTracker(v.graph, watermark.IdleOf(v.graph)),
		Catalog:  watermark.Catalog{Partitions: h.partitions, Writers: h.c.Writers},
		Progress: func(g *watermark.Group, done func(error)) { h.readProgress(v, g, done) },
		Ends:     func(ends []watermark.End, done func(error)) { h.readEnds(v, ends, done) },
	})
	return func() { v.surveys.Tell(survey.Halt{}) }, nil
}

// Survey implements task.Ports.
func (p *taskPorts) Survey(id task.ID, s task.Survey, done func(task.Surveyed)) {
	if v := p.h.find(id.App); v != nil {
		v.surveys.Tell(survey.Request{Survey: s, Done: done})
		return
	}
	done(task.Surveyed{Seq: s.Seq, Err: fault.New(fault.Closing, "application %s has stopped", id.App)})
}

func (h *Host) readProgress(v *view, g *watermark.Group, done func(error)) {
	parts := make([]Partition, len(g.Partitions))
	for i, at := range g.Partitions {
		parts[i] = Partition(at.Partition)
	}
	h.c.Port.Committed(v.who, g.App, parts, h.c.Now().Add(taskRequestTime), func(c Committed) {
		for i, at := range c.Positions {
			task.ReadProgress(&g.Partitions[i], at.Offset, at.Note, v.run.Load())
		}
		done(c.Err)
	})
}

func (h *Host) readEnds(v *view, ends []watermark.End, done func(error)) {
	parts := make([]Partition, len(ends))
	for i, end := range ends {
		parts[i] = Partition(end.Partition)
	}
	h.c.Port.Bounds(v.who, parts, h.c.Now().Add(endsTime), func(bounds []Bounds) {
		var denied error
		for i, b := range bounds {
			ends[i].Start, ends[i].End, ends[i].Known = b.Start, b.End, b.Err == nil
			if fault.CodeOf(b.Err).Denied() {
				denied = b.Err
			}
		}
		done(denied)
	})
}
