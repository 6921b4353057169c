package copier

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// troubleTime is how long a fault may last before it is a warning. A leader change takes less.
	troubleTime = 3 * time.Second
	// silenceTime is how long a request may take before its partitions count as waiting.
	silenceTime = 5 * time.Second
	// A transaction that has been open for heldTime is shown. After hangingTime, the longest timeout that Kafka allows by default, it
	// is a warning.
	heldTime, hangingTime = 2 * time.Second, 15 * time.Minute
	// stallTime is how long a broker may leave a partition's records out of responses that have room.
	stallTime = 10 * time.Second
	// rateTime is the time constant of the rates.
	rateTime = 3 * time.Second
)

// report is immutable.
type report struct {
	topics   []mirror.TopicProgress
	warnings []string
	doubts   map[string]string
}

// Warnings implements site.Part.
func (c *copier) Warnings() []string { return slices.Clone(c.report.Load().warnings) }

// Report implements site.Part.
func (c *copier) Report(p *mirror.Progress) {
	r := c.report.Load()
	p.Topics = append(p.Topics, r.topics...)
	p.AddDoubts(r.doubts)
}

// meter is what the exponential averages of all partitions share.
type meter struct {
	at      time.Time
	seconds float64 // since the previous report
	decay   float64
	weight  float64 // of all reports so far, which keeps the first rates from being too low
}

// rates are a partition's weighted sums.
type rates struct {
	counted        tally
	offsets, bytes float64
}

func (m *meter) advance(now time.Time) {
	if m.at.IsZero() {
		m.at = now.Add(-tick)
	}
	m.at, m.seconds = now, max(now.Sub(m.at), time.Millisecond).Seconds()
	m.decay = math.Exp(-m.seconds / rateTime.Seconds())
	m.weight = m.weight*m.decay + 1 - m.decay
}

func (m *meter) measure(r *rates, copied tally) (offsets, bytes float64) {
	r.offsets = r.offsets*m.decay + float64(copied.offsets-r.counted.offsets)/m.seconds*(1-m.decay)
	r.bytes = r.bytes*m.decay + float64(copied.bytes-r.counted.bytes)/m.seconds*(1-m.decay)
	if r.counted = copied; r.offsets < 0.01 {
		r.offsets, r.bytes = 0, 0
	}
	return r.offsets / m.weight, r.bytes / m.weight
}

// waiters counts the partitions that wait for one reason.
type waiters struct {
	first mirror.Partition
	count int
}

// warningSet gathers the warnings of one report.
type warningSet struct {
	texts  map[string]bool
	waits  map[string]waiters
	doubts map[string]string // the first of each topic
}

func (w *warningSet) add(p *partition, text string) {
	w.texts[text] = true
	w.doubt(p, text)
}

func (w *warningSet) doubt(p *partition, text string) {
	if w.doubts[p.Topic] == "" {
		w.doubts[p.Topic] = text
	}
}

func (w *warningSet) wait(p *partition, reason string) {
	w.doubt(p, "the copy waits: "+reason)
	g := w.waits[reason]
	if g.count++; g.count == 1 {
		g.first = p.Partition
	}
	w.waits[reason] = g
}

func (w *warningSet) sorted() []string {
	for reason, g := range w.waits {
		others := ""
		if g.count > 1 {
			others = " and " + site.Count(g.count-1, "other partition")
		}
		w.texts[fmt.Sprintf("the copy of %s/%d%s waits: %s", g.first.Topic, g.first.Number, others, reason)] = true
	}
	return slices.Sorted(maps.Keys(w.texts))
}

func (c *copier) publish(now time.Time) {
	c.meter.advance(now)
	warnings := warningSet{map[string]bool{}, map[string]waiters{}, map[string]string{}}
	all := make([]mirror.TopicProgress, 0, len(c.ordered))
	for _, t := range c.ordered {
		first := len(all)
		for _, p := range t.parts {
			one := p.progress(now)
			one.OffsetsPerSecond, one.BytesPerSecond = c.meter.measure(&p.rates, p.copied)
			one.State, one.Reason = c.stateOf(now, p, &warnings)
			if i := slices.IndexFunc(all[first:], func(o mirror.TopicProgress) bool { return o.State == one.State }); i >= 0 {
				all[first+i].Include(one)
			} else {
				all = append(all, one)
			}
			p.warnOfLosses(now, &warnings)
			c.log(p)
		}
	}
	c.report.Store(&report{all, warnings.sorted(), warnings.doubts})
}

// progress returns the figures of a partition.
func (p *partition) progress(now time.Time) mirror.TopicProgress {
	one := mirror.TopicProgress{
		Name: p.Topic, Partitions: 1, Checked: p.checked, Missed: p.Missed, CopiedRecords: p.copied.records, CopiedBytes: p.copied.bytes,
		Offsets: int64(max(0, p.SourceEnd-p.SourceStart)), LagRecords: int64(max(0, p.SourceEnd-max(p.End, p.SourceStart))),
	}
	if oldest := p.arrivals.oldest(p.newestMs); !oldest.IsZero() {
		one.LagMs = max(0, now.Sub(oldest).Milliseconds())
	} else if unseen := now.Sub(p.checked); !p.checked.IsZero() && (p.phase != fetching || unseen > closeWatch) {
		one.LagMs = max(0, unseen.Milliseconds()) // a record may have come right after the last look
	}
	return one
}

// stateOf also adds the warning of that state, if it has one.
func (c *copier) stateOf(now time.Time, p *partition, w *warningSet) (mirror.State, string) {
	switch t := p.topic; {
	case !t.selected:
		return mirror.StateStopped, unselectedReason(t.Topic)
	case p.Stop.Cause != "":
		w.add(p, p.Stop.Reason)
		return mirror.StateStopped, p.Stop.Reason
	case t.replaced() != "":
		return mirror.StateStopped, t.replaced()
	case p.trouble.attempts > 0:
		if now.Sub(p.trouble.since) >= troubleTime {
			w.wait(p, p.trouble.reason)
		}
		return mirror.StateWaiting, p.trouble.reason
	}
	if reason := c.silence(now, p); reason != "" {
		w.wait(p, reason)
		return mirror.StateWaiting, reason
	}
	if p.awaitsGroups(now) && now.Sub(p.ungroupedSince) >= troubleTime {
		return mirror.StateWaiting, groupsReason
	}
	if held := now.Sub(p.heldSince); !p.heldSince.IsZero() && p.End >= p.SourceStable && held >= heldTime {
		reason := heldReason(p.Partition, p.SourceStable, held)
		if held >= hangingTime {
			w.add(p, heldReason(p.Partition, p.SourceStable, held.Truncate(hangingTime)))
		}
		return mirror.StateWaiting, reason
	}
	if p.caughtUp {
		return mirror.StateFollowing, ""
	}
	return mirror.StateCopying, ""
}

var errSilent = errors.New("it does not respond")

// silence returns why a partition gets nowhere although no request has failed, or "".
func (c *copier) silence(now time.Time, p *partition) string {
	b := p.broker
	switch {
	case !p.appending.IsZero() && now.Sub(p.appending) > silenceTime:
		return "this cluster is slow to take the records, or to copy their schemas. See `millstream cluster health`"
	case p.phase == attaching && now.Sub(p.attachingSince) > silenceTime:
		return localReason(errSilent)
	case p.phase == examining && now.Sub(c.broker(p.leader.Leader).examiningSince) > 2*silenceTime:
		return fmt.Sprintf("its end is being compared with broker %d of the other cluster, and one of the two is slow", p.leader.Leader)
	case p.slot == nil:
	case b.fetching && now.Sub(b.sentAt) > silenceTime:
		return sourceReason(b.id, errSilent)
	case p.next < p.SourceStable && b.confirmed.Sub(p.advancedAt) > stallTime && b.confirmed.Sub(b.fullAt) > stallTime:
		return stalledReason(p.Partition, p.next, p.SourceStable)
	}
	return ""
}

func (p *partition) warnOfLosses(now time.Time, w *warningSet) {
	if !p.topic.selected {
		return
	}
	if p.Missed > 0 && now.Sub(timeOf(p.MissedMs)) < messages.LossTime {
		w.add(p, missedWarning(p.Partition, p.Checkpoint))
	}
	if p.hasUnproven() || now.Sub(timeOf(p.UnprovenMs)) < messages.LossTime {
		w.add(p, unprovenWarning(p.topic.Topic, p.Number, p.UnprovenTo))
	}
	if !p.ungroupedSince.IsZero() && !p.awaitsGroups(now) {
		w.add(p, groupsWarning)
	}
	// An open transaction holds compaction back too.
	if behind := p.End < p.SourceStable || now.Sub(p.checked) > silenceTime; p.Tombstones {
		w.add(p, tombstonesWarning(p.topic.Topic, p.Number))
	} else if behind && p.Stop.Cause == "" && p.overdue(now) {
		w.add(p, overdueWarning(p.topic.Topic, p.Number))
	}
	if p.trimErr != nil && p.trimTo() > 0 && !errors.Is(p.trimErr, mirror.ErrNotMirrored) {
		w.add(p, fmt.Sprintf("records of topic %s that the other cluster has deleted cannot be deleted here: %v. The mirror retries",
			p.Topic, p.trimErr))
	}
}

// loggedState is what the log has said about a partition.
type loggedState struct {
	cause      string
	missed     int64
	tombstones bool
	unprovenMs int64
}

func loggedStateOf(c mirror.Checkpoint) loggedState {
	return loggedState{c.Stop.Cause, c.Missed, c.Tombstones, c.UnprovenMs}
}

// log leaves out outages, which would take a line for each partition.
func (c *copier) log(p *partition) {
	now := loggedStateOf(p.Checkpoint)
	if now == p.logged {
		return
	}
	log := c.env.Task.Logger.With("topic", p.Topic, "partition", p.Number)
	if now.cause != p.logged.cause && now.cause == "" {
		log.Info("mirrored partition is copied again", "offset", p.End)
	} else if now.cause != p.logged.cause {
		log.Error("mirrored partition has stopped", "offset", p.End, "err", p.Stop.Reason)
	}
	if now.missed > p.logged.missed {
		log.Warn("the other cluster has deleted records before they were mirrored", "offset", p.SkippedTo, "records", now.missed-p.logged.missed)
	}
	if now.tombstones && !p.logged.tombstones {
		log.Error("mirrored partition may have missed tombstones", "offset", p.End)
	}
	if now.unprovenMs != p.logged.unprovenMs && now.unprovenMs != 0 {
		log.Warn("mirrored partition may have been truncated or recreated in the other cluster", "offset", p.UnprovenTo)
	}
	p.logged = now
}
