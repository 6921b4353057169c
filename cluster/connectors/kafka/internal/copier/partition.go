package copier

import (
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var retries = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}

const (
	// maxRefetchDelay is the longest pause before a batch that cannot be copied is fetched again.
	maxRefetchDelay = 5 * time.Minute
	// defaultTombstoneTime is the default of delete.retention.ms in both clusters.
	defaultTombstoneTime = 24 * time.Hour
	// settingsDelay is how long the copy's settings may take to follow the other cluster's, beyond some refresh intervals.
	settingsDelay = time.Minute
	// longAgoMs stands for a time that is not known, where an early one is the safe guess.
	longAgoMs = 1
)

var noLeader = site.Leadership{Leader: site.NoLeader, Epoch: record.NoEpoch}

type phase uint8

const (
	detached phase = iota
	attaching
	unchecked
	examining
	fetching
	closed // its topic is promoted or deleted
)

// topic is a mirrored topic of which the task owns partitions.
type topic struct {
	mirror.Topic
	selected bool
	parts    []*partition
	refresh  time.Duration // how often a stopped partition is examined

	sourceID     record.TopicID
	missingSince time.Time  // in the other cluster's metadata
	diverged     *partition // stops the others too
	elsewhere    string     // the reason of such a partition of another task
}

// replaced returns why all partitions of the topic are stopped, or "".
func (t *topic) replaced() string {
	if t.diverged != nil {
		return t.diverged.Stop.Reason
	}
	return t.elsewhere
}

// tombstoneTime returns for how long compaction keeps the tombstones of a topic.
func tombstoneTime(t mirror.Topic) time.Duration {
	ms, err := strconv.ParseInt(t.Settings["delete.retention.ms"], 10, 64)
	if err != nil || ms < 0 {
		return defaultTombstoneTime
	}
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(ms, century.Milliseconds())) * time.Millisecond
}

// trouble is a fault that is retried.
type trouble struct {
	reason   string
	local    bool // in this cluster, so a fetch does not end it
	since    time.Time
	attempts int
}

// partition decides what is fetched and appended for one partition. Its methods take the results of requests, and do no I/O.
//
// Invariant: End, the frame being appended, the queued frame and next follow each other without a gap.
type partition struct {
	mirror.Partition
	topic *topic
	// Checkpoint is current, except for the times that checkpoint fills in.
	mirror.Checkpoint

	phase   phase
	leader  site.Leadership
	retryAt time.Time
	trouble trouble

	start     record.Offset // of the local partition
	next      record.Offset // of the next fetch
	queued    *frame
	appending time.Time // since when; zero: no append is in flight
	careful   bool      // see pack
	open      unfinished
	riskiest  hole

	ungroupedSince time.Time // zero unless it was found without records and without its groups, and still lacks those

	// When it was last examined, where it ended then, and where the last batch begins that was found equal.
	examinedAt            time.Time
	examinedEnd, agreedAt record.Offset

	// revision counts the changes that must be durable before the next append.
	revision, durable int
	urgent            bool // it has changes that should not wait for the next round of checkpoints

	checked    time.Time // when the source's offsets were last seen
	arrivals   arrivals
	newestMs   int64
	heldSince  time.Time // by an open transaction at SourceStable
	advancedAt time.Time
	caughtUp   bool
	catchUpAt  record.Offset // it has caught up when it ends here; -1: not known yet
	refetchAt  time.Time
	refetches  int
	copied     tally

	links
}

// hole is a fetch from which compaction had removed offsets.
type hole struct {
	at     time.Time
	behind time.Duration // for how long the copy had not been complete then
}

// tally counts what a task attempt has copied.
type tally struct{ offsets, records, bytes int64 }

func newPartition(t *topic, n int, stored mirror.Checkpoint) *partition {
	p := &partition{Partition: t.Partition(n), topic: t, Checkpoint: stored, leader: noLeader, catchUpAt: -1}
	p.checked, p.arrivals.complete, p.saved = timeOf(stored.CheckedMs), timeOf(stored.CompleteMs), stored
	if stored.OldestMs != 0 && stored.SourceEnd > stored.End {
		p.arrivals.sightings, p.newestMs = []sighting{{stored.SourceEnd, p.checked}}, stored.OldestMs
	}
	p.logged = loggedStateOf(stored)
	if t.parts = append(t.parts, p); p.Stop.Cause != "" {
		t.findDiverged()
	}
	return p
}

func (t *topic) findDiverged() {
	t.diverged = nil
	for _, p := range t.parts {
		if cause := Cause(p.Stop.Cause); cause.stopsTopic(t.Topic) {
			t.diverged = p
			return
		}
	}
}

func (p *partition) checkpoint() mirror.Checkpoint {
	c := p.Checkpoint
	c.CheckedMs, c.CompleteMs, c.OldestMs = millis(p.checked), millis(p.arrivals.complete), millis(p.arrivals.oldest(p.newestMs))
	return c
}

func (p *partition) idle() bool { return p.queued == nil && p.appending.IsZero() }

func (p *partition) wait(now time.Time, reason string, local bool) {
	if p.trouble.attempts == 0 {
		p.trouble.since, p.urgent = now, true // the lag may be the last that is ever known
	}
	p.retryAt = now.Add(retries.Delay(p.trouble.attempts))
	p.trouble.reason, p.trouble.local, p.trouble.attempts = reason, local, p.trouble.attempts+1
}

// recheck ends the fetches, and voids an examination in flight. What is queued was fetched before the break, and is still appended.
func (p *partition) recheck() {
	if p.phase == examining || p.phase == fetching {
		p.phase = unchecked
	}
}

// sourceFailed takes any error of the other cluster. Asking for the leader anew also checks the cluster's and the topic's ID.
func (p *partition) sourceFailed(now time.Time, err error) {
	p.recheck()
	p.wait(now, sourceReason(p.leader.Leader, err), false)
	p.leader = noLeader
}

func (p *partition) discard() {
	if p.queued != nil {
		p.next, p.queued, p.open = p.queued.from, nil, nil
	}
}

func (p *partition) detach() {
	if p.discard(); p.phase != closed {
		p.phase, p.open = detached, nil
	}
}

func (p *partition) localFailed(now time.Time, reason string) {
	p.detach()
	p.wait(now, reason, true)
}

func (p *partition) setStop(stop mirror.Stop) {
	if stop != p.Stop {
		p.Stop, p.urgent = stop, true
		p.topic.findDiverged()
	}
}

// halt ends the copying until an examination allows it again.
func (p *partition) halt(now time.Time) {
	p.recheck()
	p.retryAt, p.trouble = now.Add(p.topic.refresh), trouble{}
}

func (p *partition) attached(now time.Time, r mirror.Range) {
	if r.Err != nil {
		p.localFailed(now, localReason(r.Err))
		return
	}
	p.phase, p.start, p.next = unchecked, r.Start, r.End
	p.reach(r.End)
}

func (p *partition) reach(end record.Offset) {
	p.End = end
	p.arrivals.reach(end)
	if p.catchUpAt >= 0 && end >= p.catchUpAt {
		p.caughtUp, p.catchUpAt, p.urgent = true, -1, true
	}
}

// listed takes the partition's entry in the other cluster's metadata.
func (p *partition) listed(now time.Time, leader site.Leadership) {
	// Brokers learn of a new leader one after the other. If the epochs have really gone back, the next fetch fails.
	if stale := leader.Epoch != record.NoEpoch && leader.Epoch < p.leader.Epoch; stale {
		return
	}
	if leader.Leader != p.leader.Leader || leader.Epoch != p.leader.Epoch {
		p.recheck()
	}
	if p.leader = leader; leader.Leader == site.NoLeader {
		p.sourceFailed(now, kerr.LeaderNotAvailable)
	}
}

func (p *partition) subject() *subject {
	s := newSubject(p.topic.Topic, p.Number, p.topic.sourceID, p.Checkpoint)
	s.leader, s.agreedAt = p.leader, p.agreedAt
	return &s
}

// examined takes a finding, and reports whether the partition itself could go on. resume follows when all findings are taken.
func (p *partition) examined(now time.Time, s *subject) bool {
	switch {
	case s.here.Err != nil:
		p.localFailed(now, localReason(s.here.Err))
		return false
	case s.here.End != p.End:
		p.localFailed(now, localReason(mirror.ErrMoved))
		return false
	case s.there.Err != nil:
		p.sourceFailed(now, s.there.Err)
		return false
	}
	p.start = s.here.Start
	p.setStop(stopAfter(p.Stop, p.topic.Topic, s))
	if p.Stop.Cause != "" && Cause(p.Stop.Cause) != Uncopyable {
		p.halt(now) // the offsets are those of another log, and say nothing about the lag
		return false
	}
	p.see(now, s.there.Start, s.there.Stable, s.there.End)
	p.examinedAt = now
	p.noteAgreement(s)
	return true
}

func (p *partition) resume(now time.Time, s *subject) {
	if p.topic.replaced() != "" || p.Stop.Cause != "" && now.Before(p.refetchAt) {
		p.halt(now)
		return
	}
	if s.unproven() && p.End > p.UnprovenTo {
		p.UnprovenTo, p.UnprovenMs = p.End, millis(now)
		p.revision++
	}
	if p.SourceStart > p.End {
		p.skip(now, s.firstStart)
	}
	if p.BeganMs == 0 {
		if p.BeganMs = millis(now); p.End > 0 { // the checkpoint is lost
			p.BeganMs = longAgoMs
		}
		p.revision++
	}
	if s.ungrouped && p.ungroupedSince.IsZero() {
		p.ungroupedSince = now
	}
	p.phase, p.advancedAt = fetching, now
}

// skip continues at the source's start. That is no loss up to where the log started when the mirror first saw it, if only markers are
// gone, or if an application has purged what it has processed.
func (p *partition) skip(now time.Time, firstStart record.Offset) {
	counted := max(p.End, p.SkippedTo, firstStart) // a crash may have come between the checkpoint and the append
	if p.SourceStart > counted && !p.open.fill(p.End, p.SourceStart) && !site.IsPurged(p.topic.Topic) {
		p.Missed, p.MissedMs = p.Missed+int64(p.SourceStart-counted), millis(now)
	}
	f := skipFrame(p.End, p.SourceStart)
	p.SkippedTo, p.queued, p.next, p.open = max(p.SkippedTo, f.to), &f, f.to, nil
	p.revision++
}

func (p *partition) see(now time.Time, start, stable, end record.Offset) {
	if stable >= end {
		p.heldSince = time.Time{}
	} else if stable != p.SourceStable || p.heldSince.IsZero() {
		p.heldSince = now
	}
	if p.next >= p.SourceStable {
		p.advancedAt = now // it had nothing to fetch until now
	}
	p.SourceStart, p.SourceStable, p.SourceEnd = start, stable, end
	p.confirm(now)
}

// confirm notes that the source's offsets were still the same at a time.
func (p *partition) confirm(at time.Time) {
	p.checked = at
	p.arrivals.see(at, p.SourceEnd, p.End)
}

// fetched takes the result of a fetch at next. No frame may be queued.
func (p *partition) fetched(now time.Time, r *fetchedPartition) {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		p.sourceFailed(now, err)
		return
	}
	behind := p.incompleteFor(now)
	f, bad := pack(r, p.next, p.careful || p.Stop.Cause != "", &p.open)
	// A server may move a fetch to its start without an error. The examination counts what that would skip.
	if start := record.Offset(r.LogStartOffset); start > p.next && (f.holes || f.bytes == nil) {
		p.open = nil
		p.sourceFailed(now, kerr.OffsetOutOfRange)
		return
	}
	p.see(now, max(p.SourceStart, record.Offset(r.LogStartOffset)), site.StableOf(r), record.Offset(r.HighWatermark))
	if f.bytes != nil {
		p.enqueue(now, f, behind)
	}
	if nothingToAppend := p.idle() && p.End >= p.SourceStable; !p.trouble.local || nothingToAppend {
		p.trouble = trouble{}
	}
	if !p.caughtUp && p.catchUpAt < 0 && p.next >= p.SourceStable {
		p.catchUpAt = p.next
		p.reach(p.End)
	}
	if bad != nil {
		p.stopAt(now, bad)
	}
}

func (p *partition) stopAt(now time.Time, bad *site.BadBatch) {
	p.setStop(uncopyableStop(p.topic.Topic, p.Number, bad))
	p.refetchAt, p.refetches = now.Add(backoff.Policy{Min: p.topic.refresh, Max: maxRefetchDelay}.Delay(p.refetches)), p.refetches+1
	p.halt(now)
}

func (p *partition) enqueue(now time.Time, f frame, behind time.Duration) {
	if f.holes { // without one, every offset has been fetched, and so every tombstone
		if behind >= p.riskiest.behind || !p.isRecent(now, p.riskiest) {
			p.riskiest = hole{now, behind}
		}
		p.judgeHoles(now)
	}
	if 0 <= f.epoch && f.epoch <= p.leader.Epoch {
		// After a crash, only the epoch of the copy's last offset can rule out a truncation.
		p.urgent = p.urgent || p.EpochEnd == 0 || f.epoch != p.Epoch
		p.Epoch, p.EpochEnd = f.epoch, f.to
	}
	p.queued, p.next, p.advancedAt = &f, f.to, now
}

func (p *partition) isRecent(now time.Time, h hole) bool {
	return now.Sub(h.at) <= settingsDelay+3*p.topic.refresh
}

// judgeHoles is also called when the topic's settings have changed: after a pause, records may arrive before the settings under which the
// other cluster has compacted them.
func (p *partition) judgeHoles(now time.Time) {
	if !p.Tombstones && p.isRecent(now, p.riskiest) && p.topic.outlastsTombstones(p.riskiest.behind) {
		p.Tombstones = true
		p.revision++
	}
}

// incompleteFor returns how long ago a tombstone may have been written, or first cleaned, that is not fetched yet although its key is.
// That was after the copy was last complete, and after it began.
func (p *partition) incompleteFor(now time.Time) time.Duration {
	if hasNoKeys := max(p.End, p.next) <= max(p.start, p.SkippedTo); hasNoKeys || p.BeganMs == 0 {
		return 0
	}
	return now.Sub(timeOf(max(p.BeganMs, millis(p.arrivals.complete))))
}

func (t *topic) outlastsTombstones(d time.Duration) bool {
	return t.Compacted && d > tombstoneTime(t.Topic)
}

// overdue reports whether compaction may have removed such a tombstone.
func (p *partition) overdue(now time.Time) bool {
	return p.topic.outlastsTombstones(p.incompleteFor(now))
}

// take returns the queued frame if it may be appended now.
func (p *partition) take(now time.Time) *frame {
	f := p.queued
	if f == nil || !p.appending.IsZero() || p.durable < p.revision {
		return nil
	}
	p.queued, p.appending = nil, now
	return f
}

// schemaError is the error of an append that was not tried, because the schemas of its records may be missing.
type schemaError struct{ error }

func (p *partition) appended(now time.Time, f *frame, size int, err error) {
	p.appending = time.Time{}
	if schemas, ok := errors.AsType[schemaError](err); ok {
		p.localFailed(now, schemas.Error())
		return
	}
	// The first rejection has the records decoded, so that the batches before the bad one are still copied.
	if rejected := isRejection(err); rejected && f.decoded {
		p.detach()
		p.stopAt(now, &site.BadBatch{Offset: f.from, Why: "or one after it is rejected by this cluster: " + err.Error()})
		return
	} else if err != nil {
		p.careful = p.careful || rejected
		p.localFailed(now, localReason(err))
		return
	}
	if Cause(p.Stop.Cause) == Uncopyable && f.to > p.Stop.Offset {
		p.setStop(mirror.Stop{})
		p.refetches = 0
	}
	wasOverdue := p.overdue(now)
	if p.reach(f.to); wasOverdue && !p.overdue(now) {
		p.urgent = true // a promotion judges by the checkpoint
	}
	if p.careful = false; p.trouble.local {
		p.trouble = trouble{}
	}
	if f.records > 0 {
		p.newestMs = f.newestMs
	}
	if !f.skips {
		p.copied = tally{p.copied.offsets + int64(f.to-f.from), p.copied.records + f.records, p.copied.bytes + int64(size)}
	}
}

func isRejection(err error) bool {
	switch fault.CodeOf(err) {
	case fault.InvalidRecord, fault.CorruptRecord, fault.RecordTooLarge, fault.RecordListTooLarge, fault.UnsupportedCompression,
		fault.UnsupportedFormat:
		return true
	}
	return false
}

// hasUnproven reports whether the copy has records that may be those of another log, and so the only ones.
func (p *partition) hasUnproven() bool { return p.UnprovenTo > p.start }

// forgetUnproven tells those who have only the checkpoint that the records are gone, once the warning has been shown for its time.
func (p *partition) forgetUnproven(now time.Time) {
	if p.UnprovenMs != 0 && !p.hasUnproven() && now.Sub(timeOf(p.UnprovenMs)) >= messages.LossTime {
		p.UnprovenMs, p.urgent = 0, true
	}
}

// trimTo returns the offset to which the local start should move, or 0.
func (p *partition) trimTo() record.Offset {
	if to := min(p.SourceStart, p.End); p.phase == fetching && p.durable >= p.revision && to > p.start && !p.hasUnproven() {
		return to
	}
	return 0
}
