package subscription

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// Host runs group memberships as actors of a system. It is safe for concurrent use.
type Host struct {
	system *actors.System
	now    func() time.Time
	last   atomic.Uint64 // the last membership ID
	closed atomic.Bool
}

// NewHost registers the actor kind with a system; now is the system's clock. Call it once per system.
func NewHost(s *actors.System, now func() time.Time) *Host {
	s.Register(kind)
	return &Host{system: s, now: now}
}

// forever is longer than a membership lasts.
const forever = 100 * 365 * 24 * time.Hour

// Open starts a group membership for the caller who, which sends all its requests to port. Open does not wait for the join. The
// membership lasts until it is closed or rejected, or the host is closed. Errors: fault.InvalidRequest, fault.InvalidGroupID,
// fault.Closing, fault.GroupDenied, fault.TopicDenied.
func (h *Host) Open(r client.SubscribeRequest, port broker.Port, who broker.Who) (*Subscription, error) {
	if err := fill(&r); err != nil {
		return nil, err
	}
	may := aclCheck{port: port, who: who, group: r.Group, topics: r.Topics}
	if err := may.lost(); err != nil {
		return nil, err
	}
	ref, err := h.system.Activate(KindName, strconv.FormatUint(h.last.Add(1), 10), 1)
	if err != nil {
		return nil, fault.New(fault.Closing, "group %q: %w", r.Group, err).WithHint("join at another node")
	}
	s := &Subscription{
		group: r.Group, ref: ref, never: h.now().Add(forever), out: newOutbox(), over: make(chan struct{}),
	}
	ref.Ask(s.never, begin{r, port, who, may, s.never, s.out}, func(end any, _ error) {
		why, ok := end.(ended)
		if !ok { // it has crashed, or the system is closing
			why.err = errOver(r.Group)
		}
		s.finish(why.err)
	})
	if h.closed.Load() { // Close may have listed the actors before this one existed
		ref.Tell(shut{})
		return nil, fault.New(fault.Closing, "group %q: the node is closing", r.Group).WithHint("join at another node")
	}
	return s, nil
}

// Close ends all memberships and rejects new ones. Dynamic members leave their groups. It blocks until all have ended, or the
// time has passed. A nil Host has no memberships.
func (h *Host) Close(within time.Duration) {
	if h == nil {
		return
	}
	h.closed.Store(true)
	all := h.system.Living(KindName)
	over := make(chan struct{}, len(all))
	for _, ref := range all {
		// The request gets no response, so it completes when the actor stops.
		ref.Ask(h.now().Add(within), shut{}, func(any, error) { over <- struct{}{} })
	}
	for range all {
		<-over
	}
}
