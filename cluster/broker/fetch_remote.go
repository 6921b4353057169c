package broker

import (
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
)

// remoteWaits is what a fetch waits for in the object store. The loads outlast the fetch, so that it can respond with local records at
// any time, and the next fetch finds the remote ones in memory.
type remoteWaits struct {
	stops []func() bool // one for each load of this attempt
	ended atomic.Bool   // one of these loads has ended
	woken bool          // a load of an earlier attempt has ended
}

// reset stops waiting for the loads of the last attempt.
func (w *remoteWaits) reset() {
	for _, stop := range w.stops {
		stop()
	}
	w.stops = nil
	if w.ended.Load() {
		w.ended.Store(false)
		w.woken = true
	}
}

// readRemote fills in partition number i, whose offset is below the local start of v. It does not block. It returns false if compaction
// has left no batch there, so that the local log has the next one.
func (r *read) readRemote(to *FetchedPartition, i int, v *segment.View) bool {
	p := &r.f.Partitions[i]
	t, err := r.b.topic(p.Topic, p.TopicID)
	if err != nil {
		to.Err = err
		return true
	}
	log := remotelog.Log{Topic: t.Name, Partition: p.Partition, View: v, Latest: r.replicas[i].View}
	got := r.b.c.Remote.Read(log, remotelog.Request{From: p.From, MaxBytes: r.most(p), Optional: len(r.remote.stops) > 0})
	to.Pending, to.Err = got.Pending, got.Err
	switch {
	case got.Load != nil:
		r.remote.stops = append(r.remote.stops, got.Load.Then(func() {
			r.remote.ended.Store(true)
			r.interrupt()
		}))
	case got.Pending:
	case got.Err != nil:
		// A follower that lags may refer to an object that has been deleted. In the consumer's rack the leader would send it back here.
		if v.LeaderReplica != v.Replica && (r.f.Rack == "" || !r.b.follows(v, *p)) {
			to.Err = fault.New(fault.NotLeader, "this node does not lead partition %d, and %w", p.Partition, got.Err)
			if r.f.Rack != "" {
				to.Preferred = r.b.lastLeader(v, *p)
			}
		}
	case len(got.Batches) == 0:
		return false
	default:
		r.give(to, p, &segment.View{Aborts: got.Aborts}, got.Batches)
	}
	return true
}

// HideOutage removes the errors of pending partitions from a response that has other partitions too. Consumers back off after an error,
// which would delay the partitions that can be read.
func HideOutage(parts []FetchedPartition) {
	if allPending(parts) {
		return
	}
	for i := range parts {
		if parts[i].Pending {
			parts[i].Err = nil
		}
	}
}

func allPending(parts []FetchedPartition) bool {
	return !slices.ContainsFunc(parts, func(p FetchedPartition) bool { return !p.Pending })
}

// outage reports whether the fetch has seen a load fail, and has nothing but the store to wait for.
func (r *read) outage(out []FetchedPartition) bool {
	return r.remote.woken && allPending(out) && slices.ContainsFunc(out, func(p FetchedPartition) bool { return p.Err != nil })
}

// RemoteFailures lists what this node has failed to read from the object store.
func (b *Broker) RemoteFailures() []remotelog.Failure { return b.c.Remote.Failures() }
