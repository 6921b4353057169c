package host

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// checkUpgraded says why this host must not ask for tasks yet: they would stand still here, while a host of an earlier build works on them.
func (h *Host) checkUpgraded(v *view) error {
	for sub := range v.graph.Subs {
		if v.shared && task.Transacts(v.graph, task.ID{Sub: sub}) {
			return h.c.Port.Upgrading()
		}
	}
	return nil
}

// TakeOver implements task.Ports. The transactional id is the name of the task.
func (p *taskPorts) TakeOver(id task.ID, t task.TakeOver, done func(task.TakenOver)) {
	if err := p.life.Err(); err != nil { // it would fence the life that follows
		done(task.TakenOver{Err: fault.New(fault.Closing, "this life of task %s is over", id)})
		return
	}
	p.port.TakeOver(p.who, id.String(), t.Timeout, p.deadline(), func(by Transactor, err error) {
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
			p.out.ending = err == nil
			if err != nil {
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

// abortOrphans ends what tasks of an earlier topology have left open in a crash. No life would take their ids over, and whoever has
// their changelogs and inputs now would wait for the timeout. It asks again while the application runs and coordinators do not answer.
func (h *Host) abortOrphans(v *view) {
	if v.ctx.Err() != nil {
		return
	}
	again := sync.OnceFunc(func() { time.AfterFunc(maxSendBackoff, func() { h.abortOrphans(v) }) })
	h.c.Port.Open(v.who, h.c.Now().Add(taskRequestTime), func(open []string, err error) {
		for _, name := range open {
			id, notOurs := task.ParseID(name)
			if notOurs == nil && id.App == v.graph.App && (id.Sub >= len(v.graph.Subs) || !task.Transacts(v.graph, id)) {
				h.c.Logger.Info("transaction of an earlier topology is aborted", "txn", name)
				h.c.Port.Abort(v.who, name, h.c.Now().Add(taskRequestTime), func(err error) {
					switch {
					case isOver(err):
					case fault.CodeOf(err).Retryable():
						again()
					default:
						h.c.Logger.Warn("transaction of an earlier topology is left to its timeout", "txn", name, "err", err)
					}
				})
			}
		}
		if fault.CodeOf(err).Retryable() {
			again()
		}
	})
}

// isOver reports whether the answer to an abort says that the transaction is not open any more, whoever has ended it.
func isOver(err error) bool {
	code := fault.CodeOf(err)
	return err == nil || code == fault.InvalidTransactionState || code == fault.TransactionalIDNotFound
}
