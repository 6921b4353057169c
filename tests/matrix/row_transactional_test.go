//go:build integration && linux

package matrix

import (
	"context"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
)

var _ = addRow(row{
	name: "transactional", title: "Transactions", group: topics, isStorage: true,
	passesBytes: true,
	new:         func(p *place) feature { return &transactions{place: p} },
	reactions: []reaction{{
		to: at("recover"), sometimes: true,
		effect: "`cluster losses` says that the last ones may be incomplete. Check them against their source.",
	}},
})

// transactions writes each item to two partitions in one transaction. Some follow an aborted one.
type transactions struct {
	*place
	mayBeTorn func(id int64) bool // a status has said so; it may be nil
}

func (p *transactions) send(ctx context.Context, i item) error {
	if i.ID%4 == 0 {
		if err := p.transact(ctx, i, []byte("aborted"), kgo.TryAbort); err != nil {
			return err
		}
	}
	return p.transact(ctx, i, i.text(), kgo.TryCommit)
}

func (p *transactions) transact(ctx context.Context, i item, value []byte, end kgo.TransactionEndTry) (err error) {
	if p.producer == nil {
		if p.producer, err = p.kafka(kgo.TransactionalID(p.name), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, p.producer.Close) // BeginTransaction has no context
	err = inOrder(p.producer.BeginTransaction, func() error {
		return p.producer.ProduceSync(ctx,
			&kgo.Record{Topic: p.name, Partition: int32(i.ID % 3), Key: []byte("debit"), Value: value},
			&kgo.Record{Topic: p.name, Partition: int32((i.ID + 1) % 3), Key: []byte("credit"), Value: value}).FirstErr()
	}, func() error { return p.producer.EndTransaction(ctx, end) })
	if isClosed := !stop(); isClosed || err != nil {
		p.closeProducer()
	}
	return err
}

var _ tearable = (*transactions)(nil)

func (p *transactions) allowTorn(mayBeTorn func(id int64) bool) { p.mayBeTorn = mayBeTorn }

func (p *transactions) read(ctx context.Context) (tally, error) {
	records, err := p.admin.records(ctx, p.name)
	halves := map[string]tally{"debit": {}, "credit": {}}
	for _, r := range records {
		halves[string(r.Key)].addItem(r.Value)
	}
	if p.mayBeTorn != nil {
		for _, half := range halves {
			delete(half, noteID) // torn items count there too
			maps.DeleteFunc(half, func(id int64, _ int) bool { return p.mayBeTorn(id) && halves["debit"][id] != halves["credit"][id] })
		}
	}
	if err == nil && !maps.Equal(halves["debit"], halves["credit"]) {
		err = fmt.Errorf("transactions are torn: of the other half, %w", compareExactly(halves["debit"], halves["credit"]))
	}
	return halves["debit"], err
}
