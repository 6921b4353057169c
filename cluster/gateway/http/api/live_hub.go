package api

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/fault"
)

// maxViewers is how many clients may watch the feed of one node at a time.
const maxViewers = 100

const (
	samplePeriod = time.Second
	// secondSampleAfter is when the second sample is taken: the first one has no rates.
	secondSampleAfter = 250 * time.Millisecond
)

// hub shares one sampler among all viewers, from the first to join until the last leaves.
type hub struct {
	watch func() Watch

	mu      sync.Mutex
	viewers int
	sampler *sampler // nil without viewers
}

// sampler publishes the samples of one Watch as frames.
type sampler struct {
	newest atomic.Pointer[frame]
	end    context.CancelFunc
	over   chan struct{}
}

// frame is one state, encoded once for all viewers. Frame 0 is a sampler's placeholder and has no state.
type frame struct {
	number   int
	change   []byte        // the event with the patch from the previous frame
	document func() []byte // the state as JSON
	snapshot func() []byte // the state as an event
	passed   chan struct{} // closed when there is a newer frame
}

// join admits a viewer, which must call leave. Error: fault.ThrottlingQuotaExceeded.
func (h *hub) join() (*sampler, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.viewers >= maxViewers {
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "the feed of this node has reached its limit of %d viewers", maxViewers).
			WithHint("close a page, or use another node")
	}
	h.viewers++
	if h.sampler == nil {
		ctx, end := context.WithCancel(context.Background())
		h.sampler = &sampler{end: end, over: make(chan struct{})}
		h.sampler.newest.Store(&frame{passed: make(chan struct{})})
		go h.sampler.run(ctx, h.watch())
	}
	return h.sampler, nil
}

// leave stops the sampler when the last viewer leaves, and waits for it.
func (h *hub) leave() {
	h.mu.Lock()
	s := h.sampler
	h.viewers--
	if h.viewers > 0 {
		h.mu.Unlock()
		return
	}
	h.sampler = nil
	h.mu.Unlock()
	s.end()
	<-s.over
}

func (s *sampler) run(ctx context.Context, w Watch) {
	defer close(s.over)
	defer w.Close()
	tick := time.NewTicker(samplePeriod)
	defer tick.Stop()
	state := s.publish(nil, w.Sample(ctx))
	second := time.NewTimer(secondSampleAfter)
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

// publish makes a frame of the state is, and returns is. was is the previous state, nil at first.
func (s *sampler) publish(was, is *live.State) *live.State {
	last := s.newest.Load()
	f := &frame{number: last.number + 1, document: sync.OnceValue(is.JSON), passed: make(chan struct{})}
	f.snapshot = sync.OnceValue(func() []byte { return encodeEvent("snapshot", f.document()) })
	if was != nil {
		f.change = encodeEvent("change", live.Diff(was, is))
	}
	s.newest.Store(f)
	close(last.passed)
	return is
}

func encodeEvent(name string, line []byte) []byte {
	return slices.Concat([]byte("event: "+name+"\ndata: "), line, []byte("\n\n"))
}

// after waits for a frame with a higher number, and returns the newest.
func (s *sampler) after(ctx context.Context, number int) (*frame, error) {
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

// play sends the newest frame whenever there is one, until ctx ends or may or send fails.
func (s *sampler) play(ctx context.Context, may func() error, send func([]byte) error) error {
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
