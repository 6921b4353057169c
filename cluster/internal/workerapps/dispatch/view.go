package dispatch

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
)

// view is what the actor publishes of the workers of all nodes. Its maps and slices are immutable: a change replaces them.
type view struct {
	capacity map[uint64]int // of this node, by generation
	peers    map[record.MemberID]peer
	statuses map[string][]*status // of this node's workers, by application, in the order of joining
}

// peer is the last announcement of another node.
type peer struct {
	capacity map[uint64]int
	at       time.Time
}

// fresh is false for a node that has stopped announcing: it has no workers, or is frozen.
func (p peer) fresh(now time.Time) bool { return now.Sub(p.at) < announcementTTL }

// route is where a batch goes. Node 0 means nowhere.
type route struct {
	generation uint64
	node       record.MemberID
}

// choose returns the node with the lowest load for its capacity. Among equals it prefers self, which needs no encoding,
// and otherwise takes any. load counts the open batches of this node's tasks only.
//
// Example: self has capacity 2 and load 1, and a peer has capacity 8. The peer gets batches until its load is 4.
func (v *view) choose(now time.Time, self record.MemberID, generation uint64, load map[route]int) (best route) {
	var bestCapacity int
	consider := func(node record.MemberID, capacity int) {
		to := route{generation, node}
		lessLoaded := best.node == 0 || load[to]*bestCapacity < load[best]*capacity
		if capacity > 0 && lessLoaded {
			best = to
			bestCapacity = capacity
		}
	}
	consider(self, v.capacity[generation])
	for node, p := range v.peers {
		if p.fresh(now) {
			consider(node, p.capacity[generation])
		}
	}
	return best
}

// with returns a copy of a map in which key has value.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	next := make(map[K]V, len(m)+1)
	maps.Copy(next, m)
	next[key] = value
	return next
}

// status is what listings show of a worker. Its numbers change with every batch, which is too often for a new view.
type status struct {
	// The session writes these.
	report   atomic.Pointer[app.Worker] // without the numbers below
	messages atomic.Int64

	// The actor writes these.
	inFlight atomic.Int64
	draining atomic.Bool
}

func (s *status) read() app.Worker {
	w := *s.report.Load()
	w.Messages = s.messages.Load()
	w.InFlight = int(s.inFlight.Load())
	w.Draining = s.draining.Load()
	return w
}
