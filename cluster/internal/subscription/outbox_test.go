package subscription

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func topicOf(name string) func(client.TopicPartition) bool {
	return func(p client.TopicPartition) bool { return p.Topic == name }
}

// Goal: an outbox is a list from which partitions can be taken back: order, bytes, the number of events and every buffer
// are right, and what was dropped takes no room. Method: random steps beside a plain slice.
func TestOutboxIsAList(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		o := newOutbox()
		var model []client.GroupEvent
		freed := map[int]int{}
		for n := range 300 {
			topic := fmt.Sprint(rng.IntN(3))
			switch what := rng.IntN(10); {
			case what < 4:
				e := client.GroupRecords{Topic: topic, Next: record.Offset(n), Bytes: rng.IntN(3), Free: func() { freed[n]++ }}
				o.add(e)
				model = append(model, e)
			case what < 5:
				e := &client.PartitionError{Topic: topic}
				o.add(e)
				model = append(model, e)
			case what < 6:
				e := client.Assigned{Generation: int32(n)}
				o.add(e)
				model = append(model, e)
			case what < 9:
				got := o.take()
				if len(model) == 0 && got == nil {
					continue
				}
				if len(model) == 0 || label(got) != label(model[0]) {
					t.Fatalf("seed %d, step %d: took %v of %d", seed, n, label(got), len(model))
				}
				model = model[1:]
			default:
				want := 0
				model = slices.DeleteFunc(model, func(e client.GroupEvent) bool {
					r, records := e.(client.GroupRecords)
					p, wrong := e.(*client.PartitionError)
					if records && r.Topic == topic {
						want += r.Bytes
						freed[int(r.Next)]-- // and must be freed once
					}
					return records && r.Topic == topic || wrong && p.Topic == topic
				})
				if got := o.drop(topicOf(topic)); got != want {
					t.Fatalf("seed %d, step %d: dropped %d bytes, not %d", seed, n, got, want)
				}
				if room := length(o); room > len(model)+1 {
					t.Fatalf("seed %d, step %d: %d letters for %d events", seed, n, room, len(model))
				}
			}
			if want := idle(model); o.events.Load() != want {
				t.Fatalf("seed %d, step %d: %d events wait, not %d", seed, n, o.events.Load(), want)
			}
		}
		for n, times := range freed {
			if times != 0 {
				t.Fatalf("seed %d: buffer %d is off by %d", seed, n, times)
			}
		}
	}
}

func label(e client.GroupEvent) string {
	switch e := e.(type) {
	case client.GroupRecords:
		return fmt.Sprint("records to ", e.Next)
	case *client.PartitionError:
		return "error of " + e.Topic
	}
	return fmt.Sprintf("%+v", e)
}

func idle(events []client.GroupEvent) (n int64) {
	for _, e := range events {
		if r, ok := e.(client.GroupRecords); !ok || r.Bytes == 0 {
			n++
		}
	}
	return n
}

func length(o *outbox) (n int) {
	for l := o.taken.Load().next.Load(); l != nil; l = l.next.Load() {
		n++
	}
	return n
}

// Goal: an event goes to one taker or is dropped, never both and never neither, and a taker sees the order. Method: one
// goroutine adds and drops while others take; every event is counted.
func TestOutboxBesideTakers(t *testing.T) {
	const n, takers = 20_000, 3
	o := newOutbox()
	var ends [n]atomic.Int32
	var over atomic.Bool
	var all sync.WaitGroup
	for range takers {
		all.Go(func() {
			for last := record.Offset(-1); ; {
				ended := over.Load()
				e := o.take()
				if e == nil && ended {
					return
				}
				if r, ok := e.(client.GroupRecords); ok {
					if r.Next <= last {
						t.Errorf("%d came after %d", r.Next, last)
					}
					last = r.Next
					r.Free()
				}
			}
		})
	}
	for i := range n {
		o.add(client.GroupRecords{Topic: fmt.Sprint(i % 2), Next: record.Offset(i), Bytes: 1, Free: func() { ends[i].Add(1) }})
		if i%7 == 0 {
			o.drop(topicOf("1"))
		}
	}
	over.Store(true)
	all.Wait()
	for i := range ends {
		if got := ends[i].Load(); got != 1 {
			t.Fatalf("event %d ended %d times", i, got)
		}
	}
}
