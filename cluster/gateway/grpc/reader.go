package grpc

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// reader reads for one stream or call, one request at a time. A response is charged to the call until its Release.
type reader struct {
	d       *door
	charged *unsent.Reader
	paid    int64 // bytes that the quota has counted of a response that the next fetch replaces
}

func (d *door) newReader(ctx context.Context) *reader {
	return &reader{d: d, charged: memoryOf(ctx).responses.Reader(d.port, d.wg.Go)}
}

// Fetch is broker.Port.Fetch within the budget and the quotas: the answer may be smaller than what was asked for, and later.
func (r *reader) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	d, paid := r.d, r.paid
	answer := func(a broker.Fetched) {
		d.used(f.Who, listener.Use{Fetched: int(max(0, unsent.Bytes(a)-paid))})
		a.Partitions = d.stillAllowed(f, a.Partitions)
		done(a)
	}
	owed := d.owed(f.Who, aRead)
	if owed <= 0 || paid > 0 {
		return r.charged.Fetch(f, answer)
	}
	// The stream goes on with all else meanwhile. A fetch that is given up before has found nothing: else giving up would be a way
	// around the quota.
	ctx, cancel := context.WithCancel(context.Background())
	since := time.Now()
	d.wg.Go(func() {
		if !d.pay(ctx.Done(), f.Who, aRead, owed) {
			done(unsent.Nothing(f))
			return
		}
		later := f
		later.Deadline = f.Deadline.Add(time.Since(since))
		context.AfterFunc(ctx, r.charged.Fetch(later, answer))
	})
	return cancel
}

// skips reports whether an answer holds no batch: then nothing is left of what lies between a position and the end,
// because the first batch that is found comes whatever its size.
func skips(a *broker.Fetched) bool {
	for i := range a.Partitions {
		if len(a.Partitions[i].Batches) > 0 {
			return false
		}
	}
	return true
}

// stillAllowed refuses what has come while the rules or the login have changed. Then the other partitions have nothing either,
// and are asked again: beside an answer without a batch, their ends would mean that compaction has left nothing of them.
func (d *door) stillAllowed(f broker.Fetch, got []broker.FetchedPartition) []broker.FetchedPartition {
	for i, p := range got {
		if len(p.Batches) == 0 {
			continue
		}
		asked := &f.Partitions[i]
		if err := d.stillReads(f.Who, broker.TopicRef{Name: asked.Topic, ID: asked.TopicID}); err != nil {
			none := unsent.Nothing(f).Partitions
			none[i].Err = err
			return none
		}
	}
	return got
}

// readerPort is a port whose readings are those of a reader.
type readerPort struct {
	broker.Port
	r *reader
}

// Fetch implements broker.Port.
func (p readerPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	return p.r.Fetch(f, done)
}
