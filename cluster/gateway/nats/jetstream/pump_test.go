package jetstream

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// pumpWorld is all around the pump of the consumer "c" of "orders": a queue whose records the test hands out, and one client.
type pumpWorld struct {
	Port
	router.Sender
	*testing.T
	service *Service
	session router.Session

	mu      sync.Mutex
	config  queue.Config
	failure error
	epoch   record.Epoch
	calls   int
	take    func(broker.Taken, error) // of the one that waits
	unsent  []record.Offset
	claims  []stream.Claim // of all takes
	got     []string       // payloads and first lines of statuses
	deaf    bool
	room    func() // not nil: the client is crowded

	snapshotEnd record.Offset
}

func inPumpWorld(t *testing.T, c queue.Config, test func(w *pumpWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &pumpWorld{T: t, config: c.WithDefaults()}
		w.service = New(w, w, Options{})
		defer w.service.Close()
		w.session = w.service.Open(w)
		test(w)
	})
}

// with changes or reads the world when all is at rest, and lets it come to rest again.
func (w *pumpWorld) with(f func()) {
	synctest.Wait()
	w.mu.Lock()
	f()
	w.mu.Unlock()
	synctest.Wait()
}

func (w *pumpWorld) pull(body string) {
	w.session.Publish(&nats.Message{Subject: []byte(nextPrefix + "orders.c"), Reply: []byte("inbox"), Payload: []byte(body)})
}

// answer ends the Take that waits. The caller holds mu.
func (w *pumpWorld) answer(err error, offsets ...record.Offset) {
	var taken broker.Taken
	if len(w.claims) > 0 {
		taken.Award = &stream.Award{}
	}
	for _, o := range offsets {
		taken.Records = append(taken.Records, record.Record{Offset: o, Value: []byte{'0' + byte(o)}})
		taken.Deliveries = append(taken.Deliveries, queue.Delivery{Offset: o, Count: 1, Sequence: uint64(o-w.config.StartOffset) + 1})
	}
	if done := w.take; done != nil {
		w.take = nil
		done(taken, err)
	}
}

func (w *pumpWorld) expect(after time.Duration, want ...string) {
	w.Helper()
	<-time.After(after)
	var got []string
	if w.with(func() { got, w.got = w.got, nil }); !slices.Equal(got, want) {
		w.Fatalf("the client got %q, want %q", got, want)
	}
}

func (w *pumpWorld) MetadataVersion() uint64          { return 1 }
func (w *pumpWorld) Topics(caller.Who) []broker.Topic { return []broker.Topic{ordersTopic()} }

func (w *pumpWorld) Leader(caller.Who, broker.TopicRef, record.Partition) broker.Leadership {
	w.mu.Lock()
	defer w.mu.Unlock()
	return broker.Leadership{Epoch: w.epoch}
}

func (w *pumpWorld) PutQueue(_ broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.config, w.snapshotEnd, w.failure = p.Config, p.SnapshotEnd, nil
	done(stream.Put{Queue: queue.Description{Name: "c", Config: w.config}}, nil)
}

func (w *pumpWorld) ListQueues(_ caller.Who, _ time.Time, done func([]stream.Listed, error)) {
	done(nil, nil)
}

func (w *pumpWorld) DescribeQueues(_ broker.At, _ stream.DescribeQueues, done func(stream.Queues, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls++
	done(stream.Queues{Queues: []queue.Description{{Name: "c", Config: w.config, SnapshotEnd: w.snapshotEnd}}}, w.failure)
}

func (w *pumpWorld) Take(_ broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.calls++; w.take != nil {
		w.Error("two takes are in flight")
	}
	if t.Claims != nil {
		w.claims = append(w.claims, t.Claims.List...)
	}
	if w.take = done; t.Wait == 0 || w.failure != nil {
		w.answer(w.failure)
	}
	call := w.calls
	cancel = func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.calls == call {
			w.answer(nil)
		}
	}
	time.AfterFunc(t.Wait, cancel)
	return cancel
}

func (w *pumpWorld) Settle(_ broker.At, s stream.Settle, done func(stream.Done, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range s.Settlements {
		if one.Outcome == queue.Unsent {
			w.unsent = append(w.unsent, one.Offset)
		}
	}
	done(stream.Done{}, nil)
}

func (w *pumpWorld) Send(out []router.Outgoing) (unheard []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, o := range out {
		if status, _, _ := bytes.Cut(bytes.TrimPrefix(o.Header, []byte("NATS/1.0 ")), []byte("\r")); w.deaf {
			unheard = append(unheard, i)
		} else {
			w.got = append(w.got, string(status)+string(o.Payload))
		}
	}
	return unheard
}

func (w *pumpWorld) Listener(string, string, *router.Scope) (caller.Who, bool) {
	return caller.Who{}, false
}

func (w *pumpWorld) Crowded(_ string, room func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.room != nil {
		w.room = room
	}
	return w.room != nil
}

func (*pumpWorld) Listening(string) (anywhere, here bool)       { return true, true }
func (*pumpWorld) Subscribed(_, _ string) (anywhere, here bool) { return false, false }
func (*pumpWorld) Watch(string, func()) (stop func())           { return func() {} }
func (*pumpWorld) Announce([]byte)                              {}
func (*pumpWorld) Hear(func([]byte))                            {}
func (*pumpWorld) Who() caller.Who                              { return caller.Local("test") }
func (*pumpWorld) Gone() <-chan struct{}                        { return nil }

// Goal: a pull outlasts a change of the leader, and is sent back when none comes. Method: calls fail for a second, then for good.
func TestPumpWaitsForALeader(t *testing.T) {
	inPumpWorld(t, queue.Config{}, func(w *pumpWorld) {
		w.pull("2")
		lose := func() { w.failure = fault.NotLeader; w.answer(w.failure) }
		w.with(lose)
		w.expect(time.Second)
		w.with(func() { w.failure = nil })
		w.expect(time.Minute)
		w.with(func() { w.answer(nil, 0) })
		w.with(lose)
		w.expect(leaderTimeout-time.Millisecond, "0")
		w.expect(lastRetry, "409 Leadership Change")
	})
}

// Goal: waiting costs next to nothing, and nothing when the pull is over. Method: calls and pumps are counted over hours.
func TestPumpDoesNotPoll(t *testing.T) {
	inPumpWorld(t, queue.Config{}, func(w *pumpWorld) {
		w.pull(`{"expires":3600000000000}`)
		w.expect(3*time.Hour, "408 Request Timeout")
		if most := 2 + int(time.Hour/takeWait); w.calls > most || w.service.consumers.running(consumerKey{"orders", "c"}) != nil {
			w.Errorf("%d calls, at most %d; or the pump is still there", w.calls, most)
		}
	})
}

// Goal: what nobody has got is given back. Method: the client leaves before the router has told of it.
func TestPumpGivesBack(t *testing.T) {
	inPumpWorld(t, queue.Config{}, func(w *pumpWorld) {
		w.pull("5")
		w.with(func() { w.deaf = true; w.answer(nil, 3, 4) })
		if !slices.Equal(w.unsent, []record.Offset{3, 4}) || w.take != nil || w.service.consumers.pulls.Load() != 0 {
			w.Errorf("%v were given back, or the pull still waits", w.unsent)
		}
	})
}

// Goal: nothing is taken for a client that does not read, and its consumer does not count as inactive. Method: the connection is
// crowded after the first message, for longer than the consumer may be idle.
func TestPumpMindsTheCrowd(t *testing.T) {
	inPumpWorld(t, queue.Config{Idle: 3 * time.Second}, func(w *pumpWorld) {
		w.pull("5")
		w.with(func() { w.room, w.calls = func() {}, 0; w.answer(nil, 0) })
		w.expect(10*time.Second, "0")
		w.with(func() {
			if w.take != nil || w.calls != 10 {
				w.Errorf("%d calls while the client is crowded, or a take waits", w.calls)
			}
			w.room()
			w.room = nil
		})
		w.with(func() { w.answer(nil, 1) })
		w.service.Close()
		w.expect(0, "1", "409 Server Shutdown")
	})
}

// Goal: long inboxes do not multiply what the pulls of a connection may hold. Method: fewer pulls than a consumer takes, each
// with an inbox of 2,000 tokens.
func TestPullsCountByTheirInboxes(t *testing.T) {
	inPumpWorld(t, queue.Config{}, func(w *pumpWorld) {
		for range 130 {
			w.session.Publish(&nats.Message{Subject: []byte(nextPrefix + "orders.c"), Reply: bytes.Repeat([]byte("a."), 2000)})
		}
		w.expect(0, "409 Exceeded MaxWaiting", "409 Exceeded MaxWaiting")
	})
}

// Goal: an ordered consumer continues after its last message when the leader changes, and a deleted one ends. Method: its queue disappears
// in a new epoch, during a pull and between two; then within an epoch.
func TestOrderedConsumerResumes(t *testing.T) {
	ordered := queue.Config{Transient: true, Acks: queue.AckNone, Idle: time.Hour, Client: []byte(`{"num_replicas":1}`)}
	inPumpWorld(t, ordered, func(w *pumpWorld) {
		lose := func(epoch record.Epoch) {
			w.with(func() {
				w.epoch, w.failure = epoch, fault.UnknownQueue
				w.answer(w.failure)
			})
		}
		deliverFirst := func() { w.answer(nil, w.config.StartOffset) }
		w.pull("3")
		w.with(func() { w.answer(nil, 0, 1) })
		lose(1)
		w.with(deliverFirst)
		w.expect(time.Minute, "0", "1", "2")
		lose(2)
		w.pull("2")
		w.with(deliverFirst)
		w.expect(0, "3")
		lose(2)
		w.expect(0, "409 Consumer Deleted")
	})
}

// Goal: a change of leader does not undo a reset. Method: the queue is back at its start, and disappears before its next delivery.
func TestOrderedConsumerResumesAtReset(t *testing.T) {
	ordered := queue.Config{Transient: true, Acks: queue.AckNone, Idle: time.Hour, Client: []byte(`{"num_replicas":1}`)}
	inPumpWorld(t, ordered, func(w *pumpWorld) {
		w.pull("3")
		w.with(func() { w.answer(nil, 0, 1) })
		w.service.consumers.learn(consumerNote{Stream: "orders", Consumer: "c"}, true)
		w.with(func() {
			w.epoch, w.failure = 1, fault.UnknownQueue
			w.answer(w.failure)
		})
		w.with(func() { w.answer(nil, w.config.StartOffset) })
		w.expect(0, "0", "1", "0")
	})
}

// Goal: a watcher keeps the end of its initial values over changes of leader. Method: its queue disappears before each delivery.
func TestOrderedConsumerKeepsSnapshotEnd(t *testing.T) {
	watcher := queue.Config{Start: queue.StartLastPerSubject, Transient: true, Acks: queue.AckNone, Client: []byte(`{"num_replicas":1}`)}
	inPumpWorld(t, watcher, func(w *pumpWorld) {
		w.with(func() { w.snapshotEnd = 7 })
		w.pull("5")
		for next := range record.Offset(3) {
			w.with(func() {
				w.epoch, w.failure, w.snapshotEnd = w.epoch+1, fault.UnknownQueue, 0
				w.answer(w.failure)
			})
			w.with(func() {
				if w.config.StartOffset != next || w.snapshotEnd != 7 {
					w.Errorf("the initial values are [%d, %d), want [%d, 7)", w.config.StartOffset, w.snapshotEnd, next)
				}
				w.answer(nil, next)
			})
		}
		w.expect(0, "0", "1", "2")
	})
}

// Goal: a pull renews its pin although it can get nothing now, and claims records when it can. Method: its client is over a quota.
func TestHeldPullRenewsItsPin(t *testing.T) {
	c := queueConfig(&js.ConsumerConfig{Durable: "c", PriorityPolicy: js.PriorityPolicyPinned, PriorityGroups: []string{"g"}})
	inPumpWorld(t, c, func(w *pumpWorld) {
		w.session.(*session).heldUntil.Store(new(time.Now().Add(time.Minute)))
		w.pull(`{"batch":2,"group":"g","id":"pin"}`)
		want := []stream.Claim{{Group: "g", PinID: "pin", New: true}, {Group: "g", PinID: "pin", Records: 2}}
		for i := range want {
			w.expect(40 * time.Second)
			w.with(func() {
				if !slices.Equal(w.claims, want[:i+1]) {
					w.Errorf("claims: %+v, want %+v", w.claims, want[:i+1])
				}
			})
		}
	})
}
