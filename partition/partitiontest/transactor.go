package partitiontest

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// transactor is one incarnation of a transactional producer. It goes on until it is fenced, also beside the next incarnation.
type transactor struct {
	w       *Transactions
	number  int
	id      string
	bump    bool
	timeout time.Duration
	is      txn.Producer
	next    [dataPartitions]record.Sequence
	round   int // responses from an earlier round are dropped
	ended   bool
}

// transaction is a transaction as its producer knows it.
type transaction struct {
	number  int
	by      txn.Producer
	commit  bool      // was asked for
	endedAt time.Time // when an end was first asked for
	known   bool      // the end was acknowledged
	written [dataPartitions]int
	missing int // partitions that are not written yet
}

// spawn starts a new incarnation of an id.
func (w *Transactions) spawn(id int) {
	p := &transactor{
		w: w, number: id, id: nameOf(id), timeout: w.between(time.Second, 4*time.Second), is: txn.Producer{ID: record.NoProducer, Epoch: -1},
	}
	p.bump = modern(p.id) && w.o.Break != NoBump
	w.lives = append(w.lives, p)
	p.init()
}

func (p *transactor) busy() bool { return !p.ended }

// end ends this incarnation. Where it is the newest of its id, another follows.
func (p *transactor) end() {
	p.ended = true
	p.round++
	p.w.after(p.w.between(0, 2*time.Second), func() {
		for _, other := range p.w.lives {
			if other.id == p.id && other.busy() {
				return
			}
		}
		if !p.w.healed {
			p.w.spawn(p.number)
		}
	})
}

// persist tries until it succeeds or the round is over. A producer that learns of a newer epoch requests the next one.
func (p *transactor) persist(try func(answer), then func(any)) {
	round := p.round
	try(func(a any, err error) {
		code := fault.CodeOf(err)
		switch {
		case round != p.round:
		case err == nil:
			then(a)
		case code == fault.ProducerFenced || code == fault.InvalidProducerEpoch || code == fault.InvalidProducerIDMapping:
			p.fenced(err)
		case code == fault.InvalidTransactionState && !p.w.holds(p):
			p.init() // how a partition, or a coordinator that only verifies, may report an end caused by others
		case !code.Retryable() && code != fault.DiskFull && code != fault.StorageError:
			p.w.history.fail("T7", "%s, %+v, did nothing wrong and is refused: %v", p.id, p.is, err)
			p.end()
		default:
			p.w.after(p.w.between(10*time.Millisecond, 150*time.Millisecond), func() {
				if round == p.round {
					p.persist(try, then)
				}
			})
		}
	})
}

func (p *transactor) fenced(err error) {
	if p.w.holds(p) {
		p.w.history.fail("T7", "%s, %+v, has the id and is refused: %v", p.id, p.is, err)
	}
	p.w.reached["fenced"]++
	p.init()
}

// holds reports whether the newest coordinator considers an incarnation the owner of its id, if that can be determined.
func (w *Transactions) holds(p *transactor) bool {
	l := w.rows.leader()
	co := w.coordinators[coordinatorKey{l, p.id}]
	if co == nil || !co.alive() || co.core == nil || co.term != l.view.Epoch || w.rows.replaced(l.view) {
		return false
	}
	var row txn.Row
	co.request(txn.Describe{}, w.now.Add(requestTimeout), func(a any, _ error) { row, _ = a.(txn.Row) })
	return row.Producer == p.is
}

// init begins a round with a new epoch, which aborts what is open.
func (p *transactor) init() {
	p.round++
	has, round := p.is, p.round
	p.persist(func(done answer) {
		p.w.coordinate(p.id, func(deadline time.Time) txn.Request {
			return txn.Init{Has: has, Timeout: p.timeout, Deadline: deadline}
		}, func(a any, err error) {
			if fault.CodeOf(err) == fault.ProducerFenced && round == p.round {
				p.end()
			}
			done(a, err)
		})
	}, func(a any) {
		if has.ID != record.NoProducer {
			p.w.reached["recovered"]++
		}
		p.goOn(a.(txn.Producer))
	})
}

// goOn begins the next transaction, often at once.
func (p *transactor) goOn(as txn.Producer) {
	if as.ID != p.is.ID && p.is.ID != record.NoProducer {
		p.w.reached["new-producer-id"]++
	}
	if as != p.is {
		p.is, p.next = as, [dataPartitions]record.Sequence{}
	}
	p.w.after(p.w.between(0, []time.Duration{time.Millisecond, 300 * time.Millisecond}[p.w.rng.IntN(2)]), p.begin)
}

func (p *transactor) begin() {
	w := p.w
	if w.healed {
		p.end()
		return
	}
	t := &transaction{number: len(w.made), by: p.is}
	w.made = append(w.made, t)
	for chosen, i := 1+w.rng.IntN(1<<dataPartitions-1), 0; i < dataPartitions; i++ {
		if chosen>>i&1 == 1 {
			t.missing++
			p.join(t, w.logs[i])
		}
	}
	round := p.round
	meanwhile := func(f func()) {
		w.after(w.between(0, 20*time.Millisecond), func() {
			if round == p.round && t.endedAt.IsZero() {
				f()
			}
		})
	}
	switch n := w.rng.IntN(100); {
	case n < 3:
		meanwhile(p.end)
	case n < 5:
		meanwhile(func() { w.spawn(p.number) })
	case n < 7:
		meanwhile(p.init)
	case n < 9:
		w.coordinate(p.id, func(deadline time.Time) txn.Request { return txn.Abort{Deadline: deadline} }, func(_ any, err error) {
			w.reached["by hand: "+fault.CodeOf(err).String()]++
		})
	case n < 20 && p.bump: // with batches under way
		meanwhile(func() { p.finish(t, false) })
	}
}

// join writes to a partition, which the older protocol adds first.
func (p *transactor) join(t *transaction, j *journal) {
	if p.bump {
		p.write(t, j)
		return
	}
	p.persist(func(done answer) {
		p.w.coordinate(p.id, func(deadline time.Time) txn.Request {
			return txn.Add{Producer: t.by, Partitions: []txn.TopicPartition{j.name}, Deadline: deadline}
		}, done)
	}, func(any) { p.write(t, j) })
}

// write sends one batch after the other.
func (p *transactor) write(t *transaction, j *journal) {
	w, at := p.w, j.name.Partition
	rec := record.Record{
		TimestampMs: w.now.UnixMilli(), Key: fmt.Append(nil, "k", w.rng.IntN(12)),
		Value: fmt.Appendf(nil, "%d-%d.%*s", t.number, t.written[at], w.rng.IntN(300), ""),
	}
	sequence := p.next[at]
	serve := func(deadline time.Time, reply answer) {
		var b record.Builder
		must(b.Append(&rec) == nil, "append a record")
		frame, err := b.Build(state.FrameRoom, record.CodecNone)
		must(err == nil, "build a batch: %v", err)
		record.Batch(frame[state.FrameRoom:]).StampTransactional(t.by.ID, t.by.Epoch, sequence)
		j.c.request(func(req partition.ReqID) partition.Input {
			return partition.Append{
				Req: req, Acks: -1, Epoch: record.NoEpoch, Frame: frame, Deadline: deadline,
				Transaction: partition.Transaction{ID: p.id, Add: p.bump},
			}
		}, reply)
	}
	p.persist(func(done answer) { w.call(modern(p.id), serve, done) }, func(any) {
		p.next[at]++
		t.written[at]++
		if w.chance(0.3) {
			p.write(t, j)
		} else if t.missing--; t.missing == 0 {
			p.finish(t, w.chance(0.7))
		}
	})
}

func (p *transactor) finish(t *transaction, commit bool) {
	p.round++
	t.commit, t.endedAt = commit, p.w.now
	p.persist(func(done answer) {
		p.w.coordinate(p.id, func(deadline time.Time) txn.Request {
			return txn.End{Producer: t.by, Commit: commit, Bump: p.bump, Deadline: deadline}
		}, done)
	}, func(a any) {
		t.known = true
		p.w.reached[fmt.Sprintf("commit %v, bump %v", commit, p.bump)]++
		p.goOn(a.(txn.Producer))
	})
}
