package partitiontest

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// coordinatorKey is the host that a coordinator runs on, and its id.
type coordinatorKey struct {
	h  *host
	id string
}

// coordinator is the shell of a txn.Coordinator. It is not notified when its host stops leading: the core must find out.
type coordinator struct {
	w *Transactions
	coordinatorKey
	life   int // of the host
	term   record.Epoch
	core   *txn.Coordinator
	ended  bool
	early  []func()
	askers map[txn.ReqID]answer
	req    txn.ReqID
	wake   time.Time
}

func (w *Transactions) rowsStepped(h *host, eff partition.Effects) {
	if v := eff.View; v != nil && v.Ready && (h.view == nil || !h.view.Ready || h.view.Epoch != v.Epoch) {
		h.live(0, func() { w.resume(h, v.Epoch) })
	}
}

// resume starts the coordinators that have something to finish, for as long as a term lasts.
func (w *Transactions) resume(h *host, term record.Epoch) {
	if h.view == nil || !h.view.Ready || h.view.Epoch != term {
		return
	}
	h.live(2*time.Second, func() { w.resume(h, term) })
	w.query(h, txn.Unfinished{}, func(a any, _ error) {
		ids, _ := a.([]string)
		for _, id := range ids {
			w.coordinatorAt(h, id)
		}
	})
}

func (w *Transactions) query(h *host, question any, done answer) {
	h.ask(func(req partition.ReqID) partition.Input {
		return partition.Query{Req: req, Question: question, Deadline: w.now.Add(requestTimeout)}
	}, func(r partition.Reply) { h.live(0, func() { done(r.Answer, r.Err) }) })
}

// coordinate is a call to the coordinator of an id.
func (w *Transactions) coordinate(id string, make func(deadline time.Time) txn.Request, done answer) {
	w.call(modern(id), func(deadline time.Time, reply answer) {
		if co := w.coordinatorAt(w.rows.claimant(), id); co != nil {
			co.request(make(deadline), deadline, reply)
		} else {
			reply(nil, fault.New(fault.CoordinatorNotAvailable, "nobody leads"))
		}
	}, done)
}

// coordinatorAt returns the coordinator of an id in the host's term, or nil where it does not lead.
func (w *Transactions) coordinatorAt(h *host, id string) *coordinator {
	if h == nil || !h.view.Ready {
		return nil
	}
	at := coordinatorKey{h, id}
	if co := w.coordinators[at]; co != nil && co.alive() && co.term == h.view.Epoch {
		return co
	}
	co := &coordinator{w: w, coordinatorKey: at, life: h.life, term: h.view.Epoch, askers: map[txn.ReqID]answer{}}
	w.coordinators[at] = co
	w.query(h, txn.Load{ID: id}, co.loaded)
	return co
}

func (co *coordinator) alive() bool { return !co.ended && co.h.up && co.h.life == co.life }

func (co *coordinator) loaded(a any, err error) {
	co.ended = err != nil
	if co.ended {
		return
	}
	w, row := co.w, a.(txn.Row)
	w.reached["loaded-"+row.State.String()]++
	if row.State == txn.Dead && w.chance(0.5) { // as if it had been in use for long
		w.producers++
		row.State, row.Timeout = txn.Empty, time.Second
		row.Producer = txn.Producer{ID: w.producers, Epoch: math.MaxInt16 - 2 - record.ProducerEpoch(w.rng.IntN(8))}
	}
	co.core = txn.NewCoordinator(row, co.term, txn.DefaultSettings())
	co.step(txn.Tick{})
	for _, f := range co.early {
		f()
	}
}

func (co *coordinator) request(in txn.Request, deadline time.Time, reply answer) {
	switch {
	case co.core == nil:
		co.early = append(co.early, func() { co.request(in, deadline, reply) })
	case co.w.now.Before(deadline):
		co.req++
		co.askers[co.req] = reply
		co.step(in.Numbered(co.req))
	}
}

// post gives the core an input in an event of its own.
func (co *coordinator) post(in txn.Input) { co.w.after(0, func() { co.step(in) }) }

func (co *coordinator) step(in txn.Input) {
	if !co.alive() {
		return
	}
	w := co.w
	eff := co.core.Step(w.now, in)
	w.note('t', uint64(co.h.id), uint64(len(eff.Replies)), uint64(len(eff.Appends)), uint64(len(eff.Marks)))
	for _, r := range eff.Replies {
		co.askers[r.Req](r.Answer, r.Err)
		delete(co.askers, r.Req)
	}
	for _, a := range eff.Appends {
		if w.o.Break == DecideInMemory || w.o.Break == TrustMemory && w.rows.leader() != co.h {
			co.post(txn.Appended{Token: a.Token})
		}
		co.carryOut(func() { co.append(a) })
	}
	for _, m := range eff.Marks {
		co.carryOut(func() { co.mark(m) })
	}
	if eff.Allocate {
		w.call(false, func(_ time.Time, reply answer) { w.producers++; reply(w.producers, nil) }, func(a any, err error) {
			id, _ := a.(record.ProducerID)
			co.step(txn.Allocated{ID: id, Err: err})
		})
	}
	if eff.TimedOut != nil {
		w.reached["timed-out"]++
	}
	if eff.Stop != nil {
		w.reached["coordinator-stopped"]++
	}
	co.ended = eff.Stop != nil || eff.Idle && co.req > 0 && w.chance(0.1)
	if at := eff.Wake; !at.IsZero() && !at.Equal(co.wake) {
		co.wake = at
		w.after(max(at.Sub(w.now), 0), func() {
			if co.wake.Equal(at) {
				co.wake = time.Time{}
				co.step(txn.Tick{})
			}
		})
	}
}

// carryOut does at once what the core asks for, unless that is to stay in memory for a while.
func (co *coordinator) carryOut(effect func()) {
	if co.w.o.Break == DecideInMemory {
		co.h.live(requestTimeout, effect)
	} else {
		effect()
	}
}

func (co *coordinator) append(a txn.Append) {
	w := co.w
	co.h.ask(func(req partition.ReqID) partition.Input {
		return partition.Append{Req: req, Acks: -1, Epoch: co.term, Frame: a.Frame, Deadline: w.now.Add(requestTimeout)}
	}, func(r partition.Reply) {
		if fault.CodeOf(r.Err) == fault.RequestTimedOut {
			w.reached["row-uncertain"]++
		}
		co.post(txn.Appended{Token: a.Token, Err: r.Err})
	})
}

func (co *coordinator) mark(m txn.Mark) {
	w := co.w
	m.Marker.Commit = m.Marker.Commit && (w.o.Break != FlipMarker || m.Partition != 0)
	m.Marker.Bumped = m.Marker.Bumped && w.o.Break != ForgetBumped
	w.call(modern(co.id), func(deadline time.Time, reply answer) {
		w.logs[m.Partition].c.request(func(req partition.ReqID) partition.Input {
			return partition.Mark{Req: req, Marker: m.Marker, Deadline: deadline}
		}, func(_ any, err error) {
			w.reached["marker: "+fault.CodeOf(err).String()]++
			reply(nil, err)
		})
	}, func(_ any, err error) { co.step(txn.Marked{Token: m.Token, Err: err}) })
}

// enlist queries the coordinator on behalf of a replica that holds a batch.
func (j *journal) enlist(h *host, e partition.Enlist) {
	w, life := j.w, h.life
	done := func(_ any, err error) {
		if h.life == life {
			h.live(0, func() { h.step(partition.Enlisted{Token: e.Token, Err: err}) })
		}
	}
	if w.o.Break == NoEnlist && w.chance(0.2) {
		done(nil, nil)
		return
	}
	w.coordinate(e.ID, func(deadline time.Time) txn.Request {
		return txn.Add{
			Producer: txn.Producer{ID: e.Producer, Epoch: e.Epoch}, Partitions: []txn.TopicPartition{j.name},
			OnlyVerify: !e.Add, Bump: e.Add, Deadline: deadline,
		}
	}, done)
}
