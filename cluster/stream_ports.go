package cluster

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
)

// ports gives a life of a stream what it works with.
func (h *streamHost) ports(id actors.Identity) streamactor.Ports {
	p := h.led(id)
	if p == nil || p.ref.Load() == nil {
		return streamactor.Ports{}
	}
	life, term := h.lives.Add(1), record.Epoch(id.Epoch)
	log, rows := streamLog{h.m.broker, p, *p.ref.Load(), term}, &streamRows{m: h.m, p: p, term: term}
	return streamactor.Ports{
		Name: p.name(), Topic: p.tp.Topic, Settings: h.settings(p),
		View: log.view, Fetch: log.fetch, Append: log.append, Trim: log.trim,
		Load: rows.load, Save: rows.save,
		Bury: func(b stream.Bury, deadline time.Time, done func(error)) {
			(&burial{m: h.m, from: p, bury: b, deadline: deadline, done: done}).begin()
		},
		Cache: func(wipe bool) (index.Cache, error) { return h.caches.open(id.Name, life, wipe) },
		Count: h.m.metrics.Streams().Count,
	}
}

// settings is how one life reads what its topic says. Those of a topic that was deleted stay as they were.
func (h *streamHost) settings(p *placed) func() stream.Settings {
	topic, settings := p.topic, streamSettings(p.topic)
	return func() stream.Settings {
		if t := h.m.table.Load().ByID[p.tp.Topic]; t != nil && t != topic {
			topic, settings = t, streamSettings(t)
		}
		return settings
	}
}

func streamSettings(t *placement.Topic) stream.Settings {
	c := &t.Config
	return stream.Settings{Stream: c.Stream, Prefix: c.SubjectPrefix(t.Name), Limits: index.LimitsOf(c), MaxBatchBytes: c.MaxMessageBytes}
}

// streamLog is the partition of a stream, in one term of its replica here.
type streamLog struct {
	broker  *broker.Broker
	p       *placed
	replica actors.Ref
	term    record.Epoch
}

func (l streamLog) view() stream.View {
	v := l.p.view.Load()
	if v == nil {
		return stream.View{}
	}
	return stream.View{
		Leads: v.Leader && v.Ready && v.Epoch == l.term, LogStart: v.LogStart, LastStable: v.LastStable, End: v.LogEnd,
		Open: v.LastStable < v.HighWatermark,
	}
}

// fetch borrows nothing, so its answer has nothing to release.
func (l streamLog) fetch(f stream.Fetch, deadline time.Time, done func([][]byte, error)) (cancel func()) {
	return l.broker.Fetch(broker.Fetch{
		MinBytes: 1, MaxBytes: f.MaxBytes, Deadline: deadline, ReadCommitted: true,
		Partitions: []broker.FetchPartition{{
			TopicID: l.p.tp.Topic, Partition: l.p.tp.Partition, From: f.From, MaxBytes: f.MaxBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}},
	}, func(a broker.Fetched) { done(a.Partitions[0].Batches, a.Partitions[0].Err) })
}

func (l streamLog) append(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(record.Offset, error)) {
	m := partition.Append{Acks: -1, Epoch: l.term, Frame: frame, ExpectEnd: expectEnd, Deadline: deadline}
	broker.Ask(l.replica, deadline, m, func(a partition.Reply, err error) { done(a.Base, firstError(err, a.Err)) })
}

func (l streamLog) trim(to record.Offset, deadline time.Time, done func(error)) {
	broker.Ask(l.replica, deadline, partition.Trim{To: to, Deadline: deadline}, func(a partition.Reply, err error) {
		done(firstError(err, a.Err))
	})
}
