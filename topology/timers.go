package topology

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// WithTimers is Transparent for a processor with event-time timers, which are kept in a store with the given name. A timer may
// forward records that are up to delay older than itself, and holds the watermark back accordingly. With a delay of 0, timers only
// clean up and must not forward.
func WithTimers(store string, delay time.Duration, opts ...StoreOption) Option {
	handle := bufferStore[[]byte, []byte](store, nil, nil)
	for _, o := range opts {
		o.applyStore(&handle.spec)
	}
	return specialOption(optTransparent, func(o *nodeOptions) { o.process.timers, o.process.delay = handle, delay })
}

// Timers holds the persistent event-time timers of a processor. They follow the watermark, minus the time for which upstream
// operators in the task may delay a record. Times are Unix milliseconds.
type Timers struct {
	in       *instance
	agenda   *agenda
	behindMs int64
	fire     func(ms int64, name string) error
}

// Timers opens the timers of WithTimers. Call it in Init. fire is called once for each timer, ordered by time and name; its error
// stops the task.
func (c *ProcessorContext[K, V]) Timers(fire func(ms int64, name string) error) (*Timers, error) {
	if c.timers == nil {
		return nil, fault.New(fault.InvalidRequest, "%s has no timers", c.node).WithHint("give Process the option topology.WithTimers")
	}
	c.timers.fire = fire
	return c.timers, nil
}

// newTimers returns nil for a node without timers.
func newTimers(in *instance, n *node) *Timers {
	if n.timers == nil {
		return nil
	}
	t := &Timers{in: in, agenda: newAgenda(in, n.timers, 't'), behindMs: n.behind.Milliseconds()}
	in.timers = append(in.timers, t.advance)
	if n.delay > 0 {
		in.awaits(n, t.due, n.delay+n.behind)
	}
	return t
}

// Set adds a timer, unless it exists. One that is Reached already fires when the watermark advances again.
func (t *Timers) Set(ms int64, name string) error { return t.agenda.add(max(ms, 0), []byte(name)) }

// Reached reports whether a timer at this time is due, or has fired.
func (t *Timers) Reached(ms int64) bool { return t.in.streamMs()-t.behindMs >= ms }

func (t *Timers) due() (ms int64, ok bool, err error) {
	ms, ok, err = t.agenda.first()
	return ms + t.behindMs, ok && t.fire != nil, err
}

func (t *Timers) advance(streamTime int64) error {
	if t.fire == nil {
		return nil
	}
	return t.agenda.work(streamTime-t.behindMs, func(ms int64, name []byte) error {
		if err := t.fire(ms, string(name)); t.in.failed == nil {
			return err
		}
		return t.in.failed
	})
}
