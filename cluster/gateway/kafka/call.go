package kafka

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// The states of a call.
const (
	callOpen      int32 = iota
	callFinished        // the port has answered everything
	callAbandoned       // nobody will write the answer
)

// call is one request between its reader, the port and the writer. Whoever comes last frees it: the
// writer when it has written the answer, or the port's last done when the connection has gone.
type call struct {
	conn         *conn
	key, version int16
	correlation  int32
	flexible     bool // the body is; the answer's header too, but for ApiVersions
	bare         bool // a message of SASL: its answer has no header
	who          broker.Who
	inBytes      int
	began        time.Time
	meter        *meter // nil: it counts for no quota

	state atomic.Int32
	open  atomic.Int32  // dones that are owed, and one for the reader while it reads
	ready chan struct{} // closed when finished

	deferred func()          // starts the call on the writer, once the responses before it are written; it is owed a done
	answer   func(o *output) // encodes the answer; runs on the writer, for a listing possibly twice
	release  func()          // gives the answer's buffers back

	cost [accountCount]atomic.Int64 // bytes charged to each account, and all of them to the connection's credit
}

// newCall begins the request that the reader is at, of size bytes.
func (c *conn) newCall(key, version int16, size int) *call {
	k := &call{conn: c, key: key, version: version, inBytes: size, began: c.s.o.Now(), ready: make(chan struct{})}
	k.open.Store(1)
	c.serving = k
	return k
}

// owe says that the port will call done one more time.
func (k *call) owe() { k.open.Add(1) }

// done is called for each that was owed, and by the reader when it is through.
func (k *call) done() {
	n := k.open.Add(-1)
	if n > 0 {
		return
	}
	if n < 0 {
		must(false, "call %d v%d done more often than owed", k.key, k.version)
	}
	k.conn.unwatch(k)
	if k.state.CompareAndSwap(callOpen, callFinished) {
		close(k.ready)
		return
	}
	k.free()
}

// abandon says that the answer will not be written.
func (k *call) abandon() {
	if !k.state.CompareAndSwap(callOpen, callAbandoned) {
		k.free()
	}
}

// free gives back what the call holds.
func (k *call) free() {
	if k.release != nil {
		k.release()
		k.release = nil
	}
	k.answer, k.deferred = nil, nil // a connection keeps its last call, which must not retain the response
	for to := range accountCount {
		if k.cost[to].Load() != 0 {
			k.conn.give(to, k.cost[to].Swap(0))
		}
	}
}
