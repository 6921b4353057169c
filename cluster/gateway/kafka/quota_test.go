package kafka

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// fixedPause answers every use with one pause; without one there are no quotas.
type fixedPause struct {
	pause time.Duration

	mu      sync.Mutex
	charges int
	sum     listener.Use
}

func (q *fixedPause) Any() bool { return q.pause > 0 }

func (q *fixedPause) Charge(_ caller.Who, use listener.Use) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charges++
	q.sum = listener.Use{Produced: q.sum.Produced + use.Produced, Fetched: q.sum.Fetched + use.Fetched, Busy: q.sum.Busy + use.Busy}
	return q.pause
}

// withPause runs a test in fake time, against a listener whose quotas ask for one pause, and which has the topic "t".
func withPause(t *testing.T, pause time.Duration, test func(t *testing.T, dial func() *raw, port *memPort, q *fixedPause)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		port, q := newMemPort(), &fixedPause{pause: pause}
		port.topic("t", 1)
		dial, stop := servePipes(t, port, Options{Security: listener.Security{Quotas: q}})
		test(t, dial, port, q)
		began := time.Now()
		if stop(); time.Since(began) != 0 {
			t.Errorf("the door closed after %v", time.Since(began))
		}
	})
}

// Goal: every response that has the field tells the pause, at once where its version knows KIP-219 and after the pause where not;
// the next request waits in both. Method: every key and version, then a request whose answer is never late.
func TestThrottleEveryKey(t *testing.T) {
	withPause(t, time.Second, func(t *testing.T, dial func() *raw, port *memPort, _ *fixedPause) {
		for _, a := range served() {
			for v := a.min; v <= a.max && !ofSASL(a.key); v++ {
				r, began := dial(), time.Now()
				answer := r.ask(refusable(a.key, v, [16]byte{}))
				if told, ok := answer.(kmsg.ThrottleResponse); ok {
					ms, atOnce := told.Throttle()
					before := string(answer.AppendTo(nil))
					answer.(kmsg.SetThrottleResponse).SetThrottle(1000) // changes nothing where the version has no such field
					if before != string(answer.AppendTo(nil)) || atOnce != (time.Since(began) == 0) {
						t.Errorf("key %d v%d tells %d ms after %v", a.key, v, ms, time.Since(began))
					}
				}
				if r.ask(&kmsg.ApiVersionsRequest{Version: 2}); time.Since(began) != time.Second {
					t.Errorf("key %d v%d: the next request was answered after %v", a.key, v, time.Since(began))
				}
			}
		}
	})
}

// Goal: bytes are charged, and a producer that waits for no response is held too. Method: three requests with acks 0 in one
// write, then a Fetch; the last ones are held when the listener closes.
func TestThrottleWithoutAnswers(t *testing.T) {
	withPause(t, time.Second, func(t *testing.T, dial func() *raw, port *memPort, q *fixedPause) {
		batch := testBatch("v", 1)
		req := produceRequest(9, "t", [16]byte{}, 0, batch)
		req.Acks = 0
		frame := formatter.AppendRequest(nil, req, 1)
		r := dial()
		r.write(append(append(frame, frame...), frame...))
		for n := 1; n <= 3; n++ {
			if synctest.Wait(); !port.takenAre(n, 0) {
				t.Fatalf("not %d requests after %d seconds", n, n-1)
			}
			<-time.After(time.Second)
		}
		r.ask(fetchRequest(12, "t", [16]byte{}, 0))
		r.write(frame)
		if synctest.Wait(); q.sum.Produced != 3*(len(frame)-4) || q.sum.Fetched != 3*len(batch)+1 {
			t.Errorf("charged %+v", q.sum)
		}
	})
}

// Goal: a consumer that owes more than a pause gets no records, and without quotas nothing is charged. Method: the longest pause,
// and none.
func TestOverdrawnAndFree(t *testing.T) {
	for pause, topics := range map[time.Duration]int{listener.MaxThrottleTime: 0, 0: 1} {
		withPause(t, pause, func(t *testing.T, dial func() *raw, _ *memPort, q *fixedPause) {
			dial().ask(produceRequest(9, "t", [16]byte{}, 0, testBatch("v", 1)))
			a := dial().ask(fetchRequest(12, "t", [16]byte{}, 0)).(*kmsg.FetchResponse)
			if synctest.Wait(); len(a.Topics) != topics || int64(a.ThrottleMillis) != pause.Milliseconds() || (q.charges > 0) != (pause > 0) {
				t.Errorf("pause %v: %+v after %d charges", pause, a, q.charges)
			}
		})
	}
}

// Goal: the time of work is charged, that of waiting is not. Method: a port that takes 7 ms to list topics, and a long poll.
func TestRequestTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port, q := newMemPort(), &fixedPause{pause: time.Millisecond}
		id := port.topic("t", 1).ID
		dial, stop := servePipes(t, slowTopics{port}, Options{Security: listener.Security{Quotas: q}})
		r := dial()
		r.ask(metadataRequest(9, nil, false))
		r.ask(longFetch(id))
		if stop(); q.sum.Busy != 7*time.Millisecond {
			t.Errorf("charged %v", q.sum.Busy)
		}
	})
}

type slowTopics struct{ *memPort }

func (p slowTopics) Topics(who broker.Who) []broker.Topic {
	<-time.After(7 * time.Millisecond)
	return p.memPort.Topics(who)
}
