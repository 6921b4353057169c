package host

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// TakeOver implements task.Ports. The transactional id is the name of the task.
func (p *taskPorts) TakeOver(id task.ID, t task.TakeOver, done func(task.TakenOver)) {
	if err := p.life.Err(); err != nil { // it would fence the life that follows
		done(task.TakenOver{Err: fault.New(fault.Closing, "this life of task %s is over", id)})
		return
	}
	timeout := min(t.Timeout, cmp.Or(p.h.c.MaxTransactionTimeout, t.Timeout))
	p.port.TakeOver(p.who, id.String(), timeout, p.deadline(), func(by Transactor, err error) {
		if err == nil {
			p.out.transactor.Store(&by)
			context.AfterFunc(p.life, p.abandon)
		}
		done(task.TakenOver{Err: err})
	})
}

// abandon aborts what a life leaves open, so that readers need not wait for the next life or for the timeout. Those remain where
// it fails.
func (p *taskPorts) abandon() {
	if p.out.open.Load() {
		p.port.End(p.who, *p.out.transactor.Load(), false, p.deadline(), func(Transactor, error) {})
	}
}

// commitWithin adds positions to the open transaction and commits that. When it is asked again it goes on where it was: the
// transaction may have ended without an answer, and takes nothing more then.
func (p *taskPorts) commitWithin(by Transactor, c Commit, done func(error)) {
	if len(c.Positions) > 0 && !p.out.ending {
		p.out.open.Store(true)
		c.Within = &by
		p.port.Commit(p.who, c, p.deadline(), func(err error) {
			if p.out.ending = err == nil; err != nil {
				done(err)
				return
			}
			p.commitWithin(by, c, done)
		})
		return
	}
	p.port.End(p.who, by, true, p.deadline(), func(next Transactor, err error) {
		if err == nil {
			p.out.open.Store(false)
			p.out.transactor.Store(&next)
			p.out.ending, p.out.nextWithin = false, map[Partition]*record.Sequence{}
		}
		done(err)
	})
}
