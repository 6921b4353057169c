package workerapps

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// A message that lost workers have had isolateAfter times is delivered alone. At failAfter times it fails.
	isolateAfter = 2
	failAfter    = 4
	maxSuspects  = 1 << 17

	// A task offers a blocked message every recheckDelay. One that it has not offered for blockedLife was skipped, or has moved.
	recheckDelay = time.Second
	blockedLife  = 3 * time.Second

	maxReported   = 10  // failures in a status
	maxTracebacks = 100 // blocked messages that keep their traceback and value

	batchGrowth = 8
)

// round is the time in which a failed message is expected to fail again: until the next version or resume.
type round struct {
	generation uint64
	resumes    int
}

// ledger decides which messages of a batch go to a worker, from what happened to earlier ones on this node. It is pure. Forgetting
// anything in it only costs further attempts.
type ledger struct {
	round   round
	limits  map[string]int // messages in the next batch, by actor type
	losses  map[mailbox.Position]int
	blocked map[mailbox.Position]*blockedMessage
	running map[*batch.Batch]time.Time
	recent  []app.WorkerFailure // oldest first
	failed  int64
}

type blockedMessage struct {
	failure app.WorkerFailure
	offered time.Time
}

// selection is the part of a batch that goes to a worker.
type selection struct {
	picks    []pick
	messages int
	alone    bool
	blocked  []int // actors that must wait
}

// pick is the first messages of an actor.
type pick struct{ actor, messages int }

func newLedger() ledger { return ledger{running: map[*batch.Batch]time.Time{}} }

// begin forgets the verdicts of an earlier round.
func (l *ledger) begin(r round) {
	if l.limits == nil || l.round != r {
		l.round, l.limits, l.losses, l.blocked = r, map[string]int{}, map[mailbox.Position]int{}, map[mailbox.Position]*blockedMessage{}
	}
}

func positionOf(b *batch.Batch, m *batch.Message) mailbox.Position {
	return mailbox.Position{Topic: b.Topic, Partition: b.Partition, Offset: m.Offset}
}

// start selects the messages of a batch. The caller must call end.
func (l *ledger) start(now time.Time, b *batch.Batch) (s selection) {
	l.running[b] = now
	limit := max(1, l.limits[b.Type])
	suspect := func(m *batch.Message) bool { return len(l.losses) > 0 && l.losses[positionOf(b, m)] >= isolateAfter }
	s.picks = make([]pick, 0, min(limit, len(b.Actors)))
	for i, a := range b.Actors {
		switch blocked := l.blocked[positionOf(b, a.Messages[0])]; {
		case blocked != nil:
			blocked.offered, s.blocked = now, append(s.blocked, i)
		case s.alone:
		case suspect(a.Messages[0]):
			s.picks, s.messages, s.alone = []pick{{i, 1}}, 1, true
		case s.messages < limit:
			n := min(len(a.Messages), limit-s.messages)
			if first := slices.IndexFunc(a.Messages[:n], suspect); first >= 0 {
				n = first
			}
			s.picks, s.messages = append(s.picks, pick{i, n}), s.messages+n
		}
	}
	return s
}

func (l *ledger) end(now time.Time, b *batch.Batch, s selection) {
	delete(l.running, b)
	for _, i := range s.blocked {
		if blocked := l.blocked[positionOf(b, b.Actors[i].Messages[0])]; blocked != nil {
			blocked.offered = now
		}
	}
}

// succeeded clears the messages of suspicion, and sizes the next batch to take at most a third of the timeout.
func (l *ledger) succeeded(b *batch.Batch, s selection, took, timeout time.Duration) {
	fitting := int(min(time.Duration(s.messages)*(timeout/3)/max(took, 1), maxBatch))
	if fitting < s.messages {
		l.limits[b.Type] = fitting
	} else {
		l.limits[b.Type] = max(l.limits[b.Type], min(fitting, batchGrowth*s.messages))
	}
	if len(l.losses) > 0 {
		s.each(b, func(at mailbox.Position) { delete(l.losses, at) })
	}
}

// lost notes that a worker was lost with the messages, and reports whether that is now blamed on the only one.
func (l *ledger) lost(b *batch.Batch, s selection) (blamed bool) {
	if len(l.losses) > maxSuspects { // mostly of tasks that have moved away
		clear(l.losses)
	}
	delete(l.limits, b.Type)
	s.each(b, func(at mailbox.Position) {
		l.losses[at]++
		blamed = s.alone && l.losses[at] >= failAfter
	})
	return blamed
}

// isolate has a message delivered alone.
func (l *ledger) isolate(at mailbox.Position) { l.losses[at] = isolateAfter }

func (s selection) each(b *batch.Batch, visit func(mailbox.Position)) {
	for _, p := range s.picks {
		for _, m := range b.Actors[p.actor].Messages[:p.messages] {
			visit(positionOf(b, m))
		}
	}
}

func failedAt(f app.WorkerFailure) mailbox.Position {
	return mailbox.Position{Topic: f.Topic, Partition: f.Partition, Offset: f.Offset}
}

// note keeps a failure for the status, and reports whether a recent one has the same traceback.
func (l *ledger) note(f app.WorkerFailure) (repeated bool) {
	repeated = slices.ContainsFunc(l.recent, func(o app.WorkerFailure) bool { return o.Traceback == f.Traceback })
	l.failed++
	l.recent = append(slices.DeleteFunc(l.recent, func(o app.WorkerFailure) bool { return failedAt(o) == failedAt(f) }), f)
	l.recent = slices.Delete(l.recent, 0, max(0, len(l.recent)-maxReported))
	return repeated
}

// block keeps a message from the workers for the rest of the round in which it has failed.
func (l *ledger) block(now time.Time, in round, f app.WorkerFailure) {
	if in != l.round {
		return
	}
	if f.Blocking = true; len(l.blocked) >= maxTracebacks {
		f.Traceback, f.Value, f.Error = "", "", clip(f.Error, maxTextBytes)
	}
	l.blocked[failedAt(f)] = &blockedMessage{f, now}
}

// countBlocked first drops the messages that are no longer offered. A task offers none while all its batches are running.
func (l *ledger) countBlocked(now time.Time) int {
	for _, began := range l.running {
		if began.Before(now) {
			now = began
		}
	}
	maps.DeleteFunc(l.blocked, func(_ mailbox.Position, m *blockedMessage) bool { return now.Sub(m.offered) > blockedLife })
	return len(l.blocked)
}

func (l *ledger) failures() (all []app.WorkerFailure) {
	for _, m := range l.blocked {
		all = append(all, m.failure)
	}
	for _, f := range l.recent {
		if l.blocked[failedAt(f)] == nil {
			all = append(all, f)
		}
	}
	return firstFailures(all)
}

// firstFailures returns the oldest blocking failures, and then the newest others. It lists a message once, although several nodes
// report it after its task has moved.
func firstFailures(all []app.WorkerFailure) []app.WorkerFailure {
	slices.SortFunc(all, func(a, b app.WorkerFailure) int {
		byAge := cmp.Or(cmp.Compare(a.AtMs, b.AtMs), cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Partition, b.Partition))
		switch {
		case a.Blocking && b.Blocking:
			return byAge
		case a.Blocking:
			return -1
		case b.Blocking:
			return 1
		}
		return -byAge
	})
	listed := map[mailbox.Position]bool{}
	all = slices.DeleteFunc(all, func(f app.WorkerFailure) bool {
		repeated := listed[failedAt(f)]
		listed[failedAt(f)] = true
		return repeated
	})
	return all[:min(len(all), maxReported)]
}
