//go:build integration && linux

package overload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The producer writes a burst of rows at each interval. A burst is larger than what a node lets a connection hold without waiting.
const (
	burstRows     = 32
	burstInterval = 100 * time.Millisecond
)

// healthy is a producer, a consumer group and a materialized view of the topic orders, all with default settings.
type healthy struct {
	world *world
	sql   *pgconn.PgConn // reads the view

	writing      sync.Mutex // held during a burst, and to stop the producer
	acknowledged atomic.Int64

	mu      sync.Mutex
	read    ledger
	failure error // the first
}

func startHealthy(ctx context.Context, w *world) *healthy {
	h := &healthy{world: w, read: ledger{stride: customers}}
	life, stop := context.WithCancel(context.Background())
	var err error
	h.sql, err = (&visitor{ctx: life, node: w.target, name: "view-reader", source: bystanderSource}).connectPostgres()
	w.Cleanup(stop)
	w.ok(err)
	for _, statement := range []string{
		"CREATE STREAM backlog (n bigint, text text) WITH (KAFKA_TOPIC = 'backlog', VALUE_FORMAT = 'JSON')",
		"CREATE STREAM orders (customer text, amount bigint) WITH (KAFKA_TOPIC = 'orders', VALUE_FORMAT = 'JSON')",
		"CREATE MATERIALIZED VIEW totals AS SELECT customer, count(*), sum(amount) FROM orders GROUP BY customer",
	} {
		w.ok(h.sql.Exec(ctx, statement).Close())
	}

	producer, err := kgo.NewClient(kgo.SeedBrokers(w.target.Kafka()), kgo.WithHooks(h))
	w.ok(err)
	member, err := kgo.NewClient(kgo.SeedBrokers(w.target.Kafka()), kgo.WithHooks(h), kgo.WithContext(life),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(orders.name), kgo.AutoCommitCallback(h.committed),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) {
			h.fail("the group", errors.New("partitions lost"))
		}))
	w.ok(err)
	var running sync.WaitGroup
	w.Cleanup(func() {
		stop()
		producer.Close()
		member.Close()
		running.Wait()
	})
	running.Go(func() { h.produce(life, producer) })
	running.Go(func() { h.consume(life, member) })
	return h
}

func (h *healthy) fail(who string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && h.failure == nil {
		h.failure = fmt.Errorf("%s: %w", who, err)
	}
}

// OnBrokerE2E sees the time-outs and broken connections that franz-go would hide by retrying.
func (h *healthy) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	abandonedByClient := errors.Is(e.Err(), context.Canceled) || errors.Is(e.Err(), net.ErrClosed)
	if !abandonedByClient {
		h.fail("a healthy client's "+kmsg.NameForKey(key), e.Err())
	}
}

func (h *healthy) committed(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
	if err != nil {
		if !errors.Is(err, context.Canceled) { // the next commit has replaced it
			h.fail("the group's commit", err)
		}
		return
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			h.fail("the group's commit", kafkaError(p.ErrorCode))
		}
	}
}

func (h *healthy) produce(ctx context.Context, producer *kgo.Client) {
	for next := 0; pause(ctx, burstInterval); {
		var burst []*kgo.Record
		for ; len(burst) < burstRows; next++ {
			burst = append(burst, &kgo.Record{Topic: orders.name, Key: []byte(customerOf(next)), Value: row(next)})
		}
		h.writing.Lock()
		err := producer.ProduceSync(ctx, burst...).FirstErr()
		if err == nil {
			h.acknowledged.Store(int64(next))
		}
		h.writing.Unlock()
		h.fail("the producer", err)
	}
}

func (h *healthy) consume(ctx context.Context, member *kgo.Client) {
	for ctx.Err() == nil {
		fetches := member.PollFetches(ctx)
		h.fail("the group", fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			h.mu.Lock()
			err := h.read.add(r.Value)
			h.mu.Unlock()
			h.fail("the group", err)
		})
	}
}

// await waits for a fact. The first error of a healthy client, or the end of a node, ends the test at once.
func (h *healthy) await(limit time.Duration, what string, fact func() bool) {
	w := h.world
	for deadline := time.Now().Add(limit); ; pause(context.Background(), 25*time.Millisecond) {
		if interrupted() {
			w.Fatal("interrupted")
		}
		for i, server := range w.servers {
			if !server.Running() {
				w.Fatalf("node %d has ended with status %d (-1 is a signal, as from a cgroup's limit)", i+1, server.End())
			}
		}
		h.mu.Lock()
		failure := h.failure
		h.mu.Unlock()
		w.ok(failure)
		if fact() {
			return
		}
		if time.Now().After(deadline) {
			w.Fatalf("waited %s for %s", limit, what)
		}
	}
}

// progress waits until new rows are acknowledged, and the group and the view have as many.
func (h *healthy) progress() {
	before := h.acknowledged.Load()
	h.await(clientTimeout, "the producer's next acknowledgement", func() bool { return h.acknowledged.Load() > before })
	h.catchUp(int(h.acknowledged.Load()))
}

func (h *healthy) catchUp(rows int) (view totals) {
	h.await(clientTimeout, "the group to read what was acknowledged", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return len(h.read.seen) >= rows
	})
	h.await(patience, "the view to count what was acknowledged", func() bool {
		var err error
		view, err = h.view()
		h.fail("the view's reader", err)
		return view.rows() >= rows
	})
	return view
}

func (h *healthy) view() (totals, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	result, view := h.sql.ExecParams(ctx, "SELECT * FROM totals", nil, nil, nil, nil).Read(), totals{}
	for _, r := range result.Rows {
		count, countErr := strconv.Atoi(string(r[1]))
		sum, sumErr := strconv.Atoi(string(r[2]))
		if err := errors.Join(countErr, sumErr); err != nil {
			return nil, err
		}
		view[string(r[0])] = total{count, sum}
	}
	return view, result.Err
}

// verify stops the producer for a moment, and compares the group and the view with all that it has written.
func (h *healthy) verify(ctx context.Context) {
	w := h.world
	h.await(clientTimeout, "the producer's last acknowledgement", h.writing.TryLock)
	defer h.writing.Unlock()
	rows := int(h.acknowledged.Load())
	w.ok(h.catchUp(rows).equalsRows(rows))
	h.mu.Lock()
	err := h.read.holdsExactly(rows)
	h.mu.Unlock()
	w.ok(err)
	w.ok(h.viewErrors(ctx))
}

// viewErrors finds what the view's tasks have recovered from by restarting.
func (h *healthy) viewErrors(ctx context.Context) error {
	apps, err := h.world.admin.Apps(ctx)
	if err != nil {
		return err
	}
	for _, a := range apps {
		if !strings.HasPrefix(a.Name, "sql-totals") {
			continue
		}
		description, err := h.world.admin.DescribeApp(ctx, a.Name, false)
		for _, task := range description.Tasks {
			if task.Error != "" || len(task.LastErrors) > 0 {
				return fmt.Errorf("task %s of the view had errors: %s %+v", task.Task.Task, task.Error, task.LastErrors)
			}
		}
		return err
	}
	return fmt.Errorf("the view is not among the applications %+v", apps)
}
