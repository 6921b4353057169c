package stream

import (
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// reservationTime bounds how long a slow read holds up other workers. Reservations only save reads: Acquire is correct without.
	reservationTime = 250 * time.Millisecond
	// maxShareWaiting is Config.MaxWaiting for a share group, each of whose members may wait at every partition.
	maxShareWaiting = 10_000

	minReadBytes   = 64 << 10
	blindReadBytes = 1 << 20 // for records of unknown size or density
	// maxReadAround is how many offsets a read for a redelivery spans to reach new records too.
	maxReadAround = 4096
)

// shareState is what a slot keeps in memory for its share group.
type shareState struct {
	settingsVersion uint64
	reservation     uint64 // the newest
	reservedUntil   time.Time

	recordBytes, batchBytes int // averages of the last read

	isolations map[string]isolation // by member id
}

// useShare is use for the queue of a share group, to which it applies the group's settings.
func (c *Core) useShare(g ShareGroup) (*slot, error) {
	s, err := c.use(queue.ShareName(g.ID))
	if err != nil || g.Version <= s.settingsVersion {
		return s, err
	}
	cfg := s.q.Config()
	if err := cfg.CheckShare(s.name); err != nil {
		return nil, err
	}
	if !s.q.Shared() {
		cfg.Share = queue.Share{Group: g.ID, Settings: g.Defaults}
	}
	if !s.q.Shared() || cfg.Share.Settings != g.Settings {
		c.updateQueue(s, cfg.WithShareSettings(g.Settings))
		c.followBounds(s)
		s.version = c.versionOf(s)
	}
	s.settingsVersion = g.Version
	return s, nil
}

func (c *Core) describeShare(req ReqID, d DescribeShare) error {
	s, err := c.use(queue.ShareName(d.Group.ID))
	if err == nil && s.q.Shared() {
		_, err = c.useShare(d.Group)
	}
	if err != nil {
		return err
	}
	described := c.describeQueue(s, 0)
	described.MemberBusy = d.Isolate != "" && s.isolate(c.now, d.Isolate)
	c.reply(req, described)
	return nil
}

func (c *Core) openShare(req ReqID, o OpenShare) error {
	o.From = max(o.From, c.view.LogStart)
	if c.queues[queue.ShareName(o.Group.ID)] == nil {
		if err := c.createShare(o); err != nil {
			return err
		}
	}
	s, err := c.useShare(o.Group)
	if err != nil {
		return err
	}
	if o.Reset {
		c.loseInterest(s)
		s.q.Restart(o.From)
	}
	c.replySaved(req, c.describeQueue(s, 0))
	return nil
}

// createShare creates a queue with StartFirst wherever it begins, so that it can be reset to any offset.
func (c *Core) createShare(o OpenShare) error {
	name, share := queue.ShareName(o.Group.ID), queue.Share{Group: o.Group.ID, Unindexed: c.settings.Stream == nil}
	cfg := queue.Config{MaxWaiting: maxShareWaiting, Share: share}.WithShareSettings(o.Group.Settings)
	if err := cfg.Validate(); err != nil {
		return err
	}
	if objection, why := c.object(nil, name, cfg); objection != NoObjection {
		return fault.New(fault.PolicyViolation, "%s takes no queue for share group %.300q: %s", c.name, o.Group.ID, why).
			WithHint("look at the queues of the topic, and at its stream.config")
	}
	if c.rules().Retention == config.RetainWork { // no other queue could take the earlier records
		o.From = c.index.First()
	}
	s := c.makeQueue(name, cfg, queue.Begin{From: o.From})
	s.unlisted, s.version = true, c.versionOf(s)
	return nil
}

func (c *Core) reserve(w *waiter, r Reserve) error {
	s, err := c.useShare(r.Group)
	if err == nil {
		c.await(w, &taker{Take: Take{Records: r.Records, Wait: r.Wait}, reserves: true, req: w.Req, at: s}, maxShareWaiting)
	}
	return err
}

// grant responds to a Reserve of a queue that is ready, unless another worker has a reservation.
func (c *Core) grant(k *taker) bool {
	s := k.at
	if s.reservedUntil.After(c.now) {
		return false
	}
	s.reservation, s.reservedUntil = s.reservation+1, c.now.Add(reservationTime)
	from, cursor := s.q.Upcoming(c.wall)
	offsets := min(k.Records, maxTakeRecords)
	if from < cursor && cursor-from <= maxReadAround {
		offsets += int(cursor - from)
	}
	bytes := max(offsets*s.recordBytes+s.batchBytes, minReadBytes)
	if s.recordBytes == 0 || len(s.q.Config().Filters) > 0 {
		bytes = max(bytes, blindReadBytes)
	}
	c.dismiss(k, Reserved{Reservation: s.reservation, From: from, Bytes: min(bytes, maxTakeBytes), Committed: s.q.ReadsCommitted()})
	return true
}

// reservationEnd is when waiting workers get their turn at the latest; zero if none waits for a reservation.
func (s *slot) reservationEnd(now time.Time) time.Time {
	if len(s.takers) == 0 || !s.reservedUntil.After(now) {
		return time.Time{}
	}
	return s.reservedUntil
}

func (c *Core) acquire(req ReqID, a Acquire) error {
	s, err := c.useShare(a.Group)
	if err != nil {
		return err
	}
	if s.pins {
		return PinnedQueueError(s.name)
	}
	if a.Reserved.Reservation == s.reservation {
		s.reservedUntil = time.Time{}
	}
	s.measure(a)
	lastIsNext := s.q.LastAttemptIsNext(c.wall)
	got := Acquired{LockDuration: s.q.Config().AckWait, Deferral: s.deferral(c.now, a, lastIsNext)}
	sameLevel := a.Reserved.Committed == s.q.ReadsCommitted() // else the isolation level has changed during the read
	if sameLevel && got.Deferral == NotDeferred {
		if !s.q.Unindexed() {
			c.removeGaps(a.Acquisition)
		}
		a.NoLastAttempt = !lastIsNext // one may follow a gap
		got.Ranges = s.q.Acquire(c.wall, a.Acquisition)
		got.Last = lastIsNext && len(got.Ranges) > 0
	}
	for _, r := range got.Ranges {
		c.out.Counts.Delivered += int(r.To - r.From)
		if r.Count > 1 {
			c.out.Counts.Redelivered += int(r.To - r.From)
		}
	}
	c.reply(req, got)
	return nil
}

// measure notes the sizes that a read has found.
func (s *shareState) measure(a Acquire) {
	offsets := 0
	for _, b := range a.Batches {
		offsets += int(b.To - b.From)
	}
	if offsets > 0 {
		s.recordBytes, s.batchBytes = a.Bytes/offsets+1, a.Bytes/len(a.Batches)
	}
}

// removeGaps removes from the index the records that a read has not found in the log.
func (c *Core) removeGaps(a queue.Acquisition) {
	remove := func(from, to record.Offset) {
		for from < to {
			e, ok := c.index.Next(nil, from)
			if !ok || e.Offset >= to {
				return
			}
			c.index.Remove(e.Offset)
			from = e.Offset + 1
		}
	}
	from := a.Read.From
	for _, b := range a.Batches {
		remove(from, b.From)
		from = b.To
	}
	remove(from, a.Read.To)
}

func (c *Core) acknowledge(req ReqID, a Acknowledge) error {
	s, err := c.useShare(a.Group)
	if err != nil {
		return err
	}
	s.used = c.now
	floor := s.q.Floor().Next
	if a.Release {
		s.noteLeaving(c.now, a.Holder)
	}
	err = s.q.Acknowledge(c.wall, a.Holder, a.Ranges)
	if a.Release {
		s.q.Release(c.wall, a.Holder)
	}
	if err != nil {
		return err
	}
	for _, r := range a.Ranges {
		c.out.Counts.Settled += int(max(r.To-max(r.From, floor), 0))
	}
	if done := (Acknowledged{LockDuration: s.q.Config().AckWait}); len(a.Ranges) == 0 {
		c.reply(req, done)
	} else {
		c.replySaved(req, done)
	}
	return nil
}

// countLosses reports the records that a share group has lost since the last call.
func (c *Core) countLosses(s *slot) {
	lost := s.q.NewLosses()
	if !s.q.Shared() {
		return
	}
	c.out.Counts.Dropped += int(lost.Dropped)
	c.out.Counts.Removed += int(lost.Removed)
	if offsets := s.q.NewlyDropped(); len(offsets) > 0 {
		c.out.Drops = append(c.out.Drops, Drop{Group: s.q.Config().Share.Group, Offsets: offsets})
	}
}
