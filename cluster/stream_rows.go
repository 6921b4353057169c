package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// sweepRowsEvery is how often rows of deleted topics are looked for.
const sweepRowsEvery = time.Minute

// streamRows is how one life of a stream reaches its rows, on whichever member leads their partition.
type streamRows struct {
	m    *Member
	p    *placed
	term record.Epoch
	life atomic.Pointer[queuestate.Life] // once the rows are read
}

// load makes the topic of queues where it is missing. Only that tells a stream without rows from a member that lags.
func (r *streamRows) load(deadline time.Time, done func([]state.StateRow, error)) {
	r.m.broker.MakeQueuesTopic(deadline, func(err error) {
		if err != nil {
			done(nil, fmt.Errorf("make topic %s: %w", config.QueuesTopic, err))
			return
		}
		v := r.p.view.Load()
		open := broker.OpenRows{Stream: r.p.tp, Term: r.term, Alone: v != nil && v.Leader && v.Epoch == r.term && len(v.Voters) == 1}
		r.m.cluster.OpenRows(broker.RowsAt(r.p.tp, deadline), open, func(life queuestate.Life, err error) {
			if err != nil {
				done(nil, err)
				return
			}
			r.page(life, nil, deadline, done)
		})
	})
}

// page reads on behind the rows that are there.
func (r *streamRows) page(life queuestate.Life, rows []state.StateRow, deadline time.Time, done func([]state.StateRow, error)) {
	q := queuestate.Load{Stream: r.p.tp}
	if len(rows) > 0 {
		q.After = rows[len(rows)-1].Key
	}
	r.m.cluster.LoadRows(broker.RowsAt(r.p.tp, deadline), q, func(l queuestate.Loaded, err error) {
		switch {
		case err != nil:
			done(nil, err)
		case l.Life != life: // the next try learns whether a later term has begun
			done(nil, fault.New(fault.LeaderNotAvailable, "another life of stream %s began while its rows were read", r.p.name()))
		case l.More:
			r.page(life, append(rows, l.Rows...), deadline, done)
		default:
			r.life.Store(&life)
			done(append(rows, l.Rows...), nil)
		}
	})
}

func (r *streamRows) save(s stream.Save, deadline time.Time, done func(error)) {
	life := r.life.Load()
	must(life != nil, "stream %s saves before it has loaded", r.p.name())
	save := broker.SaveRows{Stream: r.p.tp, Life: *life, Number: s.Sequence, Rows: s.Rows}
	r.m.cluster.SaveRows(broker.RowsAt(r.p.tp, deadline), save, func(_ stream.Done, err error) { done(err) })
}

// hasQueues asks whether a stream has durable queues, without waking it.
func (h *streamHost) hasQueues(p *placed, deadline time.Time, done func(bool, error)) {
	if broker.QueuesTopic(h.m.table.Load()) == nil {
		done(false, nil)
		return
	}
	h.m.cluster.HasQueues(broker.RowsAt(p.tp, deadline), queuestate.HasQueues{Stream: p.tp}, func(has queuestate.Has, err error) {
		done(has.Queues, err)
	})
}

// sweeperPorts is what the sweeper of this member works with. A sweep drops by itself, and names nobody.
func (h *streamHost) sweeperPorts() wake.SweeperPorts {
	before := map[queuestate.Stream]bool{}
	return wake.SweeperPorts{
		Every: sweepRowsEvery,
		Aged: func(now time.Time, done func([]string)) {
			deadline := now.Add(sweepRowsEvery)
			h.orphans(deadline, func(found []orphan) {
				again := make(map[queuestate.Stream]bool, len(found))
				var sure []orphan
				for _, o := range found {
					if again[o.stream] = true; before[o.stream] { // a controller that is deposed knows it within seconds
						sure = append(sure, o)
					}
				}
				before = again
				h.drop(sure, deadline, func() { done(nil) })
			})
		},
	}
}

// orphan is a stream whose topic this member does not know, with the replica that keeps its rows.
type orphan struct {
	stream queuestate.Stream
	keeper actors.Ref
}

// orphans asks all partitions that are led here. What this member does not know may have been made elsewhere, so it has to know
// all that was decided before.
func (h *streamHost) orphans(deadline time.Time, done func([]orphan)) {
	var keepers []actors.Ref
	for _, p := range h.m.directory.here.Load().byID {
		if p.topic != nil && p.topic.Name == config.QueuesTopic {
			if _, err := p.term(); err == nil {
				keepers = append(keepers, *p.ref.Load())
			}
		}
	}
	h.streamsAt(keepers, nil, deadline, func(unknown []orphan) {
		if len(unknown) == 0 {
			done(nil)
			return
		}
		h.m.catchUp(deadline, func(caughtUp bool) {
			var gone []orphan
			for _, o := range unknown {
				if caughtUp && h.m.table.Load().ByID[o.stream.Topic] == nil {
					gone = append(gone, o)
				}
			}
			done(gone)
		})
	})
}

// streamsAt asks one keeper after the other. One that can't answer is asked again at the next sweep.
func (h *streamHost) streamsAt(keepers []actors.Ref, unknown []orphan, deadline time.Time, done func([]orphan)) {
	if len(keepers) == 0 {
		done(unknown)
		return
	}
	askMachine(keepers[0], queuestate.Streams{}, deadline, func(streams []queuestate.Stream, _ error) {
		table := h.m.table.Load()
		for _, s := range streams {
			if table.ByID[s.Topic] == nil {
				unknown = append(unknown, orphan{s, keepers[0]})
			}
		}
		h.streamsAt(keepers[1:], unknown, deadline, done)
	})
}

// drop removes the rows of one stream after the other, step by step. After an error the next sweep goes on.
func (h *streamHost) drop(all []orphan, deadline time.Time, done func()) {
	if len(all) == 0 {
		done()
		return
	}
	next := func(rest []orphan, err error) {
		if err != nil {
			rest = nil
		}
		h.drop(rest, deadline, done)
	}
	o := all[0]
	askMachine(o.keeper, queuestate.Drop{Stream: o.stream, NowMs: h.m.config.Now().UnixMilli()}, deadline,
		func(step queuestate.Dropping, err error) {
			if step.Frame == nil {
				next(all[1:], err)
				return
			}
			m := partition.Append{Acks: -1, Epoch: record.NoEpoch, Frame: step.Frame, Deadline: deadline}
			broker.Ask(o.keeper, deadline, m, func(a partition.Reply, err error) { next(all, firstError(err, a.Err)) })
		})
}
