//go:build node || integration

package runner_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: on a node whose share for connectors is full, a source and a sink go on with small buffers, lose nothing, and give back what
// they held. Method: 4 MB pass both while another connector holds the whole share; the control has room, and larger buffers.
func TestBuffersFollowTheShare(t *testing.T) {
	t.Run("full", func(t *testing.T) { buffersFollow(t, share) })
	t.Run("empty", func(t *testing.T) { buffersFollow(t, 0) })
}

const share = 64 << 20

func buffersFollow(t *testing.T, taken int64) {
	const records, small = 4000, 256 << 10
	w, pool := newWorld(t, 1), budget.NewPool(share)
	pool.Account("another").Force(taken)
	script := w.script(1, records)
	script.change = func(_ int, r *connect.Record) {
		r.Value = data.Text(r.Value.Tree.(string) + strings.Repeat(" ", 1000))
	}
	var largestBatch, largestWrite atomic.Int64
	source := w.attempt(script.plugin())
	source.Memory, source.Port = pool, between{member, func(p broker.Produce, done func(broker.Produced)) {
		if p.Topic == w.name {
			largestBatch.Store(max(largestBatch.Load(), int64(len(p.Frame))))
		}
		member.Produce(p, done)
	}}
	w.ends(source, nil)

	var charged atomic.Bool
	to := &target{refuse: func(r []connect.Record) error {
		charged.Store(pool.Usage(0).Used > taken)
		largestWrite.Store(max(largestWrite.Load(), 1000*int64(len(r))))
		return nil
	}}
	sink := w.attempt(to.plugin())
	sink.Memory = pool
	running := w.start(sink)
	w.until("all records are in the target", to.has(records, records))
	w.must(running.stop())

	if full := taken == share; (largestBatch.Load() <= small) != full || (largestWrite.Load() <= small) != full {
		t.Errorf("with %d bytes taken: batches of up to %d bytes, writes of %d", taken, largestBatch.Load(), largestWrite.Load())
	}
	if used := pool.Usage(0).Used; used != taken || !charged.Load() {
		t.Errorf("with %d bytes taken: %d are in use at the end; the sink was charged: %v", taken, used, charged.Load())
	}
}
