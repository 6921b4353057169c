package jetstream

// A client's atomic or fast batch is open from its first message to its commit. It lives in the gateway and belongs to one connection,
// so it outlasts a change of the stream's leader, and no other client can add to it.

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Limits of open batches, atomic and fast together, on one node. One client gets three quarters of those of a stream and of the node.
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

	counts  *batchCounts
	scope   batchScope
	timer   *time.Timer
	expired atomic.Bool
}

// batchScope is the batches of a client on a stream. A zero field stands for all clients, or all streams.
type batchScope struct {
	client string
	topic  record.TopicID
}

// batchCounts is how many batches are open on a node.
type batchCounts struct {
	mu   sync.Mutex
	open map[batchScope]int
}

// add counts a batch in or, with -1, out. It reports whether all limits that concern the batch hold.
func (c *batchCounts) add(of batchScope, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[batchScope]int{}
	}
	within := true
	for _, l := range [...]struct {
		scope batchScope
		most  int
	}{
		{batchScope{}, maxNodeBatches}, {batchScope{topic: of.topic}, maxStreamBatches},
		{batchScope{client: of.client}, maxNodeBatches * 3 / 4}, {of, maxStreamBatches * 3 / 4},
	} {
		c.open[l.scope] += n
		if within = within && c.open[l.scope] <= l.most; c.open[l.scope] == 0 {
			delete(c.open, l.scope)
		}
	}
	return within
}

// beginBatch opens a batch, which the reader then owns; nil if there are too many.
func (p *publisher) beginBatch(key batchKey) *openBatch {
	if len(p.begun) >= maxConnectionBatches {
		maps.DeleteFunc(p.begun, func(_ batchKey, o *openBatch) bool { return o.expired.Load() })
	}
	o := &openBatch{counts: &p.s.openBatches, scope: batchScope{"client " + clientName(p.client.Who()), key.topic}}
	if !o.counts.add(o.scope, 1) || len(p.begun) >= maxConnectionBatches {
		o.release()
		p.refused = key
		return nil
	}
	if p.refused == key {
		p.refused = batchKey{}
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
	o.counts.add(o.scope, -1)
}

// abandonBatches closes all batches of a connection that has ended.
func (p *publisher) abandonBatches() {
	for key := range p.begun {
		if p.resumeBatch(key) != nil {
			p.endBatch(key)
		}
	}
}
