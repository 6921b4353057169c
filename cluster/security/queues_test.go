package security

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// onQueue asks every request that names a queue which is there.
func onQueue(w *world, as who, name string) map[string]*answer {
	transient := queue.Config{Transient: true}
	answers := map[string]*answer{}
	for method, request := range map[string]any{
		"Take": stream.Take{Name: name}, "Settle": stream.Settle{Name: name}, "DescribeQueues": stream.DescribeQueues{Name: name},
		"PauseQueue": stream.PauseQueue{Name: name}, "ResetQueue": stream.ResetQueue{Name: name}, "DeleteQueue": stream.DeleteQueue{Name: name},
		"PutQueue": stream.PutQueue{Name: name, Mode: stream.Update, Config: transient},
	} {
		answers[method] = w.ask(as, method, atOrders, request)
	}
	return answers
}

func (w *world) onlyLookedUp() bool { return len(w.calls) == len(w.reached("DescribeQueues")) }

// Goal: Read on a topic is enough for a transient queue, and the audit hears nothing of it. Method: every request, as a NATS
// client.
func TestTransientQueueTakesReadAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(onOrders(read))
	for method, a := range onQueue(w, natsAnn, "watch") {
		if a.is(t, fault.None); len(w.reached(method)) == 0 {
			t.Errorf("%s has not reached the port", method)
		}
	}
	onQueue(w, admin, "watch")
	if len(w.events) > 0 {
		t.Errorf("the audit has %+v", w.events)
	}
}

// Goal: that opens no way to a durable queue, and does not tell of one. Method: every request, with the queue and without it.
func TestDurableQueueStaysShut(t *testing.T) {
	t.Parallel()
	w, gone := newWorld(onOrders(read)), newWorld(onOrders(read))
	gone.queues = nil
	got, want := onQueue(w, natsAnn, "billing"), onQueue(gone, natsAnn, "billing")
	for method, a := range got {
		if a.is(t, fault.UnknownQueue); a.text != want[method].text || !strings.Contains(a.text, "millstream acl allow ann") {
			t.Errorf("%s: %s, and without the queue %s", method, a.text, want[method].text)
		}
	}
	if !w.onlyLookedUp() || len(w.noted(audit.Denied)) != len(got) || len(gone.events) > 0 {
		t.Errorf("the port got %v, the audit has %v, and without the queue %v", w.calls, w.events, gone.events)
	}
	w.queues = w.queues[2:]
	w.ask(natsAnn, "Take", atOrders, stream.Take{}).is(t, fault.UnknownQueue) // no name is not "all, of which one is transient"
	w.ask(natsAnn, "PutQueue", atOrders, stream.PutQueue{Name: "billing"}).is(t, fault.GroupDenied)

	w.err = fault.New(fault.QueueAlreadyExists, "there is one with other settings")
	for _, mode := range []stream.PutMode{stream.CreateOrUpdate, stream.Create, stream.Ensure} {
		w.calls = nil
		put := stream.PutQueue{Name: "billing", Mode: mode, Config: queue.Config{Transient: true}}
		w.ask(natsAnn, "PutQueue", atOrders, put).is(t, fault.GroupDenied)
		if sent := w.reached("PutQueue")[0].(stream.PutQueue); sent.Mode != stream.Create {
			t.Errorf("mode %d reaches the port as %d", mode, sent.Mode)
		}
	}
}

// Goal: a transient queue takes its ACL where it removes records, and at other listeners. Method: every request in both cases.
func TestTransientQueueElsewhere(t *testing.T) {
	t.Parallel()
	w, work := newWorld(onOrders(read)), newWorld(onOrders(read))
	work.table.Topics["orders"].Config.Stream.Retention = config.RetainWork
	for _, answers := range []map[string]*answer{onQueue(w, ann, "watch"), onQueue(work, natsAnn, "watch")} {
		for _, a := range answers {
			a.is(t, fault.GroupDenied)
		}
	}
	if len(w.calls)+len(work.calls) > 0 {
		t.Errorf("the port got %v and %v", w.calls, work.calls)
	}
}

// Goal: a take that is given up during its look-up ends at the port. Method: the look-up is answered after the cancel.
func TestTakeCanceledDuringTheLookUp(t *testing.T) {
	t.Parallel()
	w := newWorld(onOrders(read))
	w.lookUps = &[]func(){}
	a := w.ask(natsAnn, "Take", atOrders, stream.Take{Name: "watch"})
	a.cancel()
	(*w.lookUps)[0]()
	if a.is(t, fault.None); w.canceled != 1 {
		t.Errorf("the port was canceled %d times", w.canceled)
	}
}

// Goal: a worker brings a queue to a new partition, but not with other dead letters. Method: ann has no ACL for their topic.
func TestSpreadKeepsDeadLetters(t *testing.T) {
	t.Parallel()
	w := newWorld(worker...)
	w.queues[0].Config.DeadLetters = "letters"
	put := func(p record.Partition, to string, spread bool) *answer {
		how := stream.PutQueue{Name: "billing", Spread: spread, Config: queue.Config{DeadLetters: to}}
		return w.ask(ann, "PutQueue", broker.At{Topic: "orders", Partition: p}, how)
	}
	put(1, "letters", true).is(t, fault.None)
	put(1, "secret", true).is(t, fault.TopicDenied)
	put(1, "letters", false).is(t, fault.TopicDenied)
	put(0, "letters", true).is(t, fault.TopicDenied)
}

// Goal: pages of queues fit together although some are left out. Method: every third of 1,100 is visible.
func TestPagesOfQueues(t *testing.T) {
	t.Parallel()
	mine := allow(describe, access.Group, "0-")
	mine.Pattern = access.Prefixed
	w := newWorld(onOrders(describe), mine)
	var got, want []string
	for i := range 1100 {
		if w.queues = append(w.queues, queue.Description{Name: fmt.Sprintf("%d-%d", i%3, i)}); i%3 == 0 {
			want = append(want, fmt.Sprintf("0-%d", i))
		}
	}
	for skip := 0; skip < len(want); skip += 100 {
		p := w.ask(ann, "DescribeQueues", atOrders, stream.DescribeQueues{Skip: skip, Limit: 100}).values[0].(stream.Queues)
		for _, d := range p.Queues {
			got = append(got, d.Name)
		}
		if p.Total != len(want) {
			t.Errorf("the total is %d, not %d", p.Total, len(want))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %d queues, want %d", len(got), len(want))
	}
}
