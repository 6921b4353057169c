package nats

// A promotion has four steps, and changes nothing that a task would not change before the third:
//
//  1. Wait until every copy has caught up, and the source has stood still for a second.
//  2. Copy settings and consumers once more, remove what the source has removed, and check that nothing else is lacking.
//  3. If the source has still not moved, promote each topic at the end that was compared. Otherwise go back to 1.
//  4. Name what the source has removed since the comparison; see mirror_removals.go.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	defaultWait    = 30 * time.Second
	standstillTime = time.Second
	// forcedTimeout is how long a forced promotion waits for a connection, and ten times that for each stream.
	forcedTimeout = 3 * time.Second
)

var promotionBackoff = backoff.Policy{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// candidate is a topic that is about to be promoted.
type candidate struct {
	*streamCopy
	stillSince time.Time
	compared   extent // of the original, before its removals were copied
	warnings   []string
}

// Promote implements mirror.Operator.
func (m *mirrorTask) Promote(ctx context.Context, stored connect.Resume, r mirror.Promote) (done mirror.Promoted, err error) {
	if r.Reverse || r.EndReverse {
		return done, errors.New("a mirror of NATS has no way back, because nats-server would assign other sequences; promote without it, " +
			"and forward new messages with the connector nats-sink if you need them there")
	}
	if m.site, err = newSite(m.task, stored); err != nil {
		return done, err
	}
	topics := m.site.chosen(r.Topics)
	if len(topics) == 0 {
		return done, fmt.Errorf("the mirror has no topic; `millstream mirror status %s` says why", m.task.Connector)
	}
	var candidates []*candidate
	for _, t := range topics {
		if t.Mirrored() {
			candidates = append(candidates, &candidate{streamCopy: m.site.newCopy(t)})
		}
	}
	if r.Force {
		done.Warnings = m.prepareForced(ctx, candidates, topics)
	} else if err := m.prepare(ctx, candidates, topics, r); err != nil {
		return done, err
	}
	positions, err := m.site.target.Offsets.Stored(ctx) // the tasks may have counted losses while this request waited for them
	if err != nil && !r.Force {
		return done, fmt.Errorf("read the mirror's source offsets: %w", err)
	} else if err != nil {
		positions = stored.Positions
	}
	for _, t := range topics {
		promoted := mirror.PromotedTopic{Name: t.Name, Already: !t.Mirrored(), LagRecords: -1}
		if i := slices.IndexFunc(candidates, func(c *candidate) bool { return c.topic.ID == t.ID }); i >= 0 {
			if err := candidates[i].promote(ctx, r.Force, &promoted); err != nil {
				return done, err
			}
			done.Warnings = slices.Concat(done.Warnings, candidates[i].warnings, mirrorstatus.LossWarnings(positions, []mirror.Topic{t}))
		}
		if is, _ := m.site.target.Logs.Topic(t.Name); is.Promotion != nil {
			promoted.Cut, promoted.Forced = []int64{int64(is.Promotion.Cut[0])}, is.Promotion.Forced
		}
		done.Topics = append(done.Topics, promoted)
	}
	if !r.Force {
		done.Warnings = append(done.Warnings, m.removedSinceComparison(ctx, candidates)...)
	}
	return done, nil
}

func (c *candidate) promote(ctx context.Context, forced bool, result *mirror.PromotedTopic) error {
	p := mirror.Promotion{Forced: forced}
	if !forced {
		p.Cut = []record.Offset{c.end}
	}
	unneeded, err := stream.KeepAll(func(a stream.Align) (stream.Removed, error) { return c.target.Streams.Align(ctx, c.topic, a) })
	switch {
	case err != nil && !forced:
		return err
	case err != nil:
		c.warnings = append(c.warnings, fmt.Sprintf("if stream %s has interest retention, it may remove messages that have exhausted "+
			"max_deliver: %v", c.topic.Name, err))
	case unneeded.Records > 0:
		c.warnings = append(c.warnings, fmt.Sprintf("stream %s has no consumer here for %d of its messages, from sequence %d on, so interest "+
			"retention removes them here; the source is unchanged", c.topic.Name, unneeded.Records, unneeded.First+1))
	}
	// The request waits for the stream to have indexed the copy, which it would otherwise take for new messages, and republish.
	if _, _, err := c.target.Streams.Count(ctx, c.topic); err != nil && !forced {
		return err
	}
	if last := mirror.LastKnown(c.stored, []mirror.Topic{c.topic}, c.task.Now()); !c.proven.IsZero() {
		result.LagRecords = int64(c.original.end() - c.end)
	} else if len(last) > 0 && !last[0].Checked.IsZero() {
		result.LagRecords, result.LagKnownMs = last[0].LagRecords, last[0].Checked.UnixMilli()
	}
	return c.target.Logs.Promote(ctx, c.topic, p)
}

// prepare takes the first two steps.
func (m *mirrorTask) prepare(ctx context.Context, candidates []*candidate, topics []mirror.Topic, r mirror.Promote) (err error) {
	const unlessForced = "no topic is promoted, unless you add --force"
	if ctx, m.stop, err = m.site.connect(ctx, &m.connection); err != nil {
		return fmt.Errorf("%w; if the source is lost, add --force to the command", err)
	}
	if beyond, err := m.site.lookBeyondCuts(ctx, topics); err != nil || len(beyond) > 0 {
		return fmt.Errorf("%w; %s", cmp.Or(err, errors.New(strings.Join(beyond, "; "))), unlessForced)
	}
	deadline := m.task.Now().Add(max(cmp.Or(time.Duration(r.WaitMs)*time.Millisecond, defaultWait), 2*standstillTime))
	each := func(step func(*candidate, context.Context) error) (first error) {
		for _, c := range candidates {
			if err := step(c, ctx); err != nil {
				first = cmp.Or(first, fmt.Errorf("stream %s: %w", c.topic.Name, err))
			}
		}
		return first
	}
	for try := 0; ; try++ {
		late := m.task.Now().After(deadline)
		if err = each((*candidate).checkStill); err == nil && len(r.Topics) == 0 && len(candidates) > 0 {
			err = m.checkAllCopied(ctx)
		}
		if err == nil { // the tasks have audited more while this request waited for them
			err = m.site.reload(ctx)
		}
		if err == nil {
			err = each((*candidate).finish)
		}
		if err == nil {
			err = each((*candidate).checkStill)
		}
		if s, isStop := errors.AsType[stop](err); err == nil {
			return m.checkNoneAdded(topics, r)
		} else if late || isStop && s.Cause != causeTruncated || promotionBackoff.Wait(ctx, try) != nil {
			return fmt.Errorf("%w; %s", err, unlessForced)
		}
	}
}

// reload reads the source offsets again. Only a request calls it, which has its site to itself.
func (s *site) reload(ctx context.Context) error {
	stored, err := s.target.Offsets.Stored(ctx)
	if err != nil {
		return fmt.Errorf("read the mirror's source offsets: %w", err)
	}
	s.stored = stored
	return nil
}

func (m *mirrorTask) checkAllCopied(ctx context.Context) error {
	names, err := m.site.uncopied(ctx)
	if err == nil && len(names) > 0 {
		err = fmt.Errorf("stream %s is not copied, and `millstream mirror status %s` says why; exclude it, or name the topics to promote",
			names[0], m.task.Connector)
	}
	return err
}

// checkNoneAdded rejects a topic that a task has created since the candidates were chosen, which checkAllCopied takes for one of them.
func (m *mirrorTask) checkNoneAdded(topics []mirror.Topic, r mirror.Promote) error {
	for _, t := range m.site.chosen(r.Topics) {
		if !slices.ContainsFunc(topics, func(known mirror.Topic) bool { return known.ID == t.ID }) {
			return fmt.Errorf("the copy of stream %s has begun during the promotion, so no topic is promoted; promote again", t.Name)
		}
	}
	return nil
}

// inspect brings both ends up to date, and examines the copy if it has moved.
func (c *candidate) inspect(ctx context.Context) error {
	if checkpoint, _ := mirror.StoredCheckpoint(c.stored, c.topic.Partition(0)); checkpoint.Stop != (mirror.Stop{}) {
		return stop(checkpoint.Stop)
	}
	end, err := c.endOf(ctx, c.topic)
	if err == nil && !c.proven.IsZero() && end == c.end {
		err = c.look(ctx, false)
	} else if err == nil {
		c.stillSince, err = c.task.Now(), c.examine(ctx, end)
	}
	if err != nil {
		c.proven = record.TopicID{}
	}
	return err
}

func (c *candidate) checkStill(ctx context.Context) error {
	switch err := c.inspect(ctx); {
	case errors.Is(err, errNoStream):
		return stopped("%v; delete the topic here", err)
	case err != nil:
		return err
	case c.original.end() > c.end:
		return fmt.Errorf("it is copied up to sequence %d of %d; stop its publishers and schedules, and see `millstream mirror status %s`",
			c.end, c.original.end(), c.task.Connector)
	case c.task.Now().Sub(c.stillSince) < standstillTime:
		return errors.New("it still gets messages at the source; stop its publishers and schedules")
	}
	return nil
}

// finish is the second step. It carries out what it can, and returns all that is wrong.
func (c *candidate) finish(ctx context.Context) error {
	c.compared = c.original.extent()
	ofSettings := c.copySettings(ctx)
	// The consumers come before the removals: a message that is acknowledged in between is then removed, and not delivered again.
	r, ofConsumers := c.consumerCopies(func(context.Context, ...connect.Position) error { return nil }).copyAll(ctx)
	if len(r.failures) > 0 {
		ofConsumers = errors.New(strings.Join(r.failures, "; "))
	}
	c.warnings = slices.Concat(r.warnings, consumerWarnings(c.topic.Name, r.copied))
	if c.original.config.Retention == jsapi.InterestPolicy {
		c.warnings = append(c.warnings, exhaustionWarnings(c.topic.Name, r.copied)...)
	}
	complete, lacks, ofRemovals := c.alignAll(ctx)
	switch {
	case ofRemovals != nil:
	case !complete:
		ofRemovals = fmt.Errorf("it has messages after sequence %d at the source, so its deletions are not compared", c.end)
	default:
		ofRemovals = lacks
	}
	ofConsumers = errors.Join(ofConsumers, c.renewSnapshots(ctx, r.copied), c.warnOfDrops(ctx))
	if dropped := c.original.droppedWarning(); dropped != "" {
		c.warnings = append(c.warnings, "stream "+c.topic.Name+": "+dropped)
	}
	var ofSchedules error
	if c.original.config.AllowMsgSchedules {
		ofSchedules = c.skipFired(ctx)
		c.warnings = append(c.warnings, fmt.Sprintf("the schedules of stream %s now fire here, and go on at the source until you delete it "+
			"there", c.topic.Name))
	}
	return errors.Join(ofSettings, ofConsumers, ofSchedules, cmp.Or(ofRemovals, c.checkFits(ctx)))
}

// skipFired postpones the repeating schedules that are overdue here. A source that stands still has fired them, and has removed those
// messages before they were copied.
func (c *candidate) skipFired(ctx context.Context) error {
	through := cmp.Or(c.original.Time, c.task.Now()).Add(-standstillTime)
	for from := record.Offset(0); ; {
		overdue, err := c.target.Streams.Overdue(ctx, c.topic, from, through)
		if err != nil || len(overdue) == 0 {
			return err
		}
		var offsets []record.Offset
		var later []stream.Due
		for _, d := range overdue {
			offsets, from = append(offsets, d.Schedule), d.Schedule+1
		}
		err = c.pager.each(ctx, offsets, func(m *message) bool {
			i, _ := slices.BinarySearch(offsets, m.offset())
			headers, _ := nats.ParseHeader(m.Header, nil)
			if s, err := schedule.Parse(m.Subject, headers, time.LoadLocation); err == nil { // the stream here reports the others
				if next, repeats := s.After(time.UnixMilli(overdue[i].Ms), through); repeats {
					later = append(later, stream.Due{Schedule: m.offset(), Ms: next.UnixMilli()})
				}
			}
			return true
		})
		if err == nil {
			_, err = c.target.Streams.Align(ctx, c.topic, stream.Align{Due: later})
		}
		if err != nil {
			return err
		}
	}
}

// checkFits rejects a copy that max_bytes would cut at the promotion. A stream in memory counts fewer bytes for a message at the source.
func (c *candidate) checkFits(ctx context.Context) error {
	_, bytes, err := c.target.Streams.Count(ctx, c.topic)
	if most := c.original.config.MaxBytes; err == nil && most > 0 && bytes > most {
		return fmt.Errorf("its messages count as %d bytes here, so max_bytes would remove the oldest; raise it at the source", bytes)
	}
	return err
}

func consumerWarnings(name string, copied []originalConsumer) (all []string) {
	for _, o := range copied {
		if o.Waiting > 0 || o.PushBound {
			all = append(all, fmt.Sprintf("consumer %s of stream %s still has clients at the source; what they acknowledge from now on is "+
				"delivered here too", o.Name, name))
		}
		if o.AckPending > 0 {
			all = append(all, fmt.Sprintf("consumer %s of stream %s had unacknowledged messages (%d), so it repeats from sequence %d on",
				o.Name, name, o.AckPending, o.next()+1))
		}
	}
	return all
}

// exhaustionWarnings is for an interest stream. The source does not say which messages a consumer has given up, so that shows only in
// those that no other consumer needs.
func exhaustionWarnings(name string, copied []originalConsumer) (all []string) {
	slowest := record.Offset(maxSequence)
	for _, o := range copied {
		slowest = min(slowest, o.next())
	}
	for _, o := range copied {
		if limit := o.config.MaxDeliver; (limit == 1 || limit > 1 && o.Redelivered > 0) && o.next() > slowest {
			all = append(all, fmt.Sprintf("if consumer %s of stream %s has exhausted max_deliver for some of the sequences %d to %d, those are "+
				"removed here once the other consumers have acknowledged them; the source keeps them", o.Name, name, slowest+1, o.next()))
		}
	}
	return all
}

// prepareForced does of the second step what the source allows, and turns the rest into warnings.
func (m *mirrorTask) prepareForced(ctx context.Context, candidates []*candidate, topics []mirror.Topic) (warnings []string) {
	const stale = "it may lack messages, have some that were deleted or acknowledged, its consumers may repeat some, and its schedules " +
		"may fire again"
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	impatient := time.AfterFunc(forcedTimeout, cancel)
	ctx, end, err := m.site.connect(ctx, &m.connection)
	if m.stop = end; err == nil {
		_, err = m.site.source.names(ctx)
	}
	if impatient.Stop(); err != nil {
		return []string{fmt.Sprintf("the source does not respond (%v), so each stream is as it was last copied: %s", err, stale)}
	}
	for _, c := range candidates {
		limited, cancel := context.WithTimeout(ctx, 10*forcedTimeout)
		err := c.inspect(limited)
		if err == nil {
			err = c.finish(limited)
		}
		if cancel(); err != nil {
			c.warnings = append(c.warnings, fmt.Sprintf("stream %s is promoted as it is, so %s: %v", c.topic.Name, stale, err))
			if !c.proven.IsZero() && c.original.end() <= c.end { // equal ends do not show that nothing is missing
				c.proven = record.TopicID{}
			}
		}
	}
	if warnings, err = m.site.lookBeyondCuts(ctx, topics); err != nil {
		warnings = append(warnings, "the streams that were promoted before cannot be checked: "+err.Error())
	}
	return warnings
}
