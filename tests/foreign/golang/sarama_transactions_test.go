package golang

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
)

// Goal: sarama commits and aborts records together with an offset, is fenced by its successor, and reads only what was committed.
// Method: five transactions in each version, the fourth of which is open when the successor begins; a read_uncommitted consumer
// finds all five.
func TestSaramaTransactions(t *testing.T) {
	for name, version := range saramaVersions() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMember(t)
			saramaCreate(t, m.address, "in", 1)
			saramaCreate(t, m.address, "out", 1)
			old := saramaTransactor(t, m.address, version)
			for i, value := range []string{"first", "aborted", "second", "fenced"} {
				saramaBegin(t, old, value)
				err := old.AddMessageToTxn(&sarama.ConsumerMessage{Topic: "in", Offset: int64(i)}, "movers", nil)
				if value == "aborted" {
					err = errors.Join(err, old.AbortTxn())
				} else if value != "fenced" {
					err = errors.Join(err, old.CommitTxn())
				}
				if err != nil {
					t.Fatalf("%s: %v", value, err)
				}
			}
			next := saramaTransactor(t, m.address, version)
			if err := old.CommitTxn(); !errors.Is(err, sarama.ErrProducerFenced) && !errors.Is(err, sarama.ErrInvalidProducerEpoch) {
				t.Errorf("a commit of the fenced producer: %v", err)
			}
			saramaBegin(t, next, "third")
			if err := next.CommitTxn(); err != nil {
				t.Fatal(err)
			}
			saramaReads(t, m.address, version, sarama.ReadCommitted, "first second third")
			saramaReads(t, m.address, version, sarama.ReadUncommitted, "first aborted second fenced third")
			at, err := saramaAdmin(t, m.address, version).ListConsumerGroupOffsets("movers", map[string][]int32{"in": {0}})
			if err != nil || at.GetBlock("in", 0).Offset != 3 {
				t.Errorf("the group stands at %+v, %v", at, err)
			}
		})
	}
}

func saramaTransactor(t *testing.T, address string, v sarama.KafkaVersion) sarama.SyncProducer {
	t.Helper()
	c := saramaConfig(v)
	c.Producer.Transaction.ID, c.Producer.Transaction.Timeout = "mover", 10*time.Minute
	p, err := sarama.NewSyncProducer([]string{address}, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// saramaBegin opens a transaction with one record in the topic "out".
func saramaBegin(t *testing.T, p sarama.SyncProducer, value string) {
	t.Helper()
	if err := p.BeginTxn(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: "out", Value: sarama.StringEncoder(value)}); err != nil {
		t.Fatalf("%s: %v", value, err)
	}
}

// saramaReads fails the test unless the topic "out" begins with the values of want.
func saramaReads(t *testing.T, address string, v sarama.KafkaVersion, level sarama.IsolationLevel, want string) {
	t.Helper()
	config, ctx := saramaConfig(v), testContext(t)
	config.Consumer.IsolationLevel = level
	c, err := sarama.NewConsumer([]string{address}, config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	p, err := c.ConsumePartition("out", 0, sarama.OffsetOldest)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.Close() }()
	for _, value := range strings.Fields(want) {
		select {
		case m := <-p.Messages():
			if string(m.Value) != value {
				t.Fatalf("read %q at offset %d in place of %q of %q", m.Value, m.Offset, value, want)
			}
		case <-ctx.Done():
			t.Fatalf("%q of %q was not read", value, want)
		}
	}
}
