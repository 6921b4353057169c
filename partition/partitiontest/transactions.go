package partitiontest

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The shape of a run with transactions, and its request timeouts.
const (
	dataPartitions   = 3
	transactionalIDs = 3
	requestTimeout   = 400 * time.Millisecond
)

// Transactions is a run of a partition of coordinators and some of records, each with replicas and faults of its own. Of
// Options it takes Seed, Replicas, Chaos (default 10 s), Trim, Compact, Move and Break. Not safe for concurrent use.
//
// The last transactional id uses the protocol before version 2. That is safe only if no message arrives after its sender has
// given up, so the network guarantees that for this id. Messages of the other ids may arrive at any time, and twice.
type Transactions struct {
	*loop
	o            Options
	rows         *Cluster
	logs         []*journal
	coordinators map[coordinatorKey]*coordinator
	lives        []*transactor
	made         []*transaction
	producers    record.ProducerID // the last that was given out
	healed       bool
	history      History // for its failures
}

// part is what makes a Cluster one partition of a larger run.
type part struct {
	machine func() partition.Machine       // may be nil
	step    func(*host, partition.Effects) // is called before the host has the new view
}

func (p *part) stepped(h *host, eff partition.Effects) {
	if p != nil {
		p.step(h, eff)
	}
}

// NewTransactions makes a run whose replicas are starting. The caller has made crypto/rand replayable.
func NewTransactions(o Options) *Transactions {
	o.Chaos = orDefault(o.Chaos, 10*time.Second)
	w := &Transactions{loop: newLoop(o.Seed), o: o, coordinators: map[coordinatorKey]*coordinator{}}
	each := Options{Seed: o.Seed, Replicas: o.Replicas, Chaos: o.Chaos, Compact: o.Compact, Move: o.Move, BucketBytes: 6 << 10}
	w.rows = newCluster(each, w.loop, &part{machine: func() partition.Machine { return txn.New() }, step: w.rowsStepped})
	for i := range record.Partition(dataPartitions) {
		each.Compact, each.Trim = o.Compact && i == 1, o.Trim && i == 2
		j := newJournal(w, i)
		j.c = newCluster(each, w.loop, &part{step: j.stepped})
		w.logs = append(w.logs, j)
	}
	for id := range transactionalIDs {
		w.after(w.between(0, time.Second), func() { w.spawn(id) })
	}
	return w
}

func (w *Transactions) clusters() []*Cluster {
	all := []*Cluster{w.rows}
	for _, j := range w.logs {
		all = append(all, j.c)
	}
	return all
}

// Run injects faults, then runs without faults until every transaction has ended, then crashes all hosts. It returns the violated
// properties.
func (w *Transactions) Run() []string {
	all := w.clusters()
	for _, c := range all {
		c.net.lossy = w.chance(0.4)
	}
	for at := time.Second; at < w.o.Chaos; at += w.between(200*time.Millisecond, 1500*time.Millisecond) {
		c := w.rows
		if w.chance(0.6) {
			c = w.logs[w.rng.IntN(len(w.logs))].c
		}
		w.after(at, c.someFault)
	}
	w.runUntil(w.o.Chaos, nil)
	w.healed = true
	for _, c := range all {
		c.heal()
	}
	if !w.await(30*time.Second, func() bool { return !slices.ContainsFunc(w.lives, (*transactor).busy) }) {
		w.history.fail("P9", "producers were not done 30 s after the last fault; coordinators: %s", w.rows.state())
	}
	w.runUntil(maxLate, nil)
	w.await(20*time.Second, func() bool { return !slices.ContainsFunc(w.logs, (*journal).waits) })
	if !w.await(2*time.Minute, func() bool { return !slices.ContainsFunc(all, func(c *Cluster) bool { return !c.mover.done() }) }) {
		w.history.fail("P9", "replicas were still moving two minutes after the last fault")
	}
	for _, c := range all {
		for _, h := range c.hosts {
			h.crash() // what is read below comes from what is durable
		}
	}
	if !w.await(time.Minute, func() bool { return !slices.ContainsFunc(all, func(c *Cluster) bool { return !c.converged() }) }) {
		w.history.fail("P9", "the replicas did not converge")
	}
	for _, j := range w.logs {
		j.checkEnd()
	}
	w.checkOutcomes()
	for i, c := range all {
		for _, f := range c.history.failures {
			w.history.failures = append(w.history.failures, fmt.Sprintf("%s (partition %d)", f, i-1))
		}
	}
	return w.history.failures
}

// await is runUntil for a fact that is too costly to look at after every event.
func (w *Transactions) await(limit time.Duration, fact func() bool) bool {
	for end := w.now.Add(limit); !fact(); w.runUntil(100*time.Millisecond, nil) {
		if w.now.After(end) {
			return false
		}
	}
	return true
}

// maxLate is how long a message may be in flight.
const maxLate = 1500 * time.Millisecond

// answer receives the result of a call.
type answer func(any, error)

// call delivers a request to serve, and its response back; done runs once. Unless late is set, a request is served only while its
// sender waits, and by the sender's deadline.
func (w *Transactions) call(late bool, serve func(deadline time.Time, reply answer), done answer) {
	over, deadline := false, w.now.Add(requestTimeout)
	finish := func(a any, err error) {
		if !over {
			over = true
			done(a, err)
		}
	}
	w.after(requestTimeout, func() { finish(nil, fault.New(fault.RequestTimedOut, "no answer")) })
	reply := func(a any, err error) { w.carry(false, func() { finish(a, err) }) }
	w.carry(late, func() {
		switch {
		case late:
			if over {
				w.reached["late"]++
			}
			serve(w.now.Add(requestTimeout), reply)
		case w.now.Before(deadline):
			serve(deadline, reply)
		}
	})
}

// carry delivers a message, mostly at once.
func (w *Transactions) carry(twice bool, deliver func()) {
	if twice && !w.healed && w.chance(0.1) {
		w.after(w.between(time.Millisecond, []time.Duration{100 * time.Millisecond, maxLate}[w.rng.IntN(2)]), deliver)
	}
	switch {
	case w.healed || w.chance(0.98):
		w.after(w.between(100*time.Microsecond, 2*time.Millisecond), deliver)
	case w.chance(0.5):
		w.after(w.between(10*time.Millisecond, maxLate), deliver)
	}
}

// claimant returns a host that claims to lead, which may be deposed; or nil.
func (c *Cluster) claimant() *host {
	var all []*host
	for _, h := range c.hosts {
		if h.up && h.view != nil && h.view.Ready {
			all = append(all, h)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[c.rng.IntN(len(all))]
}

// replaced reports whether any host has led in a later epoch than that of a view.
func (c *Cluster) replaced(v *segment.View) bool {
	for term := range c.history.leaders {
		if term > v.Epoch {
			return true
		}
	}
	return false
}

// request gives an input to a host that claims to lead.
func (c *Cluster) request(make func(partition.ReqID) partition.Input, reply answer) {
	if h := c.claimant(); h != nil {
		h.ask(make, func(r partition.Reply) { reply(nil, r.Err) })
	} else {
		reply(nil, fault.New(fault.NotLeader, "nobody leads"))
	}
}

// modern reports whether a transactional id speaks version 2.
func modern(id string) bool { return id != nameOf(transactionalIDs-1) }

func nameOf(id int) string { return fmt.Sprint("id-", id) }
