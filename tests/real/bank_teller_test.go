//go:build integration

package real

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tellerVariable makes this test binary a teller. It holds its name and the address of a Kafka listener.
const tellerVariable = "MILLSTREAM_TEST_TELLER"

const (
	ordersTopic = "orders"
	tellerGroup = "tellers"
	queues      = 2 // partitions of the orders, and tellers
)

// tellerChild does not return where this process is a teller. It ends with the test, whose end closes its input.
func tellerChild() {
	name, address, ok := strings.Cut(os.Getenv(tellerVariable), " ")
	if !ok {
		return
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	fmt.Fprintln(os.Stderr, runTeller(name, address))
	os.Exit(1)
}

func soon(int) time.Duration { return 30 * time.Millisecond }

// runTeller carries out orders, each a transfer with a booking in every partition, and prints those whose commit was
// acknowledged. It gives some transactions up when half of a transfer is written.
func runTeller(name, address string) error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(address), kgo.TransactionalID(name), kgo.InstanceID(name),
		kgo.ConsumerGroup(tellerGroup), kgo.ConsumeTopics(ordersTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(1), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(soon), kgo.RequestRetries(1000))
	if err != nil {
		return err
	}
	ctx := context.Background()
	// Else the id is taken with the first record, and the group waits for the timeout of what the previous incarnation has left
	// open.
	if _, _, err := s.Client().ProducerID(ctx); err != nil {
		return err
	}
	for n := 1; ; n++ {
		orders := s.PollRecords(ctx, 3).Records()
		if len(orders) == 0 {
			continue
		}
		var bookings []*kgo.Record
		for _, o := range orders {
			amount, fee := 1+rand.IntN(1000), 1+rand.IntN(10) // other ones at each attempt: halves of two do not add up
			for i, p := range rand.Perm(partitions) {
				value := fmt.Appendf(nil, "%d %d %d", o.Partition, o.Offset, [partitions]int{-amount - fee, amount, fee}[i])
				bookings = append(bookings, &kgo.Record{Partition: int32(p), Key: fmt.Append(nil, "account ", p, rand.IntN(4)), Value: value})
			}
		}
		whole := n%8 != 3
		if !whole {
			bookings = bookings[:len(bookings)-1]
		}
		if err := s.Begin(); err != nil {
			return err
		}
		written := s.ProduceSync(ctx, bookings...).FirstErr() == nil
		committed, err := s.End(ctx, kgo.TransactionEndTry(whole && written))
		if err != nil {
			return err
		}
		for _, o := range orders {
			if committed {
				fmt.Println(o.Partition, o.Offset)
			}
		}
	}
}

// teller is one such process.
type teller struct {
	cmd   *exec.Cmd
	log   bytes.Buffer
	acked atomic.Int64
	ended chan struct{}
}

func tellerName(i int) string { return fmt.Sprint("teller-", i) }

// startTeller has what the teller prints noted as acknowledged.
func startTeller(t *testing.T, i int, address string, acked func(transfer)) *teller {
	t.Helper()
	p := &teller{cmd: exec.Command(os.Args[0]), ended: make(chan struct{})}
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), tellerVariable+"="+tellerName(i)+" "+address), &p.log
	out, err := p.cmd.StdoutPipe()
	if err == nil {
		_, err = p.cmd.StdinPipe()
	}
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.ended)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var o transfer
			if _, err := fmt.Sscan(lines.Text(), &o.queue, &o.number); err != nil {
				t.Errorf("a teller printed %q", lines.Text())
			}
			acked(o)
			p.acked.Add(1)
		}
		_ = p.cmd.Wait() // it never ends well
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *teller) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

func (p *teller) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}
