package streams

import (
	"cmp"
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

// SweepInterval is how often the sweeper looks for rows of deleted topics.
const SweepInterval = time.Minute

// rowStore loads and saves the rows of one incarnation of a stream, on whichever node leads their partition.
type rowStore struct {
	c           *Config
	p           broker.LocalReplica
	term        record.Epoch
	incarnation atomic.Pointer[queuestate.Life] // once the rows are read
}

// load creates the queue state topic if it is missing. Only that distinguishes a stream without rows from a node with stale
// metadata.
func (r *rowStore) load(deadline time.Time, done func([]state.StateRow, error)) {
	r.c.Broker.MakeQueuesTopic(deadline, func(err error) {
		if err != nil {
			done(nil, fmt.Errorf("make topic %s: %w", config.QueuesTopic, err))
			return
		}
		v := r.p.View()
		open := broker.OpenRows{Stream: r.p.Partition(), Term: r.term, Alone: v != nil && v.Leader && v.Epoch == r.term && len(v.Voters) == 1}
		r.c.Cluster.OpenRows(broker.RowsAt(r.p.Partition(), deadline), open, func(incarnation queuestate.Life, err error) {
			if err != nil {
				done(nil, err)
				return
			}
			r.page(incarnation, nil, deadline, done)
		})
	})
}

// page reads the rows that follow those already read.
func (r *rowStore) page(incarnation queuestate.Life, rows []state.StateRow, deadline time.Time, done func([]state.StateRow, error)) {
	q := queuestate.Load{Stream: r.p.Partition()}
	if len(rows) > 0 {
		q.After = rows[len(rows)-1].Key
	}
	r.c.Cluster.LoadRows(broker.RowsAt(r.p.Partition(), deadline), q, func(l queuestate.Loaded, err error) {
		switch {
		case err != nil:
			done(nil, err)
		case l.Life != incarnation: // the next attempt learns whether a later term has begun
			done(nil, fault.New(fault.LeaderNotAvailable, "another incarnation of stream %s began while its rows were read", r.p.Name()))
		case l.More:
			r.page(incarnation, append(rows, l.Rows...), deadline, done)
		default:
			r.incarnation.Store(&incarnation)
			done(append(rows, l.Rows...), nil)
		}
	})
}

func (r *rowStore) save(s stream.Save, deadline time.Time, done func(error)) {
	incarnation := r.incarnation.Load()
	must(incarnation != nil, "stream %s saves before it has loaded", r.p.Name())
	save := broker.SaveRows{Stream: r.p.Partition(), Life: *incarnation, Number: s.Sequence, Rows: s.Rows}
	r.c.Cluster.SaveRows(broker.RowsAt(r.p.Partition(), deadline), save, func(_ stream.Done, err error) { done(err) })
}

// hasQueues reports whether a stream has durable queues, without waking it.
func (h *Host) hasQueues(p broker.LocalReplica, deadline time.Time, done func(bool, error)) {
	if broker.QueuesTopic(h.c.Table()) == nil {
		done(false, nil)
		return
	}
	tp := p.Partition()
	h.c.Cluster.HasQueues(broker.RowsAt(tp, deadline), queuestate.HasQueues{Stream: tp}, func(has queuestate.Has, err error) {
		done(has.Queues, err)
	})
}

// sweeperPorts returns the dependencies of this node's sweeper. A sweep drops the rows itself, so it returns no names.
func (h *Host) sweeperPorts() wake.SweeperPorts {
	before := map[queuestate.Stream]bool{}
	return wake.SweeperPorts{
		Every: SweepInterval,
		Aged: func(now time.Time, done func([]string)) {
			deadline := now.Add(SweepInterval)
			h.orphans(deadline, func(found []orphan) {
				again := make(map[queuestate.Stream]bool, len(found))
				var sure []orphan
				for _, o := range found {
					again[o.stream] = true
					if before[o.stream] { // confirmed by two sweeps: a deposed controller finds that out within seconds
						sure = append(sure, o)
					}
				}
				before = again
				h.drop(sure, deadline, func() { done(nil) })
			})
		},
	}
}

// orphan is a stream whose topic this node does not know, with the replica that stores its rows.
type orphan struct {
	stream queuestate.Stream
	leader actors.Ref
}

// orphans queries all queue state partitions that this node leads. An unknown topic may have just been created through another
// node, so the metadata must catch up before a stream counts as an orphan.
func (h *Host) orphans(deadline time.Time, done func([]orphan)) {
	var leaders []actors.Ref
	for p := range h.c.Replicas().All() {
		if p.Topic() != nil && p.Topic().Name == config.QueuesTopic {
			if _, err := p.Term(); err == nil {
				leaders = append(leaders, *p.Ref())
			}
		}
	}
	h.streamsAt(leaders, nil, deadline, func(unknown []orphan) {
		if len(unknown) == 0 {
			done(nil)
			return
		}
		h.c.CatchUp(deadline, func(caughtUp bool) {
			var gone []orphan
			for _, o := range unknown {
				if caughtUp && h.c.Table().ByID[o.stream.Topic] == nil {
					gone = append(gone, o)
				}
			}
			done(gone)
		})
	})
}

// streamsAt queries one leader after the other. One that fails is queried again at the next sweep.
func (h *Host) streamsAt(leaders []actors.Ref, unknown []orphan, deadline time.Time, done func([]orphan)) {
	if len(leaders) == 0 {
		done(unknown)
		return
	}
	broker.QueryMachine(leaders[0], queuestate.Streams{}, deadline, func(streams []queuestate.Stream, _ error) {
		table := h.c.Table()
		for _, s := range streams {
			if table.ByID[s.Topic] == nil {
				unknown = append(unknown, orphan{s, leaders[0]})
			}
		}
		h.streamsAt(leaders[1:], unknown, deadline, done)
	})
}

// drop removes the rows of one stream after the other, step by step. After an error the next sweep continues.
func (h *Host) drop(all []orphan, deadline time.Time, done func()) {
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
	broker.QueryMachine(o.leader, queuestate.Drop{Stream: o.stream, NowMs: h.c.wall().UnixMilli()}, deadline,
		func(step queuestate.Dropping, err error) {
			if step.Frame == nil {
				next(all[1:], err)
				return
			}
			m := partition.Append{Acks: -1, Epoch: record.NoEpoch, Frame: step.Frame, Deadline: deadline}
			broker.Ask(o.leader, deadline, m, func(a partition.Reply, err error) { next(all, cmp.Or(err, a.Err)) })
		})
}
