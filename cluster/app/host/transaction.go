package host

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// checkUpgraded returns an error while this host must not request tasks. They would stall here, whereas a host of an earlier
// build can run them.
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
	if err := p.ctx.Err(); err != nil { // it would fence the next attempt
		done(task.TakenOver{Err: fault.New(fault.Closing, "this attempt of task %s has ended", id)})
		return
	}
	p.port.TakeOver(p.who, id.String(), t.Timeout, p.deadline(), func(by Transactor, err error) {
		if err != nil {
			done(task.TakenOver{Err: err})
			return
		}
		confirmOf(p.ctx)(func(err error) {
			if err == nil {
				p.out.transactor.Store(&by)
				context.AfterFunc(p.ctx, p.abandon)
			}
			done(task.TakenOver{Err: err})
		})
	})
}

// abandon aborts the transaction that an attempt leaves open, so that consumers need not wait for the next attempt or for the
// timeout. If the abort fails, those still end it.
func (p *taskPorts) abandon() {
	if p.out.open.Load() {
		p.port.End(p.who, *p.out.transactor.Load(), false, p.deadline(), func(Transactor, error) {})
	}
}

// commitWithin adds offsets to the open transaction and commits it. A retry resumes at the step that failed: the transaction may
// have ended without a response, and then accepts nothing more.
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

// abortOrphans aborts the transactions that tasks of an earlier topology left open in a crash. No attempt would take over their
// ids, so the current readers of their changelogs and inputs would wait for the timeout. It retries while the application runs
// and coordinators do not respond.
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

// isOver reports whether the response to an abort means that the transaction is no longer open, whoever ended it.
func isOver(err error) bool {
	code := fault.CodeOf(err)
	return err == nil || code == fault.InvalidTransactionState || code == fault.TransactionalIDNotFound
}
