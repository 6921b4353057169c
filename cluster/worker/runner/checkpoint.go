package runner

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// attach reports whether a plugin is a capturestate.Source, and connects it to the attempt.
func (s *taskEnv) attach(plugin connect.Source) (capturestate.Source, bool) {
	c, ok := plugin.(capturestate.Source)
	if ok {
		c.Attach(s.Progress.Barrier(), s.route, s.topicUsed)
	}
	if v, verifies := plugin.(capturestate.Verifier); verifies {
		v.AttachReader(topicReader{s}, s.comparer())
	}
	return c, ok
}

// route returns the topic that the transforms give a record, or "" if they drop it.
func (s *taskEnv) route(r connect.Record) string {
	if v := (&preview{taskEnv: s}).transform(r, nil); v.Err == nil && !v.Filtered {
		return v.After.Topic
	}
	return ""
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
	c := r.checkpoint()
	if c == nil {
		return
	}
	ofAll := slices.Concat(r.transformWarnings(), r.warnings())
	for i := range c.Tables {
		c.Tables[i].Warnings = r.shown(slices.Concat(c.Tables[i].Warnings, ofAll))
	}
	r.handoff.enter().checkpoint = c
	defer r.handoff.leave()
	// Readers must learn of a snapshot before its truncation is written, so later records go into another batchSet.
	inSnapshot := func(t capturestate.SourceTable) bool { return t.Snapshot }
	if r.encoder.capture != nil && slices.ContainsFunc(c.Tables, inSnapshot) {
		_, _ = r.handoff.awaitEmpty() // acknowledge returns the writer's error
	}
}

// checkpoint returns nil if none is due. For a plugin without tables, it only shows that neither Read nor the writer hangs.
func (r *source) checkpoint() *capturestate.Checkpoint {
	if r.encoder.capture != nil {
		return r.encoder.capture.Checkpoint()
	}
	m, mirrors := r.plugin.(capturestate.Mirror)
	if age := time.Since(r.checkpointAt); age < tickInterval/2 || !mirrors && age < capturestate.MaxBehind/10 {
		return nil
	}
	if r.checkpointAt = time.Now(); mirrors {
		return m.Mirrored(r.Progress.Barrier().Requested())
	}
	return &capturestate.Checkpoint{CompleteAt: r.Task.Now()}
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
		if w.mirrors { // an entry without topics stands for no table
			l.checkpoint.Tables = append(l.checkpoint.Tables, capturestate.SourceTable{TopicIDs: w.publishTopicIDs()})
		}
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

// StoredTopics returns the topics that a source's offsets topic names: true for those that the source has certainly written. resumes
// means that it has offsets. It reads Port and Task.
func StoredTopics(ctx context.Context, l Attempt) (topics map[string]bool, resumes bool, err error) {
	s, topics := newTaskEnv(l), map[string]bool{}
	positions, ok := s.Port.Table().Topic(PositionsTopic(s.name))
	if !ok {
		return topics, false, nil
	}
	t := newTakeover(s, positions, nil)
	end, err := t.end(ctx, positions, 0)
	if err == nil {
		_, err = t.readRows(ctx, end)
	}
	if err != nil {
		return nil, false, err
	}
	for key, o := range t.outputs {
		topics[key.topic] = topics[key.topic] || len(o.Ends) > 0
	}
	return topics, len(t.book.Positions) > 0, nil
}

// noteTopics is for a source that keeps no end offsets. It stores the topics that its settings do not tell, for StoredTopics.
func (w *writer) noteTopics(l *batchSet) {
	if w.Task.Config["transforms"] != "" || w.Plugin.Writes == nil {
		for _, n := range l.byPartition {
			w.outputOf(outputKey{w.Task.Number, n.topic.Name}, w.Port.Table())
		}
	}
}
