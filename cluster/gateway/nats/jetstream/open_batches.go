package jetstream

// A client's atomic or fast batch is open from its first message to its commit. It lives in the gateway and belongs to one connection,
// so it outlasts a change of the stream's leader, and no other client can add to it.

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Limits of open batches, atomic and fast together, on one node.
const (
	maxConnectionBatches = 250
	maxStreamBatches     = 1000
	maxNodeBatches       = 10_000
	maxBatchIDBytes      = 64

	batchTimeout = 10 * time.Second // without a message
)

// batchKey identifies an open batch of a connection.
type batchKey struct {
	topic record.TopicID
	id    string
	fast  bool
}

// openBatch has either staged or fast. The reader owns it while its timer is stopped, and the timer's function otherwise.
type openBatch struct {
	staged *stagedBatch
	fast   *fastBatch

	counts  [2]*atomic.Int64 // of its stream and its node
	timer   *time.Timer
	expired atomic.Bool
}

// beginBatch opens a batch, which the reader then owns; nil if there are too many.
func (p *publisher) beginBatch(st *streamView, key batchKey) *openBatch {
	if len(p.begun) >= maxConnectionBatches {
		maps.DeleteFunc(p.begun, func(_ batchKey, o *openBatch) bool { return o.expired.Load() })
	}
	o := &openBatch{counts: [...]*atomic.Int64{st.openBatches, &p.s.openBatches}}
	ofStream, ofNode := o.counts[0].Add(1), o.counts[1].Add(1)
	if ofStream > maxStreamBatches || ofNode > maxNodeBatches || len(p.begun) >= maxConnectionBatches {
		o.release()
		return nil
	}
	if p.begun == nil {
		p.begun = map[batchKey]*openBatch{}
	}
	p.begun[key] = o
	return o
}

// resumeBatch returns an open batch, which the reader then owns; nil if there is none, or it has timed out.
func (p *publisher) resumeBatch(key batchKey) *openBatch {
	o := p.begun[key]
	if o != nil && !o.timer.Stop() {
		delete(p.begun, key)
		return nil
	}
	return o
}

// suspend gives the batch to its timer, until its next message.
func (o *openBatch) suspend() {
	if o.timer != nil {
		o.timer.Reset(batchTimeout)
		return
	}
	o.timer = time.AfterFunc(batchTimeout, func() {
		o.release()
		o.expired.Store(true)
	})
}

// endBatch closes a batch that the reader owns.
func (p *publisher) endBatch(key batchKey) {
	p.begun[key].release()
	delete(p.begun, key)
}

func (o *openBatch) release() {
	if o.staged != nil {
		o.staged.release()
	}
	o.counts[0].Add(-1)
	o.counts[1].Add(-1)
}

// abandonBatches closes all batches of a connection that has ended.
func (p *publisher) abandonBatches() {
	for key := range p.begun {
		if p.resumeBatch(key) != nil {
			p.endBatch(key)
		}
	}
}
