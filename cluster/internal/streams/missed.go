package streams

import (
	"context"
	"encoding/json"
	"sync"

	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// Missed says that retention or a trim has recently deleted records before a queue was done with them. Its keys are wire format.
type Missed struct {
	Topic      string `json:"topic"`
	Queue      string `json:"queue"`
	Group      string `json:"group,omitempty"` // the share group that uses the queue
	Records    int64  `json:"records"`
	UpperBound bool   `json:"upper_bound,omitempty"` // see queue.Missed
}

// missedBoard has what the streams of this node have reported. It outlasts their actors, so that health need not keep those awake.
type missedBoard struct {
	counts  sync.Map // queueInTerm → stream.MissedBy
	checked sync.Map // leaderTerm → the log start at the last check
}

// leaderTerm is a term in which a local replica leads.
type leaderTerm struct {
	replica record.ReplicaID
	term    record.Epoch
}

type queueInTerm struct {
	leaderTerm
	queue string
}

func (b *missedBoard) note(in leaderTerm, m stream.MissedBy) {
	if m.Records == 0 || isEphemeral(m.Client) {
		b.counts.Delete(queueInTerm{in, m.Queue})
	} else {
		b.counts.Store(queueInTerm{in, m.Queue}, m)
	}
}

// isEphemeral reports whether queue.Config.Client is that of a JetStream consumer without a durable name.
func isEphemeral(client []byte) bool {
	var settings struct {
		Ephemeral bool `json:"ephemeral"`
	}
	return json.Unmarshal(client, &settings) == nil && settings.Ephemeral
}

// Missed lists what the queues of the partitions that this node leads have missed within queue.MissedFor, for each partition. It first
// wakes the streams whose log start has moved, and waits for them until ctx ends.
func (h *Host) Missed(ctx context.Context) (all []Missed) {
	if broker.QueuesTopic(h.c.Table()) == nil {
		return nil
	}
	h.checkTrimmed(ctx)
	h.missed.counts.Range(func(key, value any) bool {
		m, p := value.(stream.MissedBy), h.leaderIn(key.(queueInTerm).leaderTerm)
		if p != nil && m.IsRecent(h.c.wall()) {
			all = append(all, Missed{Topic: p.Topic().Name, Queue: m.Queue, Group: m.Group, Records: m.Records, UpperBound: m.UpperBound})
		} else {
			h.missed.counts.Delete(key)
		}
		return true
	})
	return all
}

// leaderIn returns the replica if its term still lasts, else nil.
func (h *Host) leaderIn(in leaderTerm) broker.LocalReplica {
	p := h.c.Replicas().ByID(in.replica)
	if p == nil || p.Topic() == nil {
		return nil
	}
	if v := p.View(); v == nil || !v.Leader || v.Epoch != in.term {
		return nil
	}
	return p
}

func (h *Host) checkTrimmed(ctx context.Context) {
	h.missed.checked.Range(func(in, _ any) bool {
		if h.leaderIn(in.(leaderTerm)) == nil {
			h.missed.checked.Delete(in)
		}
		return true
	})
	var checks []<-chan struct{}
	for p := range h.c.Replicas().All() {
		v := p.View()
		if v == nil || !v.Leader || v.Earliest() == 0 || p.Topic() == nil || p.Topic().Internal {
			continue
		}
		in := leaderTerm{p.ID(), v.Epoch}
		if checked, _ := h.missed.checked.Load(in); checked != v.Earliest() {
			checks = append(checks, h.check(p, in, v.Earliest()))
		}
	}
	for _, done := range checks {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// check has the stream of a partition with durable queues report them. After an error, the next call of Missed tries again.
func (h *Host) check(p broker.LocalReplica, in leaderTerm, logStart record.Offset) <-chan struct{} {
	done, deadline := make(chan struct{}), h.c.Now().Add(flushTimeout)
	finish := func(_ any, err error) {
		if err == nil {
			h.missed.checked.Store(in, logStart)
		}
		close(done)
	}
	h.hasQueues(p, deadline, func(has bool, err error) {
		if !has {
			finish(nil, err)
		} else if ref, err := h.activate(p, uint64(in.term)); err != nil {
			finish(nil, err)
		} else {
			ref.Ask(deadline, streamactor.Request{Body: stream.CheckMissed{}, Deadline: deadline}, func(response any, err error) {
				if refusal, ok := response.(error); ok {
					err = refusal
				}
				finish(nil, err)
			})
		}
	})
	return done
}
