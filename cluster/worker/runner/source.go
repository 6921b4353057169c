package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// source is the goroutine that calls the plugin.
type source struct {
	*taskEnv
	times
	plugin  connect.Source
	encoder *encoder
	handoff *handoffBuffer
	reached connect.Position // the last record's source offset, not yet in the batchSet

	checkpointAt time.Time
	mirrorMeter  mirrorMeter
	stepWarnings stepWarnings

	rewoundAt   int64                                // see sourceHistory
	gapWarnings *atomic.Pointer[[]string]            // the writer's
	topicIDs    *atomic.Pointer[map[string]string]   // the writer's
	incidents   *atomic.Pointer[map[uint32]incident] // the writer's
	reported    map[uint32]time.Time                 // when keepIncident last stored each subject
}

func runSource(s *taskEnv, t times) error {
	if s.Producer.ID <= 0 {
		return connect.Fatal(errors.New("the task of a source has no producer"))
	}
	w, from, written, err := beginWriter(t.attemptCtx, s)
	if err != nil {
		return err
	}
	r := &source{taskEnv: s, times: t, plugin: s.Plugin.Source(s.Task), encoder: newEncoder(s, s.Transform)}
	r.rewoundAt, r.gapWarnings, r.topicIDs = w.rewoundAt, &w.gapWarnings, &w.topicIDs
	r.incidents, r.reported, r.stepWarnings = &w.dropped.incidents, map[uint32]time.Time{}, stepWarnings{}
	if plugin, ok := r.plugin.(history.Reporter); ok {
		plugin.ReportTo(r.keepIncident)
	}
	if err := r.awaitRewind(); err != nil {
		return err
	}
	if plugin, ok := r.plugin.(history.TailReader); ok {
		plugin.SetTail(w.readTail)
	}
	r.encoder.capture, _ = s.attach(r.plugin)
	end, err := t.open(s, func(ctx context.Context) error { return r.plugin.Open(ctx, from) })
	defer end()
	defer s.closePlugin(r.plugin.Close)
	s.Progress.change(func(st *Status) { st.OpenFailed = err != nil && t.attemptCtx.Err() == nil })
	if err != nil {
		return err
	}
	_, r.encoder.follow = r.plugin.(connect.Follower)
	if _, r.encoder.mirrors = r.plugin.(capturestate.Mirror); r.encoder.mirrors {
		w.beginTopicIDs(r.plugin, len(from.Positions) > 0)
	}
	r.encoder.written, r.handoff = written, newHandoffBuffer(r.encoder.batchSet)
	w.handoff, w.memory = r.handoff, s.Memory.Account(s.name)
	defer w.memory.Release()
	w.resize(r.encoder.batchSet)

	var writing sync.WaitGroup
	writing.Go(func() { r.handoff.fail(s.guarded(func() error { return w.run(t.last) })) })
	err = s.guarded(r.read)
	// What was read before an error is written too, so that a bad record is the first that the next attempt meets.
	r.handoff.close()
	writing.Wait()
	finished := errors.Is(err, errFinished)
	if err != nil && !finished {
		return err
	}
	if err = r.acknowledge(t.last); err == nil {
		s.measure(r.plugin, -1, r.warnings()...)
		s.Progress.change(func(st *Status) { st.Finished = finished })
	}
	return err
}

var errFinished = errors.New("the source has no more")

// beginWriter fences the earlier attempts and recovers their offsets.
func beginWriter(ctx context.Context, s *taskEnv) (*writer, connect.Resume, *origin.Written, error) {
	positions, err := s.positionsTopic(ctx)
	if err != nil {
		return nil, connect.Resume{}, nil, err
	}
	t := newTakeover(s, positions, &s.Producer)
	recovery, err := t.recover(ctx)
	if err != nil {
		return nil, connect.Resume{}, nil, err
	}
	self := origin.Attempt{Producer: s.Producer.ID, Epoch: s.Producer.Epoch}
	written, ledger, rows := recovery.Finish(self)
	w := &writer{sender: sender{taskEnv: s, as: self, next: map[partitionKey]record.Sequence{}}, positions: positions, ledger: ledger}
	guarantee := s.Plugin.Guarantee
	if s.Plugin.GuaranteeOf != nil {
		guarantee = s.Plugin.GuaranteeOf(s.Task.Config)
	}
	w.exact, w.replays, w.sourceHistory = guarantee == connect.ExactlyOnce, guarantee != connect.AtMostOnce, t.sourceHistory
	w.adoptOutputs(t)
	rows = append(w.adoptDrops(t.degraded), rows...)
	if err := w.beginHistory(ctx); err != nil {
		return nil, connect.Resume{}, nil, err
	}
	return w, connect.Resume{Positions: t.book.Positions, Written: written.Positions()}, written, w.sendRows(ctx, positions, rows)
}

func (r *source) read() error {
	var measured time.Time
	for r.attemptCtx.Err() == nil {
		if now := time.Now(); now.Sub(measured) >= tickInterval {
			measured = now
			lag, ofMirror := r.measureMirror()
			r.measure(r.plugin, lag, slices.Concat(r.transformWarnings(), r.warnings(), r.deletionWarnings(), ofMirror)...)
		}
		if err := r.acknowledge(r.calls); err != nil {
			return err
		}
		records, err := r.plugin.Read(r.calls)
		switch {
		case err == io.EOF: // a wrapped EOF is a closed connection instead
			return errFinished
		case err != nil:
			return err
		case len(records) > 0:
			if err := r.fill(records); err != nil {
				return err
			}
		}
		r.handOverCheckpoint()
	}
	return nil
}

// acknowledge tells the plugin what the writer has made durable, and returns the writer's error.
func (r *source) acknowledge(ctx context.Context) error {
	stored, acked, err := r.handoff.takeAcks()
	if err != nil {
		return err
	}
	for _, s := range stored {
		r.plugin.(connect.Follower).Stored(s.position, s.place)
	}
	if len(acked) > 0 {
		if err := r.plugin.Acked(ctx, acked); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
	}
	return nil
}

// fill puts records into the open batchSet.
func (r *source) fill(records []connect.Record) error {
	e := r.encoder
	e.batchSet = r.handoff.enter()
	defer r.handoff.leave()
	defer r.transformWarnings() // so that they are stored with their records
	defer r.publish(&e.counts)
	defer r.note() // also after an error or a panic: a batchSet has the source offsets of all its records
	if e.stale() {
		if err := r.cut(); err != nil {
			return err
		}
		e.forget()
	}
	e.begin()
	for i := range records {
		in := &records[i]
		at := &in.Position
		other := at.Where != r.reached.Where || at.Gone || r.reached.Gone
		if other {
			r.note()
		}
		if e.batchSet.full() || other && e.batchSet.moves.Ended(at.Where) {
			if err := r.cut(); err != nil {
				return err
			}
		}
		if !onlyMoves(in) {
			dead := e.batchSet.counts.dead
			if err := e.put(r.calls, in); err != nil {
				return err
			} else if e.capture != nil {
				e.noteOmissions(in, e.batchSet.counts.dead > dead)
			}
		}
		r.reached = *at
	}
	return nil
}

// note advances the source offset in the batchSet. Doing so for each record would cost more than encoding it.
func (r *source) note() {
	if r.reached.Where != "" {
		r.encoder.batchSet.moves.Add(r.reached)
		if !r.encoder.written.Empty() {
			r.encoder.written.Pass(&r.reached)
		}
	}
	r.reached = connect.Position{}
}

// cut waits until the writer has taken the batchSet.
func (r *source) cut() (err error) {
	r.note()
	r.transformWarnings()
	r.encoder.batchSet, err = r.handoff.awaitEmpty()
	r.encoder.begin()
	return err
}
