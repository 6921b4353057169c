package workerapps

// The ledger sizes batches, and finds the message that kills workers.
//
// Size. A type's first batch has one message. After a result, the limit grows to eight times that batch, but only to what would
// take a third of the timeout at that speed. With 100 ms a message and a timeout of 30 s, batches have 1, 8, 64, 100, 100 messages.
// A small batch that was fast enough does not lower the limit, since the task may only have had no more.
//
// Blame. A lost worker counts one loss against each message of its batch, and the limit starts over. A message with
// isolateAfter losses is a suspect: it goes in a batch of its own, to a worker that has no other. At failAfter losses it fails.
// A result clears its messages. Example: offset 7 crashes the worker.
//
//	5 6 7 8   lost: each has one loss, and the limit is 1
//	5         a result; the limit is 8
//	6 7 8     lost: each has two
//	6, alone  a result
//	7, alone  lost, and lost again: it has four, and fails
//
// Special cases:
//   - One loss makes no suspect. Workers also die of deployments, and every message in flight would then go alone.
//   - An actor's messages end before its first suspect, which goes alone once it is the actor's first. So their order stays.
//   - A new round forgets the losses and limits, because a new version or a resume may have cured the cause.

import (
	"cmp"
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

	recheckDelay = time.Second // before a task offers a message again that could not go to a worker

	maxReported = batch.MaxOldestBlocked // failures in a status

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
	limits  map[string]int      // messages in the next batch, by actor type
	asJSON  map[string][]string // by actor type, the methods for which a worker has asked for JSON; each list is immutable
	losses  map[mailbox.Position]int
	blocked map[*blockedActors]bool // of the tasks that have any
	recent  []app.WorkerFailure     // oldest first
	failed  int64
}

// blockedActors is what a task attempt has last reported.
type blockedActors struct {
	count  int
	oldest []app.WorkerFailure
}

// selection is the part of a batch that goes to a worker.
type selection struct {
	picks    []pick
	messages int
	isolated bool     // its one message is a suspect, and its worker must have no other batch
	asJSON   []string // the methods whose values with a schema id also go as JSON
	json     map[*batch.Message]converted
}

// pick is the first messages of an actor.
type pick struct{ actor, messages int }

func newLedger() ledger { return ledger{blocked: map[*blockedActors]bool{}} }

// begin forgets the verdicts of an earlier round.
func (l *ledger) begin(r round) {
	if l.limits == nil || l.round != r {
		l.round = r
		l.limits = map[string]int{}
		l.asJSON = map[string][]string{}
		l.losses = map[mailbox.Position]int{}
	}
}

func positionOf(b *batch.Batch, m *batch.Message) mailbox.Position {
	return mailbox.Position{Topic: b.Topic, Partition: b.Partition, Offset: m.Offset}
}

// choose selects at least one message of a batch.
func (l *ledger) choose(b *batch.Batch) (s selection) {
	limit := max(1, l.limits[b.Type])
	suspect := func(m *batch.Message) bool { return len(l.losses) > 0 && l.losses[positionOf(b, m)] >= isolateAfter }
	s.picks = make([]pick, 0, min(limit, len(b.Actors)))
	s.asJSON = l.asJSON[b.Type]
	for i, a := range b.Actors {
		switch {
		case suspect(a.Messages[0]): // it replaces the earlier picks, or busy actors could keep it waiting for ever
			return selection{picks: []pick{{i, 1}}, messages: 1, isolated: true, asJSON: s.asJSON}
		case s.messages < limit:
			n := min(len(a.Messages), limit-s.messages)
			if first := slices.IndexFunc(a.Messages[:n], suspect); first >= 0 {
				n = first
			}
			s.picks = append(s.picks, pick{i, n})
			s.messages += n
		}
	}
	return s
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
		blamed = s.isolated && l.losses[at] >= failAfter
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

// setBlocked replaces the report of a task attempt.
func (l *ledger) setBlocked(of *blockedActors, is blockedActors) {
	*of = is
	if is.count == 0 {
		delete(l.blocked, of)
	} else {
		l.blocked[of] = true
	}
}

func (l *ledger) countBlocked() (actors int) {
	for b := range l.blocked {
		actors += b.count
	}
	return actors
}

func (l *ledger) failures() []app.WorkerFailure {
	all := slices.Clone(l.recent)
	for b := range l.blocked {
		all = append(all, b.oldest...)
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
