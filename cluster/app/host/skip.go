package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// A skip is a range of offsets that is stored in the note of the partition's committed offset. The offset itself stays,
// so the records before the range are still processed, and the skip survives a restart or a move of the task. The
// skipper first validates the request against the application and the log (plan), and then repeats one step until the
// committed note has the range (note).
//
// For example, a task has committed offset 40, and crashes at record 42:
//
//	an attempt runs    the skipper sends it [42, 43), and it commits 40 with that note
//	none runs          the skipper commits 40 with that note itself, and ends the task's backoff
//	then               the task processes 40 and 41, sends 42 to the dead-letter topic, and goes on at 43
//
// Special cases:
//   - A running attempt may have read its offsets before the note was stored. So the skip is done only when that
//     attempt itself has committed it, and the skipper checks after its own commit whether an attempt has started
//     meanwhile.
//   - An open transaction of a dead attempt could still move the offset, and overwrite the note. It is aborted first.
//   - If the log is damaged at the record, the range grows to all the records that cannot be read.
//   - A message in a mailbox may be skipped although it is below the log start: the task keeps those that wait for a
//     blocked actor.

// skipRetry is the wait before a skip is sent again to a task that has not recorded it yet.
const skipRetry = 50 * time.Millisecond

// skipSettle is how long a skip waits for an open transaction on the committed offset, if it may not or cannot abort that
// transaction.
const skipSettle = 2 * time.Second

// SkipRecord makes an application skip one record that it cannot process. The record goes to the application's dead-letter topic,
// and processing continues after it. Without execute it only reports what would be skipped. The application may be running, in
// backoff, or stopped; a stopped one skips the record in its next run. A task that was stopped after too many crashes is
// restarted. State stores and offsets are not changed. SkipRecord returns when the request is on disk, beside the committed
// offset. If the log is damaged at the record, the whole damaged range is skipped. A transaction that a dead task has left open
// on the offset is aborted. Errors: fault.UnknownApp, fault.UnknownTopicOrPartition, fault.InvalidRequest for a record that the
// application does not read or has already passed, fault.OffsetOutOfRange if the record does not exist,
// fault.UnstableOffsetCommit if another transaction holds the offset, and that of ctx.
func (h *Host) SkipRecord(
	ctx context.Context, who caller.Who, name, topic string, p record.Partition, at record.Offset, execute bool,
) (app.Skip, error) {
	s := app.Skip{App: name, Topic: topic, Partition: p, From: at, To: at + 1}
	k := &skipper{h: h, who: who, skip: &s}
	err := h.checkNoGroupMembers(ctx, who, name)
	if err == nil {
		err = k.plan(ctx)
	}
	if err == nil && execute {
		err = k.note(ctx)
	}
	if err != nil {
		return app.Skip{}, fmt.Errorf("skip %s/%d@%d of application %s: %w", topic, p, at, name, err)
	}
	s.Done = execute
	if execute {
		h.c.Logger.Info("application told to skip", "app", name, "topic", topic, "partition", p, "offset", s.From, "to", s.To)
	}
	return s, nil
}

// skipper validates a skip and records it.
type skipper struct {
	h    *Host
	who  caller.Who
	skip *app.Skip
	task string // within the application; "": not known

	held    time.Time // since when a transaction has held the offset with no task running; zero: none does
	cleared bool      // the transactions of dead tasks have been aborted since then
}

// plan checks the request against the application and the log.
func (k *skipper) plan(ctx context.Context) error {
	s := k.skip
	if n := k.h.partitions(s.Topic); s.Partition < 0 || int(s.Partition) >= n {
		return fault.New(fault.UnknownTopicOrPartition, "topic %q has %d partitions, not partition %d", s.Topic, n, s.Partition).
			WithHint("check the name with a topic listing")
	}
	if err := k.findTask(ctx); err != nil {
		return err
	}
	stands, err := k.committed(ctx)
	if err != nil {
		return err
	}
	if ids, err := k.h.identities(ctx, k.who, []Position{stands}); err != nil {
		return err
	} else if ids[0].recreated {
		return fault.New(fault.InvalidRequest, "its offset is from before topic %q was created again", s.Topic).
			WithHint("run the application, which starts over there, and then ask again")
	}
	s.Committed = max(stands.Offset, -1)
	if task.Finished(stands.Note, s.Committed) > s.From {
		return fault.New(fault.InvalidRequest, "it has passed that record already, it stands at offset %d", s.Committed).
			WithHint("the error of its task names the record that it cannot get over")
	}
	return k.look(ctx)
}

// findTask looks up the task that reads the partition in the graph, if the application runs or ran here. Otherwise the
// application must have committed an offset.
func (k *skipper) findTask(ctx context.Context) error {
	s := k.skip
	var g *plan.Graph
	if v := k.h.find(s.App); v != nil {
		g = v.graph
		s.Running = true
	} else {
		g = k.h.appSet.Load().past[s.App]
	}
	if g == nil {
		all, err := k.h.committed(ctx, k.who, s.App, nil)
		if err == nil && len(all) == 0 {
			err = fault.New(fault.UnknownApp, "application %q has neither run since this node started nor committed anything",
				s.App).WithHint("check the name, or run the application once")
		}
		return err
	}
	s.DeadLetter = g.DeadLetter
	var read []string
	for _, sub := range g.Subs {
		topics := sub.SourceTopics()
		if slices.Contains(topics, s.Topic) {
			k.task = taskPart(task.ID{App: s.App, Sub: sub.ID, Partition: s.Partition})
			return nil
		}
		read = append(read, topics...)
	}
	return fault.New(fault.InvalidRequest, "it does not read topic %q", s.Topic).WithHint("it reads %v", read)
}

// committed returns the application's committed offset in the partition, which is -1 if there is none.
func (k *skipper) committed(ctx context.Context) (Position, error) {
	at, err := k.h.committed(ctx, k.who, k.skip.App, []Partition{{k.skip.Topic, k.skip.Partition}})
	if err != nil {
		return Position{}, err
	}
	return at[0], nil
}

// look reads the record. Unreadable data is skipped as a whole: the damaged range, or the rest of a corrupt batch.
func (k *skipper) look(ctx context.Context) error {
	s := k.skip
	at := Partition{s.Topic, s.Partition}
	fetch := func(wait time.Duration) (Fetched, error) {
		return caller.Await(ctx, func(done func(Fetched)) {
			k.h.c.Port.Fetch(k.who, Fetch{Partition: at, From: s.From, MaxBytes: 1}, k.h.c.Now().Add(wait), done)
		})
	}
	got, err := fetch(0)
	for err == nil && got.Pending && got.Err == nil {
		got.Release()
		got, err = fetch(taskFetchWait)
	}
	if err != nil {
		return err
	}
	defer got.Release()
	if fault.CodeOf(got.Err) == fault.CorruptRecord {
		s.Damage = got.Err.Error()
		if to, ok := k.h.c.Port.Damage(k.who, at, s.From); ok {
			s.To = to
		}
		return nil
	}
	_, _, isMailbox := mailbox.ParseTopic(s.Topic)
	isTrimmed := s.From < s.Committed && fault.CodeOf(got.Err) == fault.OffsetOutOfRange
	if isMailbox && isTrimmed {
		return nil // a mailbox is trimmed past the messages that wait for a blocked actor
	}
	if got.Err != nil {
		return got.Err
	}
	next := got.HighWatermark
	for _, chunk := range got.Batches {
		to, found, err := recordAt(chunk, s.From)
		if err != nil {
			s.Damage = err.Error()
			s.To = max(s.To, to)
			return nil
		}
		if found {
			return nil
		}
		if to >= 0 {
			next = to
			break
		}
	}
	return fault.New(fault.OffsetOutOfRange, "there is no record at that offset, the next one is at %d", next).
		WithHint("the error of the task names the record that it cannot get over")
}

// recordAt looks for the record at an offset. If there is none, next is the offset of the first later record, or -1. If the
// record cannot be read, next is the offset after all the unreadable records.
func recordAt(chunk []byte, at record.Offset) (next record.Offset, found bool, err error) {
	for len(chunk) > 0 {
		b, rest, err := record.Next(chunk)
		if err != nil {
			return at + 1, false, err
		}
		chunk = rest
		if b.LastOffset() < at {
			continue
		}
		if err := b.Check(); err != nil {
			return b.LastOffset() + 1, false, err
		}
		for r, err := range b.Records(0) {
			if err != nil {
				return b.LastOffset() + 1, false, err
			}
			if r.Offset >= at {
				return r.Offset, r.Offset == at, nil
			}
		}
	}
	return -1, false, nil
}

// note stores the skip with the committed offset. A running task does that itself, since nobody else may commit for it; otherwise
// the node does. If a task stops or starts meanwhile, the step is repeated.
func (k *skipper) note(ctx context.Context) error {
	s := k.skip
	span := task.Span{From: s.From, To: s.To}
	var told attemptOf
	for {
		attempt := k.newest(k.task)
		if on := k.otherNode(k.task); on != 0 {
			return fault.New(fault.TaskNotRunning, "task %s has moved to node %d", k.task, on).WithHint("ask again")
		}
		if k.h.c.Job && !k.h.Leased(s.App) {
			return fault.New(fault.TaskNotRunning, "this instance is not in its group now").WithHint("ask again")
		}
		stands, err := k.committed(ctx)
		if err != nil {
			return err
		}
		if task.Finished(stands.Note, stands.Offset) >= s.To { // the task has passed the range meanwhile
			return nil
		}
		noted := slices.Contains(task.Skips(stands.Note), span)
		committedByAttempt := stands.Generation == int32(attempt.epoch)
		toldInJob := stands.Guarded && told == attempt // a job's group does not say which attempt has committed
		noteIsFull := !noted && len(task.Skips(stands.Note)) >= task.MaxSkips
		switch {
		case attempt.alive && noted && (committedByAttempt || toldInJob):
			return nil
		case attempt.alive && noteIsFull:
			return fault.New(fault.PolicyViolation, "%d other skips of the partition are kept until its older records are finished", task.MaxSkips).
				WithHint("first resolve the oldest failed record")
		case attempt.alive:
			k.held = time.Time{}
			if ref, ok := k.h.c.System.Lookup(taskactor.KindName, s.App+"/"+k.task); ok {
				ref.Tell(task.Skip{Topic: s.Topic, Span: span})
				told = attempt
			}
		case stands.Unstable: // the last attempt has left a transaction, which may still commit
			if err := k.settle(ctx); err != nil {
				return err
			}
		case !noted:
			if err := k.commit(ctx, stands, span); err != nil && fault.CodeOf(err) != fault.IllegalGeneration {
				return err
			}
			continue // and check whether a task has started meanwhile
		case k.newest(k.task) == attempt: // the next attempt will read the note
			if v := k.h.find(s.App); v != nil {
				k.h.tell(v, restartNow{k.task})
			}
			return nil
		}
		if err := k.pause(ctx); err != nil {
			return err
		}
	}
}

// settle ends the open transaction on the committed offset. A transaction whose outcome is already decided ends by itself.
func (k *skipper) settle(ctx context.Context) error {
	if k.held.IsZero() {
		k.held = k.h.c.Now()
		k.cleared = false
	}
	late := k.h.c.Now().Sub(k.held) >= skipSettle
	if !k.cleared {
		err := k.abortLeft(ctx)
		k.cleared = err == nil
		mayRetry := !late && ctx.Err() == nil && fault.CodeOf(err).Retryable()
		if err != nil && !mayRetry {
			return fmt.Errorf("abort the transaction that its task has left open: %w", err)
		}
		return nil
	}
	if !late {
		return nil
	}
	return fault.New(fault.UnstableOffsetCommit, "an open transaction is about to move its offset").
		WithHint("wait for its end, or abort it: millstream txn ls")
}

// abortLeft aborts the open transactions of dead tasks with the partition's number, as their next attempts would. It covers all
// such tasks, because the one that read the topic is unknown if the application has not run here or had another topology. An
// attempt that starts at this moment may lose its first transaction, and then restarts.
func (k *skipper) abortLeft(ctx context.Context) error {
	type listed struct {
		ids []string
		err error
	}
	s := k.skip
	port := k.h.c.Port
	open, err := caller.Await(ctx, func(done func(listed)) {
		port.Open(k.who, k.h.by(ctx), func(ids []string, err error) { done(listed{ids, err}) })
	})
	if err != nil {
		return err
	}
	for _, name := range open.ids {
		id, notOurs := task.ParseID(name)
		mayHoldOffset := notOurs == nil && id.App == s.App && id.Partition == s.Partition
		if !mayHoldOffset {
			continue
		}
		mayRun := k.otherNode(taskPart(id)) != 0 || k.newest(taskPart(id)).alive
		if mayRun {
			continue
		}
		k.h.c.Logger.Info("transaction of a dead task is aborted", "txn", name)
		if err := wait(ctx, func(done func(error)) { port.Abort(k.who, name, k.h.by(ctx), done) }); !isOver(err) {
			return err
		}
	}
	return open.err
}

// otherNode returns the node that the table has placed a task on, or 0 if that is this node or none.
func (k *skipper) otherNode(name string) record.MemberID {
	if on := k.h.c.Port.App(k.skip.App).Tasks[name].Member; on != k.h.c.Self {
		return on
	}
	return 0
}

// pause gives a task time to respond.
func (k *skipper) pause(ctx context.Context) error {
	again := time.NewTimer(skipRetry)
	defer again.Stop()
	select {
	case <-again.C:
		return nil
	case <-ctx.Done():
		return fault.New(fault.RequestTimedOut, "task %s has not answered yet; it does when its record is done: %w", k.task, ctx.Err())
	case <-k.h.closed:
		return ErrClosed
	}
}

// commit stores the skip with the unchanged offset, under its current generation, so that the current owner is not fenced.
func (k *skipper) commit(ctx context.Context, stands Position, span task.Span) error {
	note, ok := task.NoteSkip(stands.Note, stands.Offset, span)
	if !ok {
		return fault.New(fault.PolicyViolation, "%d other ranges of the partition are to be skipped", task.MaxSkips).
			WithHint("run the application, which passes them")
	}
	stands.Note = note
	if stands.Guarded { // a job commits as the task's current attempt
		stands.Generation = int32(k.h.c.Port.App(k.skip.App).Tasks[k.task].Epoch)
	}
	c := Commit{Group: k.skip.App, Generation: stands.Generation, Positions: []Position{stands}}
	return wait(ctx, func(done func(error)) { k.h.c.Port.Commit(k.who, c, k.h.by(ctx), done) })
}

// attemptOf identifies a task's newest attempt. The zero value means that there was none.
type attemptOf struct {
	epoch uint64
	alive bool
}

func (k *skipper) newest(name string) attemptOf {
	if v := k.h.find(k.skip.App); v != nil {
		if t := v.task(name); t != nil {
			return attemptOf{t.epoch, t.alive}
		}
	}
	return attemptOf{}
}
