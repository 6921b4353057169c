package subscription

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// patience bounds what a test waits for, in fake time.
const patience = time.Minute

// alone is a host over a port, in a bubble.
type alone struct {
	t      *testing.T
	port   *lonePort
	system *actors.System
	host   *Host
}

func begins(t *testing.T, seed uint64) *alone {
	a := &alone{t: t, port: newLonePort(t, seed)}
	a.system = actors.New(actors.Options{OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) }})
	a.host = NewHost(a.system, time.Now)
	return a
}

func (a *alone) open() *Subscription {
	a.t.Helper()
	r := client.SubscribeRequest{Group: "g", Topics: []string{"t"}, Start: client.TimestampEarliest, Credit: 500}
	s, err := a.host.Open(r, a.port, broker.Who{})
	if err != nil {
		a.t.Fatal(err)
	}
	return s
}

// over waits for the end of all that is in flight, and checks that nothing is left.
func (a *alone) over(seed uint64) {
	a.t.Helper()
	a.system.Close()
	<-time.After(patience) // answers that were in flight
	synctest.Wait()
	a.port.change(func() {
		if a.port.fetches != a.port.released {
			a.t.Errorf("seed %d: %d fetches, the buffers of %d were given back", seed, a.port.fetches, a.port.released)
		}
	})
}

// Goal: however a membership ends, and whatever is in flight then, every commit is answered once, every buffer is given back,
// Receive says that it is over, no actor is left, and no record of before a seek comes after it. Method: random clients in fake
// time, whose membership is ended at a random moment in one of five ways.
func TestAnyEnd(t *testing.T) {
	integration.Slow(t)
	ends := []func(*alone, *Subscription){
		func(a *alone, s *Subscription) { _ = s.Close(a.t.Context()) },
		func(a *alone, _ *Subscription) { a.host.Close(patience) },
		func(a *alone, _ *Subscription) { a.system.Close() },
		func(a *alone, s *Subscription) {
			a.port.change(func() { a.port.spoiled = true })
			<-s.over
		},
		func(a *alone, s *Subscription) {
			gone, cancel := context.WithCancel(a.t.Context())
			cancel()
			_ = s.Leave(gone)
		},
	}
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			a := begins(t, seed)
			s := a.open()
			c := &randomClient{s: s, rng: rand.New(rand.NewPCG(seed, 3)), done: make(chan struct{})}
			end := ends[seed%uint64(len(ends))]
			lasts := time.Duration(c.rng.IntN(500)) * time.Millisecond
			go c.run(t)
			<-time.After(lasts)
			end(a, s)
			<-c.done
			if n := len(a.system.Living(KindName)); n > 0 {
				<-time.After(patience) // it was told to go, and not waited for
				synctest.Wait()
				n = len(a.system.Living(KindName))
				if n > 0 {
					t.Errorf("seed %d: %d actors are left", seed, n)
				}
			}
			if lasts > 200*time.Millisecond && c.records == 0 {
				t.Errorf("seed %d: nothing was read in %s", seed, lasts)
			}
			a.over(seed)
			if c.asked != c.answered.Load() || c.wrong.Load() > 0 {
				t.Errorf("seed %d: %d commits, %d answers, %d of them wrong", seed, c.asked, c.answered.Load(), c.wrong.Load())
			}
		})
	}
}

// randomClient uses a subscription in every way that it can.
type randomClient struct {
	s       *Subscription
	rng     *rand.Rand
	records int
	asked   int64
	done    chan struct{}

	answered, wrong atomic.Int64
}

func (c *randomClient) run(t *testing.T) {
	defer close(c.done)
	sought, id := map[record.Partition]uint32{}, uint32(0) // of what is held
	for {
		e, err := c.s.Receive(t.Context())
		if err != nil {
			if fault.CodeOf(err) != fault.Closing {
				t.Errorf("it ended with %v", err)
			}
			return
		}
		switch e := e.(type) {
		case client.GroupRecords:
			c.records++
			if e.PositionID != sought[e.Partition] {
				t.Errorf("records of position %d after a seek to %d", e.PositionID, sought[e.Partition])
			}
			e.Free()
			c.s.Credit(e.Bytes)
		case client.Assigned:
			for _, p := range e.Partitions {
				sought[p.Partition] = 0
			}
		}
		p := record.Partition(c.rng.IntN(2))
		name := client.TopicPartition{Topic: "t", Partition: p}
		switch c.rng.IntN(8) {
		case 0:
			if _, held := sought[p]; !held {
				continue
			}
			id++
			sought[p] = id
			c.s.SeekAs(id, client.Position{Topic: "t", Partition: p, Offset: record.Offset(c.rng.IntN(1000))})
		case 1:
			c.s.Pause(name)
		case 2, 3:
			c.s.Resume(name)
		case 4:
			c.commit(make([]client.GroupOffset, c.rng.IntN(3)))
		default:
			c.commit([]client.GroupOffset{{TopicPartition: name, Offset: 7}})
		}
	}
}

func (c *randomClient) commit(o []client.GroupOffset) {
	c.asked++
	c.s.Commit(o, func(errs []error) {
		c.answered.Add(1)
		if len(errs) != len(o) {
			c.wrong.Add(1)
		}
	})
}

// Goal: the reason why a membership is over reaches its client, with every call, and its later commits. Method: a group
// that refuses it.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := begins(t, 1)
		a.port.refusal = fault.New(fault.InconsistentGroupProtocol, "a group of another type")
		s := a.open()
		for range 2 {
			if e, err := s.Receive(t.Context()); e != nil || fault.CodeOf(err) != fault.InconsistentGroupProtocol {
				t.Errorf("received %v, %v", e, err)
			}
		}
		s.Commit(make([]client.GroupOffset, 2), func(errs []error) {
			if len(errs) != 2 || fault.CodeOf(errs[1]) != fault.InconsistentGroupProtocol {
				t.Errorf("a commit afterwards: %v", errs)
			}
		})
		a.over(1)
	})
}

// Goal: a client that takes no events loses its membership, not the node's memory; its last events and the reason are
// there when it comes back. Method: more errors of a partition than may wait.
func TestClientTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := begins(t, 1)
		s := a.open()
		for began := time.Now(); s.out.events.Load() == 0; <-time.After(time.Second) {
			if time.Since(began) > patience {
				t.Fatal("no event came")
			}
		}
		s.out.events.Add(MaxEvents)
		<-s.over
		s.out.events.Add(-MaxEvents)
		events := 0
		for {
			_, err := s.Receive(t.Context())
			if err != nil {
				if fault.CodeOf(err) != fault.RequestTimedOut {
					t.Error(err)
				}
				break
			}
			events++
		}
		if events == 0 || s.out.events.Load() != 0 {
			t.Errorf("%d events were left, %d wait", events, s.out.events.Load())
		}
		a.over(1)
	})
}

// Goal: a host that is closed takes no more memberships, and a nil one has none to close. Method: as it says.
func TestClosedHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := begins(t, 1)
		a.host.Close(patience)
		r := client.SubscribeRequest{Group: "g", Topics: []string{"t"}}
		if _, err := a.host.Open(r, a.port, broker.Who{}); fault.CodeOf(err) != fault.Closing {
			t.Error(err)
		}
		a.over(1)
		if _, err := a.host.Open(r, a.port, broker.Who{}); fault.CodeOf(err) != fault.Closing {
			t.Error(err)
		}
		(*Host)(nil).Close(patience)
	})
}
