//go:build integration

package nats

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

// journal records the responses that clients received. Messages are identified by their payload.
type journal struct {
	mu        sync.Mutex
	clock     int               // counts answered acknowledgements
	published map[string]uint64 // the sequence that each was acknowledged with
	delivered map[uint64]string
	done      map[uint64]int // the clock at the first answered acknowledgement
	again     []uint64       // delivered to a pull that began after that
	counted   int            // updates of the counter that were acknowledged
	unknown   int            // and those that got no response
}

func newJournal() *journal {
	return &journal{published: map[string]uint64{}, delivered: map[uint64]string{}, done: map[uint64]int{}}
}

func (j *journal) with(f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f()
}

func (j *journal) now() (clock int) {
	j.with(func() { clock = j.clock })
	return clock
}

// got notes a delivery to a pull that was sent at a time of the clock.
func (j *journal) got(pulled int, sequence uint64, payload string) {
	j.with(func() {
		j.delivered[sequence] = payload
		if at, ok := j.done[sequence]; ok && at <= pulled {
			j.again = append(j.again, sequence)
		}
	})
}

func (j *journal) acknowledged(sequence uint64) {
	j.with(func() {
		if _, ok := j.done[sequence]; !ok {
			j.clock++
			j.done[sequence] = j.clock
		}
	})
}

// progress is how many publishes, acknowledgements and updates were answered.
func (j *journal) progress() (p [3]int) {
	j.with(func() { p = [3]int{len(j.published), len(j.done), j.counted} })
	return p
}

// faults compares the journal with what the stream and the counter have in the end, when the consumer has nothing left.
func (j *journal) faults(stored map[uint64]string, counter int) (found []string) {
	for payload, sequence := range j.published {
		if stored[sequence] != payload {
			found = append(found, fmt.Sprintf("lost: %s was acknowledged as %d, which is %q", payload, sequence, stored[sequence]))
		}
	}
	first := map[string]uint64{}
	for _, sequence := range slices.Sorted(maps.Keys(stored)) {
		payload := stored[sequence]
		if at, twice := first[payload]; twice {
			found = append(found, fmt.Sprintf("doubled: %s is at %d and %d", payload, at, sequence))
		}
		first[payload] = sequence
		if j.delivered[sequence] != payload {
			found = append(found, fmt.Sprintf("skipped: %d is %s, and was delivered as %q", sequence, payload, j.delivered[sequence]))
		}
	}
	for _, sequence := range j.again {
		found = append(found, fmt.Sprintf("redelivered: %d came after its acknowledgement was answered", sequence))
	}
	if counter < j.counted || counter > j.counted+j.unknown {
		found = append(found, fmt.Sprintf("miscounted: %d after %d updates and %d without an answer", counter, j.counted, j.unknown))
	}
	return found
}

// Goal: the checker finds each kind of fault, and nothing where there is none. Method: a small history, spoilt in one place each.
func TestCheckerFindsFaults(t *testing.T) {
	for kind, spoil := range map[string]func(j *journal, stored map[uint64]string){
		"":            func(*journal, map[uint64]string) {},
		"lost":        func(_ *journal, stored map[uint64]string) { delete(stored, 1) },
		"doubled":     func(j *journal, stored map[uint64]string) { stored[2], j.delivered[2] = "a", "a" },
		"skipped":     func(_ *journal, stored map[uint64]string) { stored[2] = "b" },
		"redelivered": func(j *journal, _ map[uint64]string) { j.got(j.now(), 1, "a") },
		"miscounted":  func(j *journal, _ map[uint64]string) { j.counted++ },
	} {
		j, stored := newJournal(), map[uint64]string{1: "a"}
		j.published["a"] = 1
		pulled := j.now()
		j.got(pulled, 1, "a")
		j.acknowledged(1)
		j.got(pulled, 1, "a") // it was on its way
		spoil(j, stored)
		if found := j.faults(stored, 0); len(found) != min(1, len(kind)) || !strings.HasPrefix(strings.Join(found, ""), kind) {
			t.Errorf("%q: %q", kind, found)
		}
	}
}
