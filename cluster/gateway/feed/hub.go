package feed

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/fault"
)

// MaxViewers is how many may watch the feed of one member at a time.
const MaxViewers = 100

const (
	period = time.Second
	// early is when the second sample is taken: the first one has no rates.
	early = 250 * time.Millisecond
)

// hub has one show for all viewers, from the first that comes to the last that goes.
type hub struct {
	watch func() Watch

	mu      sync.Mutex
	viewers int
	show    *show // nil without viewers
}

// show is the samples of one Watch.
type show struct {
	newest atomic.Pointer[frame]
	end    context.CancelFunc
	over   chan struct{}
}

// frame is one state, for all viewers. Number 0 has none: it is where a show begins.
type frame struct {
	number   int
	change   []byte        // the event that leads here from the frame before
	document func() []byte // the state
	snapshot func() []byte // likewise, as an event
	passed   chan struct{} // closed when there is a newer one
}

// join admits a viewer, who has to call leave. Error: fault.ThrottlingQuotaExceeded.
func (h *hub) join() (*show, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.viewers >= MaxViewers {
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "%d viewers watch the feed of this member, and no more may", MaxViewers).
			WithHint("close a page, or ask another member")
	}
	if h.viewers++; h.show == nil {
		ctx, end := context.WithCancel(context.Background())
		h.show = &show{end: end, over: make(chan struct{})}
		h.show.newest.Store(&frame{passed: make(chan struct{})})
		go h.show.run(ctx, h.watch())
	}
	return h.show, nil
}

// leave ends the show with its last viewer, and waits for that.
func (h *hub) leave() {
	h.mu.Lock()
	s := h.show
	if h.viewers--; h.viewers > 0 {
		h.mu.Unlock()
		return
	}
	h.show = nil
	h.mu.Unlock()
	s.end()
	<-s.over
}

func (s *show) run(ctx context.Context, w Watch) {
	defer close(s.over)
	defer w.Close()
	tick := time.NewTicker(period)
	defer tick.Stop()
	state := s.publish(nil, w.Sample(ctx))
	second := time.NewTimer(early)
	defer second.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-second.C:
		case <-tick.C:
		}
		state = s.publish(state, w.Sample(ctx))
	}
}

// publish returns is. was is nil for the first.
func (s *show) publish(was, is *live.State) *live.State {
	last := s.newest.Load()
	f := &frame{number: last.number + 1, document: sync.OnceValue(is.JSON), passed: make(chan struct{})}
	f.snapshot = sync.OnceValue(func() []byte { return event("snapshot", f.document()) })
	if was != nil {
		f.change = event("change", live.Diff(was, is))
	}
	s.newest.Store(f)
	close(last.passed)
	return is
}

func event(name string, line []byte) []byte {
	return slices.Concat([]byte("event: "+name+"\ndata: "), line, []byte("\n\n"))
}

// after waits for a frame behind that of a number, and returns the newest.
func (s *show) after(ctx context.Context, number int) (*frame, error) {
	for {
		f := s.newest.Load()
		if f.number > number {
			return f, nil
		}
		select {
		case <-f.passed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// play sends the newest frame whenever there is one, until ctx ends, or may or send refuses.
func (s *show) play(ctx context.Context, may func() error, send func([]byte) error) error {
	for sent := 0; ; {
		f, err := s.after(ctx, sent)
		if err == nil {
			err = may()
		}
		if err != nil {
			return err
		}
		next := f.change
		if sent == 0 || f.number != sent+1 {
			next = f.snapshot()
		}
		if err := send(next); err != nil {
			return err
		}
		sent = f.number
	}
}
