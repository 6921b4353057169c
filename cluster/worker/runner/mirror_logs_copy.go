package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// The copies of one call that may be in flight. The bytes stay below the limit of the relay.
const (
	copiesInFlight    = 1024
	copyBytesInFlight = 16 << 20
)

// Copy implements mirror.Logs.
func (l mirrorLogs) Copy(ctx context.Context, copies []mirror.Copy) []error {
	errs, records := make([]error, len(copies)), make([]int64, len(copies))
	for i, c := range copies {
		_, errs[i] = l.mirrored(c.Topic, c.ID, WriteTopic)
		records[i] = countRecords(c.Frame) // before the frame is given up
	}
	l.recordFirsts(ctx, copies, errs)
	// The log owns a frame that it may have appended, so only an unapplied one is sent again.
	again := func(err error) bool {
		return retriable(err) && unapplied.Is(err) && fault.CodeOf(err) != fault.CorruptRecord
	}
	retryItems(ctx, errs, partitionTimeout, again, func(items []int) []error { return l.sendCopies(ctx, pick(copies, items)) })

	var total counts
	var fenced []int
	for i, c := range copies {
		switch fault.CodeOf(errs[i]) {
		case fault.None:
			l.Progress.used(c.Topic, moved{written: records[i]})
			total.in, total.out, total.settled = total.in+records[i], total.out+records[i], total.settled+records[i]
		case fault.ProducerFenced:
			fenced = append(fenced, i)
		case fault.ConditionFailed:
			errs[i] = fmt.Errorf("%w: %w", mirror.ErrMoved, errs[i])
		}
	}
	l.publish(&total)
	outcomes := l.outlastPromotions(ctx, pick(copies, fenced))
	for _, i := range fenced {
		errs[i] = outcomes[copies[i].ID]
	}
	return errs
}

func countRecords(frame []byte) (n int64) {
	for rest := frame[min(len(frame), mirror.FrameRoom):]; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil { // the broker reports it
			break
		}
		n, rest = n+int64(b.Count()), after
	}
	return n
}

// recordFirsts stores where the copies of empty partitions begin, before any reader can see their logs start there.
func (l mirrorLogs) recordFirsts(ctx context.Context, copies []mirror.Copy, errs []error) {
	var changes []meta.TopicChange
	firsts := map[record.TopicID]map[record.Partition]record.Offset{}
	for i, c := range copies {
		if errs[i] != nil || c.End > 0 || c.Start <= 0 {
			continue
		}
		if firsts[c.ID] == nil {
			firsts[c.ID] = map[record.Partition]record.Offset{}
			changes = append(changes, meta.TopicChange{Topic: c.Topic, AsMirror: c.ID, Mirror: &meta.MirrorChange{Firsts: firsts[c.ID]}})
		}
		firsts[c.ID][c.Number] = c.Start
	}
	results := l.alterEach(ctx, changes)
	for i, c := range copies {
		if _, isFirst := firsts[c.ID][c.Number]; isFirst && errs[i] == nil {
			errs[i] = results[c.ID]
		}
	}
}

// sendCopies waits for all responses on the caller's goroutine.
func (l mirrorLogs) sendCopies(ctx context.Context, copies []mirror.Copy) []error {
	type response struct {
		i   int
		err error
	}
	errs, responses := make([]error, len(copies)), make(chan response, len(copies))
	answered, deadline := make([]bool, len(copies)), l.after(requestTimeout)
	sent, open, openBytes := 0, 0, 0
	for (sent < len(copies) || open > 0) && ctx.Err() == nil {
		if hasRoom := open < copiesInFlight && openBytes < copyBytesInFlight; hasRoom && sent < len(copies) {
			i, c := sent, copies[sent]
			sent, open, openBytes = sent+1, open+1, openBytes+len(c.Frame)
			q := broker.Copy{Who: l.who, Partition: logOf(c.Partition), End: c.End, Frame: c.Frame, Deadline: deadline}
			l.Port.Copy(q, func(a broker.Produced) { responses <- response{i, a.Err} })
			continue
		}
		select {
		case r := <-responses:
			c := copies[r.i]
			errs[r.i], answered[r.i] = l.explain(c.Topic, c.ID, r.err), true
			open, openBytes, deadline = open-1, openBytes-len(c.Frame), l.after(requestTimeout)
		case <-ctx.Done():
		}
	}
	for i := range errs {
		if !answered[i] {
			errs[i] = ctx.Err()
		}
	}
	return errs
}

func logOf(p mirror.Partition) record.TopicPartition {
	return record.TopicPartition{Topic: p.ID, Partition: p.Number}
}

// Trim implements mirror.Logs.
func (l mirrorLogs) Trim(ctx context.Context, p mirror.Partition, start record.Offset) error {
	if _, err := l.mirrored(p.Topic, p.ID, WriteTopic); err != nil {
		return err
	}
	trim := func() error {
		errs := []error{nil}
		retryItems(ctx, errs, partitionTimeout, retriable, func([]int) []error {
			return awaitErrors(ctx, 1, func(done func([]error)) {
				q := broker.TrimCopy{Who: l.who, Partition: logOf(p), Start: start, Deadline: l.after(partitionTimeout)}
				l.Port.TrimCopy(q, func(a broker.Produced) { done([]error{l.explain(p.Topic, p.ID, a.Err)}) })
			})
		})
		return errs[0]
	}
	err := trim()
	if fault.CodeOf(err) != fault.ProducerFenced {
		return err
	}
	if err = l.outlastPromotions(ctx, []mirror.Copy{{Partition: p}})[p.ID]; errors.Is(err, mirror.ErrMoved) {
		return trim()
	}
	return err
}

// promotionTime is how long a promotion may hold up the copies of its topic before it counts as interrupted.
const promotionTime = 5 * time.Second

// outlastPromotions waits for the promotions that have fenced some copies, and gives up those that do not end. Otherwise a promotion
// that was interrupted would stop its topic for good. It returns for each topic mirror.ErrNotMirrored if it is promoted, mirror.ErrMoved
// if the copies may go on, or another error.
func (l mirrorLogs) outlastPromotions(ctx context.Context, fenced []mirror.Copy) map[record.TopicID]error {
	outcomes := map[record.TopicID]error{}
	var waiting []meta.TopicChange
	for _, c := range fenced {
		if _, seen := outcomes[c.ID]; seen {
			continue
		}
		outcomes[c.ID] = fmt.Errorf("a promotion of topic %s was given up: %w", c.Topic, mirror.ErrMoved)
		if t, ok := l.Port.Table().TopicByID(c.ID); ok && t.Mirrored() {
			waiting = append(waiting, resumption(t))
		}
	}
	hasEnded := func(c meta.TopicChange) bool {
		t, ok := l.Port.Table().TopicByID(c.AsMirror)
		return !ok || !t.Mirrored() || t.Mirror.Epoch != c.Mirror.Epoch
	}
	for attempt, began := 0, time.Now(); ; attempt++ {
		waiting = slices.DeleteFunc(waiting, hasEnded)
		if len(waiting) == 0 || time.Since(began) > promotionTime || requestBackoff.Wait(ctx, attempt) != nil {
			break
		}
	}
	if ctx.Err() != nil { // a task that stops must not spoil a promotion
		waiting = nil
	}
	for id, err := range l.alterEach(ctx, waiting) {
		if err != nil {
			outcomes[id] = err
		}
	}
	for _, c := range fenced {
		outcomes[c.ID] = l.explain(c.Topic, c.ID, outcomes[c.ID])
	}
	return outcomes
}
