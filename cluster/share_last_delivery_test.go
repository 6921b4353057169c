//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	poisonPartitions = 8
	poisonRecords    = 6 // in each partition
	poison           = "poison"
	// pollTime is how long a worker takes, in which the responses of all leaders arrive for its next poll.
	pollTime = 50 * time.Millisecond
)

// Goal: a record that crashes workers is given up alone, and the log names it. Method: 8 partitions on one node and on three, in fake
// time, with each kind of worker and failure. All other records must be completed.
func TestShareLastDeliveryIsAlone(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			drops := &dropLog{}
			operate(t, nodes, func(w *trio) {
				overGRPC := w.connect(w.t.Context(), w.member(1))
				defer func() { _ = overGRPC.Close() }()
				for topic, work := range map[string]func(context.Context, *shareScene){
					"released": releasePolls, "died": dieInPolls,
					"taken":   func(ctx context.Context, s *shareScene) { failTakes(ctx, overGRPC.Queue(s.topic, s.group)) },
					"handled": func(ctx context.Context, s *shareScene) { failHandlers(ctx, overGRPC.Queue(s.topic, s.group)) },
				} {
					w.shareScene(topic, poisonPartitions, func(s *shareScene) {
						s.poisoned(work, 3)
						s.is("logged drops", drops.of(topic), "[partition=3 records=1 offsets=[2]]")
					})
				}
				w.shareScene("backlog", poisonPartitions, func(s *shareScene) {
					s.set(config.KeyShareDeliveryLimit, "2")
					s.poisoned(releaseSmallPolls, 1, 2, 3, 6)
				})
			}, func(_ int, c *Config) { c.Logger = slog.New(slog.NewTextHandler(drops, nil)) })
		})
	}
}

// dropLog keeps the log lines about dropped records.
type dropLog struct{ lines sync.Map }

func (d *dropLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "share group dropped records") {
		d.lines.Store(strings.TrimSpace(string(line)), true)
	}
	return len(line), nil
}

func (d *dropLog) of(topic string) (places []string) {
	for line := range d.lines.Range {
		if _, place, ok := strings.Cut(line.(string), " topic="+topic+" "); ok {
			places = append(places, place)
		}
	}
	return places
}

// poisoned fills the topic, with a poison in each named partition, and runs a worker until exactly those are dropped.
func (s *shareScene) poisoned(work func(context.Context, *shareScene), in ...int32) {
	s.t.Helper()
	for p := range int32(poisonPartitions) {
		values := slices.Repeat([]string{"fine"}, poisonRecords)
		if slices.Contains(in, p) {
			values[2] = poison
		}
		s.produce(p, values...)
		s.ok(retryRequest(func() error { return s.alter(1, broker.ShareOffset{Partition: record.Partition(p)}) }))
	}
	ctx, stop := context.WithCancel(s.t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	worker.Go(func() { work(ctx, s) })
	var d client.QueueDescription
	s.within(10*time.Minute, s.topic+": the end of the records", func() (_ any, done bool) {
		var err error
		d, err = s.queue().Describe(ctx, 0)
		complete := !slices.ContainsFunc(d.Partitions, func(p client.QueuePartition) bool { return p.Floor < poisonRecords })
		return d, err == nil && complete
	})
	s.is("dropped records", d.Dropped, fmt.Sprint(len(in)))
}

// takesAPoll lets fake time pass, and reports whether the worker goes on.
func takesAPoll(ctx context.Context) bool {
	select {
	case <-time.After(pollTime):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func hasPoison(records []*kgo.Record) bool {
	return slices.ContainsFunc(records, func(r *kgo.Record) bool { return string(r.Value) == poison })
}

func releasePolls(ctx context.Context, s *shareScene) { releaseFrom(ctx, s.join()) }

// releaseSmallPolls still has new records at some leaders while others have last deliveries.
func releaseSmallPolls(ctx context.Context, s *shareScene) {
	releaseFrom(ctx, s.join(kgo.ShareMaxRecords(2), kgo.ShareMaxRecordsStrict()))
}

func releaseFrom(ctx context.Context, cl *kgo.Client) {
	for takesAPoll(ctx) {
		records, status := cl.PollFetches(ctx).Records(), kgo.AckAccept
		if hasPoison(records) {
			status = kgo.AckRelease
		}
		for _, r := range records {
			r.Ack(status)
		}
	}
}

// dieInPolls closes the connections of a worker that has polled the poison, and starts a new worker.
func dieInPolls(ctx context.Context, s *shareScene) {
	for ctx.Err() == nil {
		process, kill := context.WithCancel(ctx)
		cl := s.kafka(kgo.ShareGroup(s.group), kgo.ConsumeTopics(s.topic), kgo.FetchMaxWait(500*time.Millisecond),
			kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				if process.Err() != nil {
					return nil, errors.New("the worker has died")
				}
				conn, err := s.dial(ctx, network, address)
				if err == nil {
					context.AfterFunc(process, func() { _ = conn.Close() })
				}
				return conn, err
			}))
		for alive := true; alive; {
			records := cl.PollFetches(ctx).Records()
			alive = takesAPoll(ctx) && !hasPoison(records)
			for i := 0; alive && i < len(records); i++ {
				records[i].Ack(kgo.AckAccept)
			}
		}
		kill()
		takesAPoll(ctx)
		cl.Close()
	}
}

func failTakes(ctx context.Context, q *client.Queue) {
	for ctx.Err() == nil {
		taken, _ := q.Take(ctx, 100) // errors show as records that are never done
		crashes := slices.ContainsFunc(taken, func(t *client.Taken) bool { return string(t.Value) == poison })
		for _, t := range taken {
			if crashes {
				_ = t.Later(ctx, 0)
			} else {
				_ = t.Ack(ctx)
			}
		}
	}
}

// failHandlers fails every handler of Work that runs at the same time as that of the poison, as a crash would.
func failHandlers(ctx context.Context, q *client.Queue) {
	var mu sync.Mutex
	var poisonEnds time.Time
	_ = q.Work(ctx, func(ctx context.Context, t *client.Taken) error { // errors show as records that are never done
		began := time.Now()
		mu.Lock()
		if string(t.Value) == poison {
			poisonEnds = began.Add(pollTime)
		}
		mu.Unlock()
		takesAPoll(ctx)
		mu.Lock()
		defer mu.Unlock()
		if poisonEnds.After(began) {
			return errors.New("the process has crashed")
		}
		return nil
	}, client.WithConcurrency(100), client.WithRetryDelays())
}
