package host

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/topology/task"
)

// EarlyTransactions is a Port whose transactions each have their own epoch (KIP-890), so a late request cannot reach the next one.
type EarlyTransactions interface {
	// Begin begins a transaction that will commit offsets of a group.
	Begin(who caller.Who, t Transactor, group string, deadline time.Time, done func(error))
}

var _ task.EarlyPorts = (*taskPorts)(nil)

// BeginEarly implements task.EarlyPorts.
func (p *taskPorts) BeginEarly(id task.ID) {
	if port, ok := p.port.(EarlyTransactions); ok && p.ctx.Err() == nil {
		p.out.open.Store(true)
		port.Begin(p.who, *p.out.transactor.Load(), id.App, p.deadline(), func(error) {}) // otherwise its first write begins it
	}
}

// earlyOffsets joins the response to AddOffsetsEarly and the task's Commit. Whichever is second continues.
type earlyOffsets struct {
	err     error
	commit  func()
	arrived atomic.Bool
}

func (e *earlyOffsets) arrive() {
	if e.arrived.Swap(true) {
		e.commit()
	}
}

// AddOffsetsEarly implements task.EarlyPorts.
func (p *taskPorts) AddOffsetsEarly(id task.ID, c task.Commit) {
	if _, ok := p.port.(EarlyTransactions); !ok || len(c.Offsets) == 0 {
		return
	}
	commit, early := p.commitOf(id, c), &earlyOffsets{}
	commit.Within, p.out.early = p.out.transactor.Load(), early
	p.out.open.Store(true)
	p.port.Commit(p.who, commit, p.deadline(), func(err error) {
		early.err = err
		early.arrive()
	})
}

// afterEarlyOffsets runs commit once offsets that were added early have their response. After an error, commit adds them again.
func (p *taskPorts) afterEarlyOffsets(commit func()) {
	early := p.out.early
	if p.out.early = nil; early == nil {
		commit()
		return
	}
	early.commit = func() {
		p.out.ending = early.err == nil
		commit()
	}
	early.arrive()
}
