package task

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Standby is a standby replica: it keeps the state stores of a task that runs elsewhere up to date, as an endless restore. It
// calls no user code, fences no writer, and writes to no log. It is not safe for concurrent use.
type Standby struct{ c *Core }

// NewStandby returns a Standby. Its first input is Open.
func NewStandby(cfg Config) (*Standby, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("make a standby of task %s: %w", cfg.ID, err)
	}
	c := &Core{cfg: cfg.withDefaults(), sub: cfg.Graph.Subs[cfg.ID.Sub], standby: true}
	c.out, c.stores = newOutbox(c.cfg), newStores(c.sub, c.cfg.MaxDirtyBytes)
	c.changelogs = newChangelogs(c.stores)
	return &Standby{c}, nil
}

// Step takes Open, Fenced, Fetched or Tick, and may block on the disk. After an error, only Close may be called.
func (s *Standby) Step(now time.Time, in Input) (Effects, error) {
	c := s.c
	c.now, c.effects = now, Effects{}
	c.fitBuffers()
	defer c.reportBuffers()
	err := c.take(in)
	if err == nil {
		err = c.prepare()
	}
	if err != nil {
		return Effects{}, err
	}
	c.wake()
	return c.effects, nil
}

// CaughtUp reports whether the stores have everything that the changelogs had when they were last read.
func (s *Standby) CaughtUp() bool { return s.c.phase == phaseRestoring && s.c.changelogs.read() }

// Close closes the state stores, which may block on the disk. It is idempotent.
func (s *Standby) Close() error {
	s.c.releaseBuffers()
	return s.c.stores.close()
}

// HandOver ends a standby without waiting for the disk. It returns the in-memory stores, or nil if there are none; those on disk
// go to Config.LeaveRows.
func (s *Standby) HandOver() (w *Warm) {
	c := s.c
	c.releaseBuffers()
	if c.stores.memory != nil {
		w = &Warm{rows: c.stores.memory, restoredMs: c.restoredMs}
		w.mark = mark{ids: c.changelogs.ids(), changelogs: make([]record.Offset, len(c.changelogs))}
		for i, l := range c.changelogs {
			if l != nil {
				w.mark.changelogs[i] = l.next
			}
		}
	}
	c.stores.memory = nil
	c.leaveRows()
	return w
}

// Warm is the in-memory stores of a standby. One attempt of its task may take them over.
type Warm struct {
	rows       state.StateDB
	mark       mark
	restoredMs int64
}

// Into returns cfg with these stores as the initial state. w may be nil.
func (w *Warm) Into(cfg Config) Config {
	cfg.warm = w
	return cfg
}

// takeWarm starts the in-memory stores from a standby's state, if that still matches the changelogs.
func (c *Core) takeWarm() {
	w := c.cfg.warm
	if w == nil || c.changelogs.fit(w.mark, true) != nil {
		return
	}
	c.stores.memory, c.restoredMs = w.rows, w.restoredMs
	for i, l := range c.changelogs {
		if l != nil && l.rows.plan.InMemory {
			l.next = w.mark.changelogs[i]
		}
	}
}
