package browser

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
)

// rejectOne has a worker take a record and give up on it.
func (s *shop) rejectOne(q *client.Queue) {
	taken, err := q.Take(s.t.Context(), 1)
	check(s.t, err)
	check(s.t, taken[0].Reject(s.t.Context(), "no address "+markup))
}

// leaveOpen writes a record in a transaction that stays open until the test ends.
func (s *shop) leaveOpen(id, topic string) {
	written := make(chan error, 2)
	s.beside(func(ctx context.Context) {
		c := s.NewClient(client.WithClientID("till"+markup), client.WithTransactionTimeout(10*patience))
		defer func() { _ = c.Close() }() // the transaction is given up
		written <- c.Transact(ctx, id, func(tx *client.Tx) error {
			_, err := tx.Produce(ctx, client.Record{Topic: topic, Key: []byte("k"), Value: []byte("uncommitted")})
			written <- err
			<-ctx.Done()
			return ctx.Err()
		})
	})
	check(s.t, <-written)
}

func (s *shop) prepareQueue() {
	q := s.Client().Queue("orders", "invoices")
	check(s.t, q.Create(s.t.Context(), client.QueueConfig{DeadLetters: "orders-dead", MaxDeliveries: 5}))
	s.rejectOne(q)
	s.succeeds(q.Take(s.t.Context(), 3))
	s.leaveOpen("refunds", "gifts")
}

var _ = addSights("queues", (*shop).prepareQueue,
	sight{"queues", "queues", nil},
	sight{"new-queue", "queues", func(b *tab) { b.press("New queue") }},
	sight{"queue", "queues/invoices/orders", func(b *tab) { b.sees("td", markup) }},
	sight{"transactions", "transactions?find=refunds", func(b *tab) { b.sees("td", markup) }},
	sight{"transaction", "transactions/refunds", func(b *tab) { b.sees("dd", "gift-cards") }},
)

// Goal: a queue is created, repaired and deleted. Method: a worker rejects a binary record, which must come back unchanged.
func TestAdminQueues(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(3, "mails")
	s.write("mails", "ann", "\xff\x00")
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404")
	b.visit("queues")
	b.press("New queue")
	b.fill("Name", "senders")
	b.fill("Topic", "mails")
	b.fill("Dead-letter", "dead")
	b.finish("Create")
	b.sees(".metrics div", "Backlog1")
	b.press("Edit settings")
	b.fill("Ack wait", "600")
	b.finish("Save")
	q := s.Client().Queue("mails", "senders")
	s.rejectOne(q)
	b.sees("td", "no address "+markup)
	b.press("Send again")
	b.finish("Send again")
	again, err := q.Take(t.Context(), 1)
	check(t, err)
	if r := again[0]; string(r.Key) != "ann" || string(r.Value) != "\xff\x00" || len(r.Headers) > 0 || r.AckWait != 10*time.Minute {
		t.Errorf("the worker gets %+v", r)
	}
	b.sees(".metrics div", "In flight1")
	b.press("Pause")
	b.finish("Pause")
	b.sees(".caution", "until it is resumed")
	b.press("Reset offsets")
	b.press("Dry run")
	b.finish("Reset")
	b.sees(".metrics div", "Backlog2")
	b.press("Resume")
	b.finish("Resume")
	b.sees(".title", "idle")
	b.press("Delete")
	b.confirmDeletion("senders", "Delete queue")
	b.sees(".empty", "No queues")
}

// Goal: a transaction that blocks consumers is found and aborted. Method: the record behind it becomes readable.
func TestAdminTransactions(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(3, "payments")
	s.leaveOpen("pay/"+markup, "payments")
	s.write("payments", "k", "waits behind it")
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("transactions")
	b.press("Search all partitions")
	b.sees(".empty", "No transaction hangs")
	b.press("pay/" + markup)
	b.sees(".metrics div", "Offsets held back2")
	b.press("Abort")
	b.finish("Abort transaction")
	b.sees(".title", "complete abort")
	b.visit("topics/payments")
	b.sees("summary", "waits behind it")
}
