//go:build integration && linux

package matrix

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
)

var _ = addRow(row{
	name: "batches", title: "Atomic batches", group: overNATS, isStorage: true, passesBytes: true, isLater: true,
	new:       func(p *place) feature { return &batches{natsClient{place: p}} },
	reactions: []reaction{onePartition},
})

// batches has each item in an atomic batch, once in each of its messages. Their keys are their places.
type batches struct{ natsClient }

const messagesInBatch = 5

func (b *batches) createInputs() error {
	return b.createStream(jetstream.StreamConfig{AllowAtomicPublish: true})
}

func (b *batches) send(ctx context.Context, i item) error {
	id := rand.Text()
	message := func(n int) *nats.Msg {
		place := strconv.Itoa(n)
		header := nats.Header{"Nats-Batch-Id": {id}, "Nats-Batch-Sequence": {place}}
		return &nats.Msg{Subject: b.name + "." + place, Data: i.text(), Header: header}
	}
	for n := 1; n < messagesInBatch; n++ {
		if err := b.js.Conn().PublishMsg(message(n)); err != nil {
			return err
		}
	}
	commit := message(messagesInBatch)
	commit.Header.Set("Nats-Batch-Commit", "1")
	_, err := b.js.PublishMsg(ctx, commit)
	return err
}

func (b *batches) read(ctx context.Context) (tally, error) {
	records, err := b.admin.records(ctx, b.name)
	if err != nil {
		return nil, err
	}
	return wholeBatches(records)
}

func wholeBatches(records []*kgo.Record) (tally, error) {
	t := tally{}
	for batch := range slices.Chunk(records, messagesInBatch) {
		for i, r := range batch {
			if len(batch) < messagesInBatch || string(r.Key) != strconv.Itoa(i+1) || !slices.Equal(r.Value, batch[0].Value) {
				return t, fmt.Errorf("the batch at offset %d is not whole", batch[0].Offset)
			}
		}
		t.addItem(batch[0].Value)
	}
	return t, nil
}

// Goal: the checker finds a batch that is not whole. Method: two batches, without each of their records in turn.
func TestCheckersOfBatches(t *testing.T) {
	var records []*kgo.Record
	for i := range 2 * messagesInBatch {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, i%messagesInBatch+1), Value: fmt.Append(nil, i/messagesInBatch)})
	}
	_, err := wholeBatches(records)
	check(t, err)
	for i := range records {
		if _, err := wholeBatches(slices.Delete(slices.Clone(records), i, i+1)); err == nil {
			t.Errorf("record %d is not missed", i)
		}
	}
}
