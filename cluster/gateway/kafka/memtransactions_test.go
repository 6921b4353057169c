package kafka

import (
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// memTransactions agrees to whatever a transaction asks for, and remembers the requests. The zero value is ready.
type memTransactions struct {
	tmu     sync.Mutex
	intents []any
	known   []broker.DescribedTransaction // set before the listener opens
}

func (p *memTransactions) note(intent any) {
	p.tmu.Lock()
	defer p.tmu.Unlock()
	p.intents = append(p.intents, intent)
}

// asked returns the requests that came since it was last called.
func (p *memTransactions) asked() []any {
	p.tmu.Lock()
	defer p.tmu.Unlock()
	list := p.intents
	p.intents = nil
	return list
}

func (p *memTransactions) TransactionCoordinator(_ broker.Who, id string, _ time.Time, done func(broker.Coordinated)) {
	p.note(id)
	done(broker.Coordinated{Member: 1})
}

func (p *memTransactions) AddToTransaction(a broker.AddToTransaction, done func(error)) {
	p.note(a)
	done(nil)
}

func (p *memTransactions) EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction)) {
	p.note(e)
	done(broker.EndedTransaction{Producer: e.Producer, Epoch: e.Epoch + 1})
}

func (p *memTransactions) AbortInPartition(m broker.Mark, done func(error)) {
	p.note(m)
	done(nil)
}

func (p *memTransactions) DescribeTransactions(_ broker.Who, ids []string, _ time.Time, done func([]broker.DescribedTransaction)) {
	out := make([]broker.DescribedTransaction, len(ids))
	for i, id := range ids {
		out[i].Err = fault.New(fault.TransactionalIDNotFound, "no id %q", id)
		if at := slices.IndexFunc(p.known, func(d broker.DescribedTransaction) bool { return d.ID == id }); at >= 0 {
			out[i] = p.known[at]
		}
	}
	done(out)
}

func (p *memTransactions) ListTransactions(_ broker.Who, _ time.Time, done func([]broker.DescribedTransaction, error)) {
	done(p.known, nil)
}
