package host

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// Timeouts and backoff of a task's requests.
const (
	taskFetchWait   = 500 * time.Millisecond // how long a fetch waits for data
	taskRequestTime = 10 * time.Second       // for everything else, each try
	taskSendTime    = 2 * time.Minute        // for all tries of one batch together
	minSendBackoff  = 20 * time.Millisecond
	maxSendBackoff  = time.Second
)

// taskPorts carries out the requests of one task attempt through the host's Port.
type taskPorts struct {
	h    *Host
	port Port
	who  caller.Who
	ctx  context.Context
	out  *output

	generation int32       // of its commits
	begun      atomic.Bool // it has read stable offsets; from then on only its own transactions change them

	epochs atomic.Pointer[map[Partition]*inputEpoch] // see truncation.go
	turns  map[string]*atomic.Pointer[turn]          // by input; only Fetch uses the map. See key_order.go
}

var _ task.Ports = (*taskPorts)(nil)

// Ports returns the ports of one task attempt. When ctx ends, batches that are still being sent are given up.
func (h *Host) Ports(ctx context.Context, p Placed) task.Ports {
	if f, ok := h.c.Port.(Forgetter); ok && p.Producer.ID != 0 {
		context.AfterFunc(ctx, func() { f.Forget(p.Producer) })
	}
	return &taskPorts{h: h, port: h.c.Port, who: caller.Local(p.App), ctx: ctx, out: newOutput(p.Producer), generation: int32(p.Epoch)}
}

func (p *taskPorts) deadline() time.Time { return p.h.c.Now().Add(taskRequestTime) }

// Trim implements task.Ports. If a trim fails, the next one deletes its records too.
func (p *taskPorts) Trim(id task.ID, t task.Trim) {
	done := func(err error) {
		if err != nil && p.ctx.Err() == nil {
			p.h.c.Logger.Warn("repartition topic not trimmed", "topic", t.Topic, "partition", t.Partition,
				"offset", t.Before, "err", err)
		}
	}
	p.mayTrim(id, t, func(err error) {
		if err != nil {
			done(err)
			return
		}
		p.port.Trim(p.who, Partition{t.Topic, t.Partition}, t.Before, p.deadline(), done)
	})
}

// Locate implements task.Ports: the committed offsets, then the ends of the logs.
func (p *taskPorts) Locate(id task.ID, l task.Locate, done func(task.Located)) {
	var parts []Partition
	for _, t := range l.Topics {
		count := p.h.partitions(t)
		if count == 0 && !p.begun.Load() { // without the error, the attempt would never read the topic when it has been created again
			done(task.Located{Err: fault.New(fault.UnknownTopicOrPartition, "input topic %q does not exist", t).
				WithHint("create it; the task goes on when it is there")})
			return
		}
		if int(l.Partition) < count {
			parts = append(parts, Partition{t, l.Partition})
		}
	}
	if len(parts) == 0 {
		done(task.Located{})
		return
	}
	p.port.Committed(p.who, id.App, parts, p.deadline(), func(c Committed) {
		if !p.begun.Load() && slices.ContainsFunc(c.Positions, func(at Position) bool { return at.Unstable }) {
			c.Err = fault.New(fault.UnstableOffsetCommit, "a transaction of an earlier topology is about to move an offset of task %s", id).
				WithHint("wait for its end, or abort it: millstream txn ls")
		}
		if c.Err != nil {
			done(task.Located{Err: c.Err})
			return
		}
		p.noteEpochs(c.Positions)
		p.claim(id, c.Positions, func(err error) {
			if err != nil {
				done(task.Located{Err: err})
				return
			}
			p.locateAt(parts, c.Positions, done)
		})
	})
}

// locateAt adds what the logs and the metadata say to committed offsets.
func (p *taskPorts) locateAt(parts []Partition, committed []Position, done func(task.Located)) {
	identify(p.port, p.who, committed, p.deadline(), func(ids []identity) {
		if i := slices.IndexFunc(ids, func(is identity) bool { return is.err != nil }); i >= 0 {
			done(task.Located{Err: ids[i].err})
			return
		}
		p.port.Bounds(p.who, parts, p.deadline(), func(b []Bounds) {
			a := located(committed, b)
			for i := range a.Positions {
				at, is := &a.Positions[i], ids[i]
				at.Partitions, at.TopicID, at.ClusterID, at.Recreated = p.h.partitions(at.Topic), is.topicID, is.clusterID, is.recreated
				at.Note = dueForLabel(at.Note, labelOf(p.ctx))
				if in, _ := p.inputAt(parts[i]); in != nil && is.recreated && !p.begun.Load() {
					in.forget()
				}
			}
			p.begun.CompareAndSwap(false, a.Err == nil)
			done(a)
		})
	})
}

func located(committed []Position, b []Bounds) task.Located {
	at := make([]task.Position, len(committed))
	for i, c := range committed {
		if b[i].Err != nil {
			return task.Located{Err: b[i].Err}
		}
		at[i] = task.Position{
			Topic: c.Topic, Committed: max(c.Offset, task.NotCommitted), Note: c.Note, Start: b[i].Start, End: b[i].End,
			Pending: b[i].End - b[i].Stable, GrownAt: b[i].Growth.At, GrownFrom: b[i].Growth.From,
		}
	}
	return task.Located{Positions: at}
}

// Describe implements task.Ports.
func (p *taskPorts) Describe(_ task.ID, d task.Describe, done func(task.Described)) {
	if t, ok := p.port.Topic(p.who, d.Topic); ok {
		done(task.Described{Topic: d.Topic, Partitions: t.Partitions})
		return
	}
	if !d.Create && p.h.c.OnlyKnownTopics {
		done(task.Described{Topic: d.Topic, Err: fault.New(fault.UnknownTopicOrPartition,
			"output topic %q does not exist", d.Topic).WithHint("create it; the task goes on when it is there")})
		return
	}
	p.port.CreateTopics(p.who, []NewTopic{{Name: d.Topic, Partitions: -1}}, p.deadline(), func(errs []error) {
		if t, ok := p.port.Topic(p.who, d.Topic); ok { // created by this request, or by a concurrent one
			done(task.Described{Topic: d.Topic, Partitions: t.Partitions})
			return
		}
		done(task.Described{Topic: d.Topic, Err: errs[0]})
	})
}

// Fetch implements task.Ports.
func (p *taskPorts) Fetch(id task.ID, f task.Fetch, done func(task.Fetched)) {
	if f.InKeyOrder {
		p.fetchInTurn(id, f, done)
	} else {
		p.fetch(f, done)
	}
}

func (p *taskPorts) fetch(f task.Fetch, done func(task.Fetched)) {
	id := p.inputID(f.Topic)
	p.port.Fetch(p.who, Fetch{
		Partition: Partition{f.Topic, f.Partition}, From: f.From, MaxBytes: f.MaxBytes, Committed: true, Changelog: f.Changelog,
	}, p.h.c.Now().Add(taskFetchWait), func(a Fetched) {
		got := task.Fetched{Topic: f.Topic, Batches: a.Batches, End: a.HighWatermark, Stable: a.LastStable, Release: a.Release, Err: a.Err}
		if f.Changelog {
			got.End = a.LastStable
		} else if writers := p.h.c.Writers; writers != nil && len(a.Batches) > 0 {
			got.Derived = len(writers(f.Topic)) > 0
		}
		if !f.Changelog {
			p.checkRecreation(f, id, got, done)
			return
		}
		if a.Err != nil || gapless(f.From, a) {
			done(got)
			return
		}
		p.port.Fence(p.who, Fence{Partition: Partition{f.Topic, f.Partition}, OnlyLook: true}, p.deadline(), func(is Fenced) {
			got.Tombstones, got.Err = is.Tombstones, is.Err
			done(got)
		})
	})
}

// gapless reports whether the fetched batches have a record for every offset starting at from, so that compaction has removed
// none.
func gapless(from record.Offset, a Fetched) bool {
	for _, chunk := range a.Batches {
		for len(chunk) > 0 {
			b, rest, err := record.Next(chunk)
			if err != nil || b.BaseOffset() > from || record.Offset(b.Count()) != b.LastOffset()+1-b.BaseOffset() {
				return false
			}
			chunk, from = rest, b.LastOffset()+1
		}
	}
	return true
}

// Commit implements task.Ports.
func (p *taskPorts) Commit(id task.ID, c task.Commit, done func(task.Committed)) {
	commit := p.commitOf(id, c)
	respond := func(err error) {
		p.countFenced(id, "commit", err)
		done(task.Committed{Err: err})
	}
	if by := p.out.transactor.Load(); by != nil {
		p.afterEarlyOffsets(func() { p.commitWithin(*by, commit, respond) })
		return
	}
	p.port.Commit(p.who, commit, p.deadline(), respond)
}

func (p *taskPorts) commitOf(id task.ID, c task.Commit) Commit {
	commit, label := Commit{Group: id.App, Generation: int32(c.Epoch)}, labelOf(p.ctx)
	for _, o := range c.Offsets {
		_, known := p.inputAt(Partition{o.Topic, o.Partition})
		commit.Positions = append(commit.Positions, Position{
			Partition: Partition{o.Topic, o.Partition}, Offset: o.Next, LeaderEpoch: known.epochOf(o.Next), Note: labeled(o.Note, label),
		})
	}
	return commit
}
