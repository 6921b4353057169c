package jetstream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
)

const shareBytes = 48 << 20

// heldTakes is a pumpWorld whose Takes wait for the test.
type heldTakes struct {
	*pumpWorld
	takes chan heldTake
}

type heldTake struct {
	stream.Take
	done func(broker.Taken, error)
}

func (w heldTakes) Take(_ broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	w.takes <- heldTake{t, done}
	return func() {}
}

// Goal: under pressure a pump reads only what it has memory for, and still gets a large record. Method: the four steps of memory.go, with a
// share that another client fills and frees.
func TestPumpReservesMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := heldTakes{pumpWorld: &pumpWorld{T: t, config: queue.Config{}.WithDefaults()}, takes: make(chan heldTake, 1)}
		pool := budget.NewPool(shareBytes)
		w.service = New(w, w, Options{Responses: pool})
		w.session = w.service.Open(w)
		other := pool.Account("other")
		step := func(name string, bytes int, strict, waits bool, reserved int64, then func(), result stream.Taken) {
			t.Helper()
			k := <-w.takes
			held := pool.Usage(0).Used - other.Held()
			if k.Bytes != bytes || k.Strict != strict || k.Wait > 0 != waits || held != reserved {
				t.Errorf("%s: %+v, with %d bytes reserved", name, k.Take, held)
			}
			then()
			k.done(broker.Taken{Taken: result}, nil)
		}
		w.pull("100")
		step("no pressure", takeBytes, false, true, 0, func() { other.Force(shareBytes * 3 / 4) }, stream.Taken{})
		step("a wait", budget.Allowance, true, true, 0, func() {}, stream.Taken{Ready: true})
		step("a backlog", takeFloorBytes, true, false, takeFloorBytes, func() { other.Force(shareBytes / 4) }, stream.Taken{Ready: true})
		step("a full share", budget.Allowance, true, false, 0, func() {}, stream.Taken{Ready: true, TooLarge: true})
		if <-time.After(time.Minute); len(w.takes) > 0 || pool.Usage(0).Waiting != 1 {
			t.Errorf("it does not wait for memory: %+v", pool.Usage(0))
		}
		other.Release()
		step("a large record", takeBytes, false, false, nats.MaxPayloadBytes, func() {}, stream.Taken{})
		step("no pressure again", takeBytes, false, true, 0, func() {}, stream.Taken{})
		if w.service.Close(); pool.Usage(0).Used != 0 || w.service.promised.Load() != 0 {
			t.Errorf("%d bytes are still reserved, and %d promised", pool.Usage(0).Used, w.service.promised.Load())
		}
	})
}

// Goal: publishes are charged to the share of requests, and a full one slows a connection to one batch at a time, without a deadlock.
// Method: three batches, while another client holds all of it.
func TestPublishesInAFullShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, pool := &heldPort{gone: make(chan struct{})}, budget.NewPool(shareBytes)
		s := New(p, p, Options{Requests: pool})
		defer s.Close()
		pool.Account("other").Force(shareBytes)
		c := s.Open(p)
		go func() {
			for range 3 {
				offer(c, "")
			}
		}()
		for range 3 {
			if synctest.Wait(); pool.Usage(0).Used != shareBytes+minBatchBytes {
				t.Errorf("%d bytes are charged", pool.Usage(0).Used-shareBytes)
			}
			p.end(t, "l", nil)
		}
		if synctest.Wait(); pool.Usage(0).Used != shareBytes {
			t.Errorf("%d bytes are still charged", pool.Usage(0).Used-shareBytes)
		}
	})
}

// Goal: a get of many messages waits for memory before it reads, while a get of one passes. Method: a full share.
func TestGetsReserveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, pool := &heldPort{gone: make(chan struct{})}, budget.NewPool(shareBytes)
		s := New(p, p, Options{Responses: pool})
		defer s.Close()
		other, c := pool.Account("other"), s.Open(p)
		other.Force(shareBytes)
		answered := func() int {
			synctest.Wait()
			p.mu.Lock()
			defer p.mu.Unlock()
			return len(p.answers)
		}
		go func() {
			for _, body := range []string{`{"seq":1}`, `{"seq":1,"batch":100}`} {
				c.Publish(&nats.Message{Subject: []byte(directPrefix + "S"), Reply: []byte("inbox"), Payload: []byte(body)})
			}
		}()
		if n := answered(); n != 1 {
			t.Errorf("%d gets were served in a full share", n)
		}
		if other.Release(); answered() != 2 || pool.Usage(0).Used != 0 {
			t.Errorf("%d gets were served, and %d bytes are held", answered(), pool.Usage(0).Used)
		}
	})
}
