package queues

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	name    = client.QueueName{Topic: "t", Name: "q"}
	errDown = fault.New(fault.LeaderNotAvailable, "no leader")
)

// part is a partition that a test plays.
type part struct {
	config  *queue.Config
	records int           // that can be taken
	from    time.Time     // when they come
	slow    time.Duration // of every take
	stuck   bool          // it refuses every change
	asked   int
	unsent  int
}

type port struct {
	broker.Streams
	mu        sync.Mutex
	parts     []*part
	beforePut func()
}

func newPort(partitions int, config *queue.Config) (*port, Caller) {
	p := &port{beforePut: func() {}}
	for range partitions {
		p.parts = append(p.parts, &part{config: config})
	}
	return p, Caller{Port: p, Now: time.Now}
}

func (p *port) Topic(broker.Who, broker.TopicRef) (broker.Topic, error) {
	t := broker.Topic{Name: "t", ID: record.TopicID{1}}
	t.Partitions = slices.Grow(t.Partitions, len(p.parts))[:len(p.parts)]
	return t, nil
}

func (p *port) DescribeQueues(at broker.At, _ stream.DescribeQueues, done func(stream.Queues, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.parts[at.Partition].config; c != nil {
		done(stream.Queues{Queues: []queue.Description{{Config: *c}}}, nil)
		return
	}
	done(stream.Queues{}, fault.UnknownQueue)
}

func (p *port) PutQueue(at broker.At, put stream.PutQueue, done func(stream.Put, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beforePut()
	switch s := p.parts[at.Partition]; {
	case s.stuck:
		done(stream.Put{}, errDown)
	case s.config != nil && put.Mode == stream.Create && !s.config.Equal(put.Config):
		done(stream.Put{}, fault.QueueAlreadyExists)
	case s.config != nil && put.Mode == stream.Ensure:
		done(stream.Put{}, nil)
	default:
		s.config = &put.Config
		done(stream.Put{}, nil)
	}
}

func (p *port) DeleteQueue(at broker.At, _ stream.DeleteQueue, done func(stream.Done, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch s := p.parts[at.Partition]; {
	case s.stuck:
		done(stream.Done{}, errDown)
	case s.config == nil:
		done(stream.Done{}, fault.UnknownQueue)
	default:
		s.config = nil
		done(stream.Done{}, nil)
	}
}

func (p *port) Take(at broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, wait := p.parts[at.Partition], t.Wait
	if s.asked++; s.records > 0 {
		wait = min(wait, max(time.Until(s.from), 0))
	}
	timer := time.AfterFunc(min(s.slow+wait, time.Until(at.Deadline)), func() {
		var a broker.Taken
		var err error
		p.mu.Lock()
		switch {
		case !time.Now().Before(at.Deadline):
			err = errDown
		case s.config == nil:
			err = fault.UnknownQueue
		case !time.Now().Before(s.from):
			n := min(t.Records, s.records)
			s.records -= n
			a.Deliveries, a.Records, a.Ready = make([]queue.Delivery, n), make([]record.Record, n), s.records > 0
		}
		p.mu.Unlock()
		done(a, err)
	})
	return func() {
		if s.slow == 0 && timer.Stop() {
			done(broker.Taken{}, nil)
		}
	}
}

func (p *port) Settle(at broker.At, s stream.Settle, done func(stream.Done, error)) {
	p.mu.Lock()
	for _, o := range s.Settlements {
		if o.Outcome == queue.Unsent {
			p.parts[at.Partition].unsent++
		}
	}
	p.mu.Unlock()
	done(stream.Done{}, nil)
}

// pass lets fake time go by, until nothing is in flight.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Goal: a create or a delete that fails in one partition is completed by repeating it, and meanwhile no take makes the queue
// where it is missing. Method: each partition in turn refuses changes.
func TestChangesCanBeRepeated(t *testing.T) {
	for stuck := range 3 {
		p, c := newPort(3, nil)
		create := func() error {
			return c.PutQueue(t.Context(), name, client.QueueConfig{Start: client.QueueFromNew}, client.QueueCreate)
		}
		for i, change := range []func() error{create, func() error { return c.DeleteQueue(t.Context(), name) }} {
			p.parts[stuck].stuck = true
			if err := change(); !errors.Is(err, errDown) {
				t.Fatalf("change %d with partition %d down: %v", i, stuck, err)
			}
			p.parts[stuck].stuck = false
			_, _ = c.Take(t.Context(), client.TakeRequest{QueueName: name})
			if err := change(); err != nil {
				t.Fatalf("change %d, repeated: %v", i, err)
			}
			for n, s := range p.parts {
				if (s.config == nil) != (i == 1) || s.config != nil && s.config.Start != queue.StartNew {
					t.Errorf("after change %d with partition %d down, partition %d has %+v", i, stuck, n, s.config)
				}
			}
		}
	}
}

// Goal: a take that gives an added partition the queue leaves none after a delete. Method: the delete passes just before.
func TestDeleteBesideSpreading(t *testing.T) {
	p, c := newPort(2, &queue.Config{})
	p.parts[1].config = nil
	p.beforePut = func() { p.parts[0].config = nil }
	if _, err := c.Take(t.Context(), client.TakeRequest{QueueName: name}); !errors.Is(err, fault.UnknownQueue) || p.parts[1].config != nil {
		t.Errorf("%v, and the partition has %+v", err, p.parts[1].config)
	}
}

// Goal: an update keeps what only NATS clients can say, and each partition's own start. Method: look at the partitions.
func TestUpdateKeepsTheRest(t *testing.T) {
	p, c := newPort(2, &queue.Config{Start: queue.StartNew, Acks: queue.AckUpTo, Idle: time.Hour, Client: []byte("{}")})
	p.parts[1].config = nil
	for _, out := range []int{5, 6} {
		if err := c.PutQueue(t.Context(), name, client.QueueConfig{MaxOut: out}, client.QueueUpdate); err != nil {
			t.Fatal(err)
		}
		for n, start := range []queue.Start{queue.StartNew, queue.StartFirst} {
			want := queue.Config{Start: start, Acks: queue.AckUpTo, Idle: time.Hour, Client: []byte("{}"), MaxOut: out}
			if got := p.parts[n].config; !got.Equal(want) {
				t.Errorf("partition %d has %+v", n, got)
			}
		}
	}
}

// Goal: a take waits without asking again, and a silent partition holds up neither records of the others nor the end of the wait;
// but who does not wait never takes it for an empty one. Method: fake time; often enough for every partition to be the first.
func TestTakeBesideASilentPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 30 {
			p, c := newPort(3, &queue.Config{})
			p.parts[1].slow, p.parts[2].records, p.parts[2].from = time.Hour, 5, time.Now().Add(time.Minute)
			got, err := c.Take(t.Context(), client.TakeRequest{QueueName: name, MaxRecords: 5, MaxWait: 2 * time.Minute})
			synctest.Wait()
			if err != nil || len(got) != 5 || !time.Now().Equal(p.parts[2].from) || p.parts[0].asked > 2 {
				t.Fatalf("%d records, %s late, %d requests to an empty partition: %v", len(got), time.Since(p.parts[2].from), p.parts[0].asked, err)
			}
			begun := time.Now()
			_, err = c.Take(t.Context(), client.TakeRequest{QueueName: name, MaxWait: time.Second})
			if err != nil || time.Since(begun) > 2*time.Second {
				t.Fatalf("a wait of a second took %s: %v", time.Since(begun), err)
			}
			if _, err := c.Take(t.Context(), client.TakeRequest{QueueName: name}); !errors.Is(err, errDown) {
				t.Fatalf("without a wait: %v", err)
			}
		}
		pass(time.Hour)
	})
}

// Goal: records that reach nobody are given back. Method: a partition answers when another has, or when the caller has gone.
func TestLateRecordsAreGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for i := range 40 {
			p, c := newPort(2, &queue.Config{})
			p.parts[0].slow, p.parts[0].records, p.parts[1].records = time.Second, 9, 9*(i%2)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
			got, _ := c.Take(ctx, client.TakeRequest{QueueName: name, MaxRecords: 4, MaxWait: time.Minute})
			cancel()
			pass(time.Minute)
			if slow := p.parts[0]; len(got) != 4*(i%2) || slow.records+slow.unsent != 9 {
				t.Fatalf("%d records taken; the slow partition has %d, and got %d back", len(got), slow.records, slow.unsent)
			}
		}
	})
}

// Goal: the filters of any consumer are told as patterns of keys. Method: a table.
func TestPatternOf(t *testing.T) {
	for _, c := range [][3]string{
		{"a.b.c.*", "a.b.", "c.*"}, {"*.b.c", "a.b.", "c"}, {"a.>", "a.b.", ">"}, {">", "a.", ">"}, {"a.b", "a.b.", ""},
		{"x.y", "a.", "x.y"}, {"x.y", "", "x.y"}, {"%null", "", ""},
	} {
		if got := patternOf(c[0], c[1]); got != c[2] {
			t.Errorf("%q behind %q is %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
