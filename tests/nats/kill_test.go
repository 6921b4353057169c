//go:build integration

package nats

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

var kills = flag.Int("kills", 2, "how often a node is killed under load, alone and in a cluster")

// limit bounds the waits of one round; it is generous, because the machine may be busy. patience is that of one request.
const (
	limit          = 2 * time.Minute
	requestTimeout = time.Second
)

// Goal: kill -9 loses no acknowledged publish, duplicates none that is repeated with its message id, brings nothing back whose
// acknowledgement was answered, and lets no conditional update through twice. Method: publishers, workers and two clients that
// increment a counter in a bucket keep running while the node is killed at random times and restarted; then their journal is
// compared with the stream.
func TestKillsUnderLoad(t *testing.T) {
	t.Parallel()
	killUnderLoad(t, 1)
}

// Goal: the same holds in a cluster of three, whichever node a client connects to. Method: the same, and the nodes die in turn.
func TestKillsInACluster(t *testing.T) {
	t.Parallel()
	killUnderLoad(t, 3)
}

func killUnderLoad(t *testing.T, size int) {
	m := newNodes(t, size)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	l := newLoad(t, m)
	writing, stopWriting := context.WithCancel(t.Context())
	working, stopWorking := context.WithCancel(t.Context())
	var writers, workers sync.WaitGroup
	defer func() { stopWriting(); stopWorking(); writers.Wait(); workers.Wait() }()
	for i := range 2 {
		publisher, counter, worker := l.connect(), l.bucket(), l.consumer()
		writers.Go(func() { l.publish(writing, publisher, i, i == 0) })
		writers.Go(func() { l.count(writing, counter) })
		workers.Go(func() { l.work(working, worker) })
	}
	rng := rand.New(rand.NewPCG(7, uint64(*kills)))
	for round := range *kills {
		l.awaitProgress()
		victim := m.servers[round%size]
		time.AfterFunc(time.Duration(rng.IntN(200))*time.Millisecond, victim.Kill)
		victim.End()
		if size > 1 && round%2 == 0 { // the others continue without it
			l.awaitProgress()
		}
		if err := m.start(round % size); err != nil {
			t.Fatal(err)
		}
	}
	l.awaitProgress()
	stopWriting()
	writers.Wait()
	stored, counter := l.readBack()
	stopWorking()
	workers.Wait()
	if faults := l.faults(stored, counter); len(faults) > 0 {
		t.Fatalf("%d faults, the first ones %q", len(faults), faults[:min(5, len(faults))])
	}
	t.Logf("%d kills: %d acknowledged publishes, %d answered acknowledgements, %d updates", *kills, len(l.published), len(l.done), counter)
}

// load is the clients of one test.
type load struct {
	*journal
	t  *testing.T
	m  *nodes
	js jetstream.JetStream
}

func newLoad(t *testing.T, m *nodes) *load {
	l := &load{journal: newJournal(), t: t, m: m}
	l.js = l.connect()
	l.retry("the stream", func(ctx context.Context) error {
		_, err := l.js.CreateStream(ctx, jetstream.StreamConfig{
			Name: "load", Subjects: []string{"load.>"}, Duplicates: 12 * time.Hour, Replicas: len(m.servers),
		})
		return err
	})
	return l
}

func (l *load) connect() jetstream.JetStream {
	nc, err := nats.Connect(strings.Join(l.m.addresses, ","), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond),
		nats.ReconnectJitter(0, 0), nats.ReconnectBufSize(-1), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncTimeout(requestTimeout))
	if err != nil {
		l.t.Fatal(err)
	}
	return js
}

// retry repeats a request until it gets a response.
func (l *load) retry(what string, try func(context.Context) error) {
	l.t.Helper()
	last := new(lastError)
	harness.Await(l.t, limit, func() bool {
		ctx, cancel := context.WithTimeout(l.t.Context(), 10*requestTimeout)
		defer cancel()
		last.err = try(ctx)
		return last.err == nil
	}, "%s (%v)", what, last)
}

type lastError struct{ err error }

func (e *lastError) String() string { return fmt.Sprint(e.err) }

func (l *load) consumer() (c jetstream.Consumer) {
	js := l.connect()
	l.retry("the consumer", func(ctx context.Context) (err error) {
		c, err = js.CreateConsumer(ctx, "load", jetstream.ConsumerConfig{Durable: "workers", AckWait: requestTimeout / 2, MaxAckPending: 5000})
		return err
	})
	return c
}

func (l *load) bucket() (kv jetstream.KeyValue) {
	js := l.connect()
	l.retry("the bucket", func(ctx context.Context) (err error) {
		if kv, err = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "count", Replicas: len(l.m.servers)}); err == nil {
			_, err = kv.PutString(ctx, "other", "key")
		}
		return err
	})
	return kv
}

func (l *load) awaitProgress() {
	l.t.Helper()
	from := l.progress()
	harness.Await(l.t, limit, func() bool {
		is := l.progress()
		return is[0] > from[0]+200 && is[1] > from[1]+200 && is[2] > from[2]+2
	}, "more publishes, acknowledgements and updates than %v", from)
}

// pace is the delay between requests. It keeps a client from spinning while its node is down, and the stream from outgrowing
// the workers.
const pace = 10 * time.Millisecond

// publish sends messages, many at a time. One with an id is sent until it is acknowledged; the others only once.
func (l *load) publish(ctx context.Context, js jetstream.JetStream, publisher int, ids bool) {
	var next []string
	for n := 0; ctx.Err() == nil; _ = backoff.Sleep(ctx, pace) {
		for ; len(next) < 40; n++ {
			next = append(next, fmt.Sprintf("%d-%d", publisher, n))
		}
		sent, futures := next, make([]jetstream.PubAckFuture, len(next))
		next = nil
		for i, payload := range sent {
			options := []jetstream.PublishOpt{jetstream.WithRetryAttempts(0)}
			if ids {
				options = append(options, jetstream.WithMsgID(payload))
			}
			futures[i], _ = js.PublishAsync("load."+payload[len(payload)-1:], []byte(payload), options...)
		}
		for i, f := range futures {
			if ack, err := await(ctx, f); err == nil {
				l.with(func() { l.published[sent[i]] = ack.Sequence })
			} else if ids {
				next = append(next, sent[i])
			}
		}
	}
}

func await(ctx context.Context, f jetstream.PubAckFuture) (*jetstream.PubAck, error) {
	if f == nil {
		return nil, errors.New("it was not sent")
	}
	select {
	case ack := <-f.Ok():
		return ack, nil
	case err := <-f.Err():
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// work acknowledges most of what it gets, so that something is always out.
func (l *load) work(ctx context.Context, c jetstream.Consumer) {
	for ; ctx.Err() == nil; _ = backoff.Sleep(ctx, pace) {
		pulled := l.now()
		batch, err := c.Fetch(200, jetstream.FetchMaxWait(requestTimeout/10))
		if err != nil {
			continue
		}
		var acks sync.WaitGroup
		for m := range batch.Messages() {
			meta, err := m.Metadata()
			if err != nil {
				l.t.Errorf("a delivery without metadata: %v", err)
				continue
			}
			if l.got(pulled, meta.Sequence.Stream, string(m.Data())); meta.NumDelivered == 1 && meta.Sequence.Stream%20 == 0 {
				continue
			}
			acks.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, requestTimeout)
				defer cancel()
				if m.DoubleAck(ctx) == nil {
					l.acknowledged(meta.Sequence.Stream)
				}
			})
		}
		acks.Wait()
	}
}

// count adds one to a key, on the condition that no other client has changed it.
func (l *load) count(running context.Context, kv jetstream.KeyValue) {
	for ; running.Err() == nil; _ = backoff.Sleep(running, pace) {
		ctx, cancel := context.WithTimeout(running, requestTimeout)
		if n, revision, err := readCounter(ctx, kv); err == nil {
			_, err = kv.Update(ctx, "n", []byte(strconv.Itoa(n+1)), revision)
			l.with(func() {
				if err == nil {
					l.counted++
				} else if !errors.Is(err, jetstream.ErrKeyExists) {
					l.unknown++
				}
			})
		}
		cancel()
	}
}

func readCounter(ctx context.Context, kv jetstream.KeyValue) (n int, revision uint64, err error) {
	e, err := kv.Get(ctx, "n")
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, err
	}
	n, err = strconv.Atoi(string(e.Value()))
	return n, e.Revision(), err
}

// readBack waits until the workers have left nothing, and reads the stream as far as they have come, and the counter.
func (l *load) readBack() (stored map[uint64]string, counter int) {
	workers, kv, end := l.consumer(), l.bucket(), uint64(0)
	l.retry("the end of the work", func(ctx context.Context) error {
		i, err := workers.Info(ctx)
		if err == nil && (i.NumPending > 0 || i.NumAckPending > 0) {
			err = fmt.Errorf("%d wait, %d are out", i.NumPending, i.NumAckPending)
		}
		if err == nil {
			end = i.Delivered.Stream
			counter, _, err = readCounter(ctx, kv)
		}
		return err
	})
	stored = map[uint64]string{}
	l.retry("the whole stream", func(ctx context.Context) error {
		next := uint64(len(stored) + 1)
		c, err := l.js.CreateConsumer(ctx, "load", jetstream.ConsumerConfig{
			AckPolicy: jetstream.AckNonePolicy, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: next,
		})
		for err == nil && next <= end {
			var batch jetstream.MessageBatch
			if batch, err = c.Fetch(int(min(end+1-next, 5000)), jetstream.FetchContext(ctx)); err != nil {
				break
			}
			for m := range batch.Messages() {
				if meta, _ := m.Metadata(); meta == nil || meta.Sequence.Stream != next {
					return fmt.Errorf("%+v came instead of %d", meta, next)
				}
				stored[next] = string(m.Data())
				next++
			}
			err = errors.Join(batch.Error(), ctx.Err())
		}
		return err
	})
	return stored, counter
}
