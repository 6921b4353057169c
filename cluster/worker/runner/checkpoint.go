package runner

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// attach reports whether a plugin is a capturestate.Source, and connects it to the attempt.
func (s *taskEnv) attach(plugin connect.Source) (capturestate.Source, bool) {
	c, ok := plugin.(capturestate.Source)
	if ok {
		c.Attach(s.Progress.Barrier(), func(r connect.Record) string {
			if v := (&preview{taskEnv: s}).transform(r, nil); v.Err == nil && !v.Filtered {
				return v.After.Topic
			}
			return ""
		}, s.topicUsed)
	}
	return c, ok
}

// Barrier takes the flush requests for a capturestate.Source.
func (p *Progress) Barrier() *capturestate.Barrier {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.barrier == nil {
		p.barrier = capturestate.NewBarrier()
	}
	return p.barrier
}

// handOverCheckpoint gives the plugin's checkpoint to the writer, which publishes it when the records before it are durable.
func (r *source) handOverCheckpoint() {
	if r.encoder.capture == nil {
		return
	}
	c := r.encoder.capture.Checkpoint()
	if c == nil {
		return
	}
	ofAll := r.warnings()
	for i := range c.Tables {
		c.Tables[i].Warnings = r.shown(slices.Concat(c.Tables[i].Warnings, ofAll))
	}
	r.handoff.enter().checkpoint = c
	r.handoff.leave()
}

func (e *encoder) noteOmissions(in *connect.Record, deadLettered bool) {
	if deadLettered {
		e.capture.DeadLettered(in)
	}
	e.batchSet.omissions = append(e.batchSet.omissions, e.capture.TakeOmissions()...)
}

func (w *writer) saveOmissions(ctx context.Context, l *batchSet) error {
	if len(l.omissions) == 0 {
		return nil
	}
	var moves origin.Moves
	for _, at := range l.omissions {
		moves.Add(at)
	}
	l.omissions = nil
	w.ledger.Move(&moves)
	return w.save(ctx)
}

func (w *writer) publishCheckpoint(l *batchSet) {
	if l.checkpoint != nil {
		w.Progress.change(func(st *Status) { st.Checkpoint = l.checkpoint })
		l.checkpoint = nil
	}
}

// StoredTables returns the tables that a source's offsets describe, without contacting its database. reports is false if the plugin
// is no capturestate.Source.
func StoredTables(ctx context.Context, l Attempt) (tables []capturestate.SourceTable, reports bool, err error) {
	s := newTaskEnv(l)
	plugin, reports := s.attach(s.Plugin.Source(s.Task))
	if !reports {
		return nil, false, nil
	}
	stored, err := ReadPositions(ctx, l)
	if err != nil {
		return nil, true, err
	}
	from := connect.Resume{Positions: map[string]connect.Position{}}
	for _, p := range stored.Source {
		from.Positions[p.Where] = p
	}
	tables, err = plugin.Stored(from)
	for i := range tables {
		tables[i].Warnings = s.shown(tables[i].Warnings)
	}
	return tables, true, err
}
