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

// Host lets memberships live as actors of a system. Safe for concurrent use.
type Host struct {
	system *actors.System
	now    func() time.Time
	last   atomic.Uint64 // names memberships
	closed atomic.Bool
}

// NewHost makes the kind known to a system; now is the system's clock. Call it once for a system.
func NewHost(s *actors.System, now func() time.Time) *Host {
	s.Register(kind)
	return &Host{system: s, now: now}
}

// forever is longer than a membership lasts.
const forever = 100 * 365 * 24 * time.Hour

// Open begins a membership of who, which asks port for all that it needs; it does not wait for it. It lasts until it is
// closed, refused, or the host is closed. Errors: fault.InvalidRequest, fault.InvalidGroupID, fault.Closing,
// fault.GroupDenied, fault.TopicDenied.
func (h *Host) Open(r client.SubscribeRequest, port broker.Port, who broker.Who) (*Subscription, error) {
	if err := fill(&r); err != nil {
		return nil, err
	}
	may := rights{port: port, who: who, group: r.Group, topics: r.Topics}
	if err := may.lost(); err != nil {
		return nil, err
	}
	ref, err := h.system.Activate(KindName, strconv.FormatUint(h.last.Add(1), 10), 1)
	if err != nil {
		return nil, fault.New(fault.Closing, "group %q: %w", r.Group, err).WithHint("join at another member")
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
	if h.closed.Load() { // Close may have looked before the actor was there
		ref.Tell(shut{})
		return nil, fault.New(fault.Closing, "group %q: the member is closing", r.Group).WithHint("join at another member")
	}
	return s, nil
}

// Close ends all memberships and begins no more: dynamic members leave their groups. It blocks until all are over, or
// the time has passed. A nil Host has none.
func (h *Host) Close(within time.Duration) {
	if h == nil {
		return
	}
	h.closed.Store(true)
	all := h.system.Living(KindName)
	over := make(chan struct{}, len(all))
	for _, ref := range all {
		// It is never answered, so it ends with the life.
		ref.Ask(h.now().Add(within), shut{}, func(any, error) { over <- struct{}{} })
	}
	for range all {
		<-over
	}
}
