package streams

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// maxLoggedOffsets bounds a log line about dropped records.
const maxLoggedOffsets = 100

// shortageIDs is stream.Settings.ShortageIDs: about 1,700 messages a second in the default duplicate window.
const shortageIDs = 200_000

// ports returns the dependencies of one incarnation of a stream.
func (h *Host) ports(id actors.Identity) streamactor.Ports {
	p := h.led(id)
	if p == nil || p.Ref() == nil {
		return streamactor.Ports{}
	}
	incarnation, term := h.incarnations.Add(1), record.Epoch(id.Epoch)
	log, rows := partitionLog{h.c.Broker, p, *p.Ref(), term}, &rowStore{c: &h.c, p: p, term: term}
	return streamactor.Ports{
		Name: p.Name(), Topic: p.Partition().Topic, Settings: h.settings(p), Ahead: h.c.Ahead,
		View: log.view, Fetch: log.fetch, Append: log.append, Trim: log.trim, Republish: h.republisher(p),
		Skip: func(to record.Offset, deadline time.Time, done func(error)) { log.skip(to, h.c.Now(), deadline, done) },
		Load: func(deadline time.Time, done func([]state.StateRow, error)) {
			if !h.c.KnowsClock() { // without its rows, a stream expires nothing
				done(nil, fault.New(fault.LeaderNotAvailable, "the leader of %s has heard no other node's clock yet", p.Name()))
				return
			}
			rows.load(deadline, done)
		},
		Save: rows.save, Keep: log.keep, ReadOrigin: (&originReader{h: h, target: p}).read,
		Charge: func(c stream.Charge) { h.c.Owners.Charge(c.Owner, c.Bytes) },
		CopyWarning: func(why string) {
			h.c.Logger.Warn("stream's mirror or source needs attention", "topic", p.Topic().Name, "err", why)
		},
		Bury: func(b stream.Bury, deadline time.Time, done func(error)) {
			(&deadLetterWriter{c: &h.c, from: p, bury: b, deadline: deadline, done: done}).begin()
		},
		Cache:  func(wipe bool) (index.Cache, error) { return h.caches.open(id.Name, incarnation, wipe) },
		Count:  h.c.Count,
		Missed: func(m stream.MissedBy) { h.missed.note(leaderTerm{p.ID(), term}, m) },
		Events: h.eventsOf(p),
		BadSchedule: func(b stream.BadSchedule) {
			h.c.Logger.Warn("schedule will not fire; publish it again with valid headers, or install its time zone on this node",
				"topic", p.Topic().Name, "offset", b.Offset, "err", b.Err)
		},
		Dropped: func(d stream.Drop) {
			h.c.Logger.Warn("share group dropped records at its delivery limit", "group", d.Group, "topic", p.Topic().Name,
				"partition", p.Partition().Partition, "records", len(d.Offsets), "offsets", d.Offsets[:min(len(d.Offsets), maxLoggedOffsets)])
		},
	}
}

// settings returns a reader of the topic's current settings, for one incarnation. A deleted topic keeps its last settings.
func (h *Host) settings(p broker.LocalReplica) func() stream.Settings {
	number := p.Partition().Partition
	topic, settings := p.Topic(), h.settingsOf(p.Topic(), number)
	var table *placement.Table
	return func() stream.Settings {
		if current := h.c.Table(); current != table {
			if t := current.ByID[p.Partition().Topic]; t != nil && t != topic {
				topic, settings = t, h.settingsOf(t, number)
			}
			table, settings.StoresMissed = current, meta.KnowLosses(current) == nil
			settings.StoresGaps = meta.KnowMirrors(current) == nil // so before any log can be copied
			settings.StoresRollups = meta.KnowPublishing(current) == nil
		}
		settings.Shortage = h.c.Shortage()
		return settings
	}
}

func (h *Host) settingsOf(t *placement.Topic, p record.Partition) stream.Settings {
	c := &t.Config
	s := stream.Settings{
		Name:   streamName(t.Name),
		Stream: c.Stream, Prefix: c.SubjectPrefix(t.Name), Limits: index.LimitsOf(c), MaxBatchBytes: c.MaxMessageBytes,
		MaxSubjects: h.c.MaxSubjects, ShortageIDs: shortageIDs, Mirrored: t.Mirrored(), FirstCopied: t.FirstCopied(p),
		Imported:  t.Mirror != nil,
		Compacted: c.Compact, TombstonesFor: time.Duration(min(c.DeleteRetentionMs, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
	}
	s.Limits.Markers = s.Limits.Markers && !s.Mirrored // those of the other cluster are copied
	if s.Mirrored && t.Mirror.Cluster == placement.FromJetStream {
		s.Limits = limitsOfCopy(s.Limits, c)
	}
	return s
}

// streamName returns the name by which NATS clients know a topic.
func streamName(topic string) string { return strings.ReplaceAll(topic, ".", "_") }

// limitsOfCopy leaves out the limits that count records. The copy learns of deletions and acknowledgements later than the original, so it
// would evict old records for which the original had room. The mirror removes what the original has evicted.
func limitsOfCopy(l index.Limits, c *config.Topic) index.Limits {
	l.MaxRecords, l.MaxBytes = 0, 0
	if s := c.Stream; s != nil && !c.Compact && (!s.DenyDelete || s.Retention != config.RetainToLimits) {
		l.MaxPerSubject = 0
	}
	return l
}

// partitionLog is a stream's partition, in one term of its local replica.
type partitionLog struct {
	broker  *broker.Broker
	p       broker.LocalReplica
	replica actors.Ref
	term    record.Epoch
}

func (l partitionLog) view() stream.View {
	v := l.p.View()
	if v == nil {
		return stream.View{}
	}
	return stream.View{
		Leads: v.Leader && v.Ready && v.Epoch == l.term, LogStart: v.Earliest(), LastStable: v.LastStable, End: v.LogEnd,
		Open: v.LastStable < v.HighWatermark, HighWatermark: v.HighWatermark, Term: l.term, TermStart: broker.EndOfTerm(v, l.term-1),
	}
}

// fetch borrows no buffers, so its response needs no release.
func (l partitionLog) fetch(f stream.Fetch, deadline time.Time, done func([][]byte, error)) (cancel func()) {
	return l.broker.Fetch(broker.Fetch{
		MinBytes: 1, MaxBytes: f.MaxBytes, Deadline: deadline, ReadCommitted: !f.Uncommitted,
		Partitions: []broker.FetchPartition{{
			TopicID: l.p.Partition().Topic, Partition: l.p.Partition().Partition, From: f.From, MaxBytes: f.MaxBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}},
	}, func(a broker.Fetched) { done(a.Partitions[0].Batches, a.Partitions[0].Err) })
}

func (l partitionLog) append(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(record.Offset, error)) {
	if err := l.checkWritable(); err != nil {
		done(0, err)
		return
	}
	m := partition.Append{Acks: -1, Epoch: l.term, Frame: frame, ExpectEnd: expectEnd, Deadline: deadline}
	broker.Ask(l.replica, deadline, m, func(a partition.Reply, err error) { done(a.Base, cmp.Or(err, a.Err)) })
}

// skip appends a batch without records just before an offset, as compaction leaves them.
func (l partitionLog) skip(to record.Offset, now, deadline time.Time, done func(error)) {
	if err := l.checkWritable(); err != nil {
		done(err)
		return
	}
	var b record.Builder
	_ = b.Append(&record.Record{TimestampMs: now.UnixMilli()}) // fails only beyond 2 GiB
	frame := record.Batch(b.Frame()).AppendEmptied(make([]byte, state.FrameRoom))
	record.Batch(frame[state.FrameRoom:]).SetBaseOffset(to - 1)
	m := partition.Append{
		Acks: -1, Epoch: l.term, Frame: frame, ExpectEnd: new(record.Offset(0)), Deadline: deadline,
		Keep: true, KeepEpoch: math.MaxInt16, // the fence of a promotion is for mirrors
	}
	broker.Ask(l.replica, deadline, m, func(a partition.Reply, err error) { done(cmp.Or(err, a.Err)) })
}

func (l partitionLog) trim(to record.Offset, deadline time.Time, done func(error)) {
	if err := l.checkWritable(); err != nil {
		done(err)
		return
	}
	broker.Ask(l.replica, deadline, partition.Trim{To: to, Deadline: deadline}, func(a partition.Reply, err error) {
		done(cmp.Or(err, a.Err))
	})
}

func (l partitionLog) checkWritable() error {
	if t, ok := l.broker.Table().TopicByID(l.p.Partition().Topic); ok && t.Mirrored() {
		return broker.CheckWritable(t, l.p.View())
	}
	return nil // its replica is stopping
}
