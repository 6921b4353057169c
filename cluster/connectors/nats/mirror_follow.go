package nats

// A follower copies one stream. Its position is the end of its topic, and each append expects that end, so a message is written once
// whatever fails. After any error it attaches again, and proves anew that the source has the same stream.
//
//	attach, examine → settings → a page of messages → at each refresh: consumers, removals, an audit, a checkpoint → look again

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// promotedMark begins the source partition promoted/STREAM, which keeps a promoted topic that is deleted from being copied again.
	promotedMark = "promoted/"
	// truncationTime is how long a source must end before the copy for that to be final. A new leader there may still be catching up.
	truncationTime = 5 * time.Second
	// alignShare is the part of its time that a follower spends on removals, at most.
	alignShare = 10
	// readingTime is how long at a time it reads a stream whose removals the source does not list.
	readingTime = time.Second
	// maxHistory is the most revisions that a bucket keeps of a key.
	maxHistory = 64
	// storedOverhead is the most that max_bytes counts for a message beside its headers and body.
	storedOverhead = nats.MaxLineBytes + 64
)

// standing is what a follower publishes. It is immutable.
type standing struct {
	mirror.TopicProgress
	warnings  []string
	drops     mirror.Drops
	consumers int
	settled   bool      // it has been through the stream's consumers, or knows why it cannot
	looked    time.Time // at the original of a promoted topic
}

type follower struct {
	*mirrorTask
	name      string
	published atomic.Pointer[standing]

	now        standing
	copy       *streamCopy // nil until the topic is there
	consumers  *consumerCopies
	checkpoint mirror.Checkpoint
	audit      *audit // nil unless the stream is audited, and has a sample
	promoted   bool

	refreshAt, alignAt time.Time
	postponedAt        time.Time     // since when a bucket has lagged at each alignment
	lacks              lackSearch    // of warnOfLacks
	onlyHere           []string      // what the last search by watchRemovals has found
	search             removalSearch // of watchRemovals
	shortSince         time.Time     // of a source that ends before the copy
	trimmed            record.Offset // the log start, as far as this attempt has moved it
	removed            int64         // how many messages the source had removed when this attempt last aligned
	readTo             record.Offset // where the reading for removals goes on; 0 if none has begun
	completeAt         time.Time     // no message that is not copied is older; zero if that is not known
	measured           measure
}

// measure is the last sample for the rates.
type measure struct {
	at    time.Time
	end   record.Offset
	bytes int64
}

func (f *follower) run(ctx context.Context) {
	_, f.promoted = f.site.stored[promotedMark+f.name]
	for idle := 0; ; idle++ {
		select {
		case f.turns <- struct{}{}:
		case <-ctx.Done():
			return
		}
		before := f.now.CopiedBytes
		progressed, err := f.step(ctx)
		f.publish(err)
		if f.throttle(ctx, int(f.now.CopiedBytes-before)) != nil {
			return
		}
		if progressed {
			idle = -1
		} else if backoff.Sleep(ctx, f.idleTime(idle, err != nil || f.promoted)) != nil {
			return
		}
	}
}

func (f *follower) publish(err error) {
	s := f.now
	s.Name, s.Partitions, s.Missed, s.drops = f.name, 1, f.checkpoint.Missed, f.checkpoint.Drops
	s.MayLack = s.drops.AtMost
	_, isStop := errors.AsType[stop](err)
	switch {
	case err == nil:
	case f.promoted:
		s.warnings = []string{fmt.Sprintf("the original of promoted stream %s is not watched: %v", f.name, err)}
	case errors.Is(err, errNoStream):
		s.State, s.Reason = mirror.StateStopped, "the source has no such stream; delete the topic here, or promote it with --force"
	case isStop:
		s.State, s.Reason = mirror.StateStopped, err.Error()
	default:
		s.State, s.Reason = mirror.StateWaiting, err.Error()
	}
	if _, exists := f.site.target.Logs.Topic(f.name); !exists && (f.promoted || errors.Is(err, errNoStream)) {
		s = standing{settled: true}
	}
	if s.settled = s.settled || err != nil; err != nil && f.copy != nil {
		f.copy.proven = record.TopicID{}
	}
	f.published.Store(&s)
}

// step ends the follower's turn.
func (f *follower) step(ctx context.Context) (progressed bool, err error) {
	defer func() { <-f.turns }()
	t, exists := f.site.target.Logs.Topic(f.name)
	switch {
	case exists && f.site.owns(t) && !t.Mirrored():
		return false, f.watch(ctx, t)
	case f.promoted:
		f.now = standing{settled: true}
		return false, nil
	case !exists:
		err = f.create(ctx)
		return err == nil, err
	case !f.site.owns(t):
		return false, stopped("another topic of that name exists here; delete it, or exclude the stream")
	case f.copy == nil || f.copy.topic.ID != t.ID:
		f.copy, f.now = f.site.newCopy(t), standing{TopicProgress: mirror.TopicProgress{State: mirror.StateCopying}}
		f.copy.pager.budget, f.consumers = f.pageBudget(), f.copy.consumerCopies(f.store)
		f.checkpoint, _ = mirror.StoredCheckpoint(f.site.stored, t.Partition(0))
		f.audit = storedAudit(f.site.stored, t)
		f.refreshAt, f.trimmed, f.removed, f.readTo, f.completeAt, f.measured = time.Time{}, 0, 0, 0, time.Time{}, measure{}
		f.lacks, f.postponedAt = lackSearch{}, time.Time{}
	}
	if f.checkpoint.Stop != (mirror.Stop{}) {
		return false, stop(f.checkpoint.Stop)
	}
	if !f.site.hasStream(f.name) {
		return false, stopped("it is no longer selected; select it again, promote it with --force, or delete it here")
	}
	progressed, err = f.follow(ctx)
	return progressed && err == nil, f.keepStop(ctx, err)
}

// keepStop stores a stop that lasts as long as the topic.
func (f *follower) keepStop(ctx context.Context, err error) error {
	s, _ := errors.AsType[stop](err)
	switch now := f.task.Now(); {
	case err == nil:
		f.shortSince = time.Time{}
	case s.Cause == causeTruncated && f.shortSince.IsZero():
		f.shortSince = now
	case s.Cause == "", s.Cause == causeTruncated && now.Sub(f.shortSince) < truncationTime:
	default:
		next := f.checkpoint
		next.Stop = mirror.Stop(s)
		return errors.Join(err, f.save(ctx, next))
	}
	return err
}

// store leaves the follower's turn to others while it waits for the next commit of source offsets.
func (f *follower) store(ctx context.Context, all ...connect.Position) error {
	<-f.turns
	defer func() { f.turns <- struct{}{} }()
	return f.positions.Store(ctx, all...)
}

func (f *follower) save(ctx context.Context, c mirror.Checkpoint, with ...connect.Position) error {
	err := f.store(ctx, append(with, connect.Position{Where: mirror.CheckpointName(f.copy.topic.Partition(0)), Note: c.Note()})...)
	if err == nil {
		f.checkpoint = c
	}
	return err
}

func (f *follower) create(ctx context.Context) error {
	f.copy, f.now, f.checkpoint = nil, standing{}, mirror.Checkpoint{}
	if !f.site.hasStream(f.name) {
		return errNoStream // there is nothing to show
	}
	o, err := f.site.source.describe(ctx, f.name, false)
	if err != nil {
		return err
	}
	wanted, err := f.site.newTopic(o)
	if err != nil {
		return stopped("%s", rejection(err))
	}
	if err = f.site.target.Logs.Create(ctx, []mirror.NewTopic{wanted})[0]; err != nil {
		return fmt.Errorf("its topic cannot be created: %w", err)
	}
	f.now.State = mirror.StateCopying
	return nil
}

func (s *site) newTopic(o *original) (mirror.NewTopic, error) {
	t := mirror.NewTopic{
		Name: o.config.Name, Partitions: 1, Settings: map[string]string{},
		Origin: mirror.Origin{Mirror: s.task.Connector, Cluster: mirror.FromJetStream, Topic: identity(o.Created)},
	}
	if o.config.Replicas > 1 { // as in a client's request, 1 is the cluster's default
		t.Replicas = o.config.Replicas
	}
	settings, err := s.target.Streams.Settings(o.config, o.Created, mirror.Topic{})
	for key, value := range settings {
		t.Settings[key] = *value
	}
	return t, err
}

func (f *follower) follow(ctx context.Context) (progressed bool, err error) {
	c := f.copy
	if c.proven.IsZero() {
		r := f.site.target.Logs.Attach(ctx, []mirror.Partition{c.topic.Partition(0)})[0]
		if err = r.Err; err == nil {
			err = c.examine(ctx, r.End)
		}
	} else if c.original.end() == c.end || f.task.Now().Sub(f.now.Checked) > time.Second {
		err = c.look(ctx, false)
	}
	if err == nil {
		err = c.copySettings(ctx)
	}
	if err == nil && f.audit == nil {
		err = f.auditDrops(ctx)
	}
	if err != nil {
		return false, err
	}
	before, goal := c.end, c.original.end()
	if f.completeAt.IsZero() && f.checkpoint.CheckedMs > 0 && f.checkpoint.SourceEnd <= c.end {
		f.completeAt = time.UnixMilli(f.checkpoint.CheckedMs)
	}
	if c.end < goal {
		err = f.copyPage(ctx, goal)
	} else {
		f.completeAt = f.task.Now()
	}
	if f.measure(); err != nil {
		return false, err
	}
	caughtUp := c.end >= goal && f.now.State != mirror.StateFollowing
	if f.audit != nil {
		f.audit.observe(c.original, c.end)
	}
	if caughtUp || !f.task.Now().Before(f.refreshAt) {
		err = f.refresh(ctx)
	} else if f.audit != nil && f.audit.isUrgent(c.original) {
		_ = f.auditDrops(ctx) // the next refresh repeats it, and reports a failure
	}
	if caughtUp && err == nil {
		f.now.State = mirror.StateFollowing
	}
	return c.end > before, err
}

// copyPage appends the next page before end, up to a message that cannot be copied.
func (f *follower) copyPage(ctx context.Context, end record.Offset) (err error) {
	c := f.copy
	p := page{to: c.original.first()}
	if from := max(c.end, p.to); from < end {
		if p, err = c.read(ctx, from, end); err != nil {
			return err
		}
	}
	records := make([]record.Record, 0, len(p.messages))
	var unfit error
	for _, m := range p.messages {
		r, err := recordOf(m, c.prefix, c.topic.Compacted)
		if unfit = err; err != nil {
			p.to = m.offset()
			break
		}
		records = append(records, r)
	}
	if p.to == c.end {
		return unfit
	}
	if err = f.countMissed(ctx, records, min(p.to, c.original.first())); err == nil {
		err = f.append(ctx, records, p.to)
	}
	if err == nil && f.audit != nil {
		f.audit.noteCopied(records, c.original, c.end)
	}
	if err == nil && len(records) > 0 {
		f.now.CopiedRecords, f.now.CopiedBytes = f.now.CopiedRecords+int64(len(records)), f.now.CopiedBytes+int64(p.bytes)
		f.completeAt = time.UnixMilli(records[len(records)-1].TimestampMs)
		f.now.LagMs = max(0, f.task.Now().Sub(f.completeAt).Milliseconds())
	}
	return cmp.Or(err, unfit)
}

// mayHaveLost reports whether messages that are gone from the start of the stream, and were at most so old, may be a loss. Those that are
// acknowledged or replaced are none, so in a stream that replaces messages a limit must be able to have removed them.
func (o *original) mayHaveLost(age time.Duration) bool {
	c, s := &o.config, &o.State
	if o.removesAcknowledged() { // see auditDrops
		return false
	}
	largest := cmp.Or(max(int64(c.MaxMsgSize), 0), nats.MaxPayloadBytes)
	full := c.MaxMsgs > 0 && int64(s.Msgs) >= c.MaxMsgs || c.MaxBytes > 0 && int64(s.Bytes)+largest+storedOverhead > c.MaxBytes
	return !o.replaces() || c.MaxAge > 0 && age >= c.MaxAge || full && c.Discard == jsapi.DiscardOld
}

// replaces reports whether a new message is meant to take the place of older ones, as in a bucket.
func (o *original) replaces() bool {
	return o.config.AllowRollup || o.config.MaxMsgsPerSubject > 0 && o.config.MaxMsgsPerSubject <= maxHistory
}

// countMissed stores how many offsets the source has trimmed before they were read, up to an offset.
func (f *follower) countMissed(ctx context.Context, read []record.Record, to record.Offset) error {
	from := max(f.copy.end, f.checkpoint.SkippedTo)
	missed := int64(to - from)
	for i := range read {
		if read[i].Offset >= from && read[i].Offset < to {
			missed--
		}
	}
	began := f.checkpoint.BeganMs != 0 || f.copy.end > 0
	if !began || missed <= 0 || !f.copy.original.mayHaveLost(f.task.Now().Sub(f.completeAt)) {
		return nil
	}
	f.task.Logger.Warn("messages left the stream before they were copied", "stream", f.name, "records", missed)
	if f.audit != nil {
		f.audit.copied += missed
	}
	next := f.checkpoint
	next.Missed, next.MissedMs, next.SkippedTo = next.Missed+missed, f.task.Now().UnixMilli(), to
	return f.save(ctx, next)
}

func (f *follower) append(ctx context.Context, records []record.Record, to record.Offset) (err error) {
	c := f.copy
	appended := mirror.Copy{Partition: c.topic.Partition(0), End: c.end}
	if c.end == 0 {
		appended.Start = to
		if len(records) > 0 {
			appended.Start = records[0].Offset
		}
	}
	if appended.Frame, err = mirror.Pack(records, to); err == nil {
		err = f.site.target.Logs.Copy(ctx, []mirror.Copy{appended})[0]
	}
	if err == nil {
		c.end = to
	}
	return err
}

// measure updates the lag and the rates from the newest description.
func (f *follower) measure() {
	c, s, now := f.copy, &f.now, f.task.Now()
	s.Checked, s.Offsets = now, int64(c.original.end()-c.original.first())
	if s.LagRecords = max(0, int64(c.original.end()-max(c.end, c.original.first()))); s.LagRecords == 0 {
		s.LagMs = 0
	}
	if took := now.Sub(f.measured.at).Seconds(); took >= 2 {
		if !f.measured.at.IsZero() {
			s.OffsetsPerSecond, s.BytesPerSecond = float64(c.end-f.measured.end)/took, float64(s.CopiedBytes-f.measured.bytes)/took
		}
		f.measured = measure{now, c.end, s.CopiedBytes}
	}
}

// refresh copies the consumers and the removals, and stores a checkpoint. Only a failure of the last keeps messages from being copied.
func (f *follower) refresh(ctx context.Context) error {
	c, s := f.copy, &f.now
	unaligned := f.alignIfDue(ctx)
	r, err := f.consumers.copyAll(ctx)
	s.warnings, s.consumers, s.settled = slices.Concat(r.failures, r.warnings), len(r.copied), true
	if err = errors.Join(err, unaligned, f.warnOfLacks(ctx), f.auditDrops(ctx)); err != nil {
		s.warnings = append(s.warnings, fmt.Sprintf("the consumers or deletions of stream %s are not up to date: %v", f.name, err))
		c.proven = record.TopicID{}
	}
	if f.readTo > 0 {
		s.warnings = append(s.warnings, fmt.Sprintf("stream %s has too many gaps for the source to list, so its deletions are found by reading "+
			"it, now at sequence %d of %d; the promotion finds all", f.name, f.readTo, c.end))
	}
	f.warnOfPostponement()
	if dropped := c.original.droppedWarning(); dropped != "" {
		s.warnings = append(s.warnings, "stream "+f.name+": "+dropped)
	}
	now := f.task.Now()
	defer func() { f.refreshAt = f.task.Now().Add(f.task.Config.Duration(keyRefresh)) }()
	next := f.checkpoint
	next.End, next.SourceStart, next.SourceStable, next.SourceEnd = c.end, c.original.first(), c.original.end(), c.original.end()
	if next == f.checkpoint && now.UnixMilli()-next.CheckedMs < time.Minute.Milliseconds() {
		return nil
	}
	if next.CheckedMs = now.UnixMilli(); next.BeganMs == 0 {
		next.BeganMs = next.CheckedMs
	}
	return f.save(ctx, next)
}

func (f *follower) alignIfDue(ctx context.Context) error {
	c, began := f.copy, f.task.Now()
	if began.Before(f.alignAt) {
		return nil
	}
	// Equal counts prove nothing once the source has removed messages: as many may have been erased or acknowledged here.
	removed := int64(c.original.end()) - int64(c.original.State.Msgs)
	unchanged := c.original.first() <= f.trimmed && removed == f.removed
	if more, err := f.hasMore(ctx); err != nil || !more && unchanged {
		return err
	}
	defer func() { f.alignAt = began.Add(alignShare * f.task.Now().Sub(began)) }()
	f.consumers.outdateSnapshots()
	first := min(c.original.first(), c.end)
	if c.bucketLags() {
		return f.alignLagging(ctx)
	}
	complete, err := c.align(ctx, nil)
	if err != nil {
		return err
	} else if c.bucketLags() {
		return f.alignLagging(ctx)
	}
	if f.trimmed, f.removed = first, removed; complete {
		f.readTo, f.postponedAt = 0, time.Time{}
		return nil
	}
	if more, err := f.hasMore(ctx); err != nil || !more {
		return err
	}
	until := f.task.Now().Add(readingTime)
	more := func(bytes int) bool { return f.throttle(ctx, bytes) == nil && f.task.Now().Before(until) }
	f.readTo, err = c.keepRead(ctx, f.readTo, reading{more: more})
	if c.bucketLags() {
		f.postpone()
	} else if err == nil && f.readTo == c.end {
		f.readTo, f.postponedAt = 0, time.Time{}
	}
	return err
}

// hasMore reports whether the copy may have messages that the original has removed. If not, it ends the reading for them.
func (f *follower) hasMore(ctx context.Context) (bool, error) {
	c := f.copy
	count, _, err := f.site.target.Streams.Count(ctx, c.topic)
	more := count+int64(c.original.end()-c.end) > int64(c.original.State.Msgs)
	if err == nil && !more {
		f.readTo, f.postponedAt = 0, time.Time{}
	}
	return more, err
}

// watch looks for messages beyond the cut, and for removals before it.
func (f *follower) watch(ctx context.Context, t mirror.Topic) (err error) {
	if !f.promoted {
		if err := f.store(ctx, connect.Position{Where: promotedMark + f.name}); err != nil {
			return err
		}
	}
	f.promoted, f.now = true, standing{TopicProgress: mirror.TopicProgress{State: mirror.StatePromoted}, settled: true, looked: f.task.Now()}
	if f.now.BeyondCut, f.now.warnings, err = f.site.beyondCut(ctx, t); err != nil {
		return err
	}
	return f.watchRemovals(ctx, t)
}

// beyondCut counts the sequences that the original of a promoted topic has got since.
func (s *site) beyondCut(ctx context.Context, t mirror.Topic) (n int64, warnings []string, _ error) {
	o, err := s.source.describe(ctx, t.Name, false)
	switch cut := t.Promotion.Cut[0]; {
	case errors.Is(err, errNoStream):
		return 0, nil, nil
	case err != nil:
		return 0, nil, err
	case o.end() < cut || o.end() == cut && o.Created.After(t.Promotion.Time) && o.State.LastTime.After(t.Promotion.Time):
		return 0, []string{fmt.Sprintf("stream %s was recreated or has lost messages at the source, so what it gets there now is neither "+
			"here nor counted; delete it there", t.Name)}, nil
	default:
		return int64(o.end() - cut), nil, nil
	}
}
