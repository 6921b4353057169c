package matrix

// Every row is fed items with the ids 0, 1, 2 and so on, and its result must show how often it has each. A result that keeps records
// shows that directly. An aggregate sums the weights of a bucket's items, which are powers of 8:
//
//	bucket 3 has the ids 3, 11, 19, …, with the weights 1, 8, 64, …; its total 0o201 has 3 once, lacks 11, and has 19 twice

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	openBuckets    = 8
	itemsPerBucket = 16
	bitsPerItem    = 3
)

func bucketOf(id int64) int64 { return id%openBuckets + id/(openBuckets*itemsPerBucket)*openBuckets }
func weightOf(id int64) int64 { return 1 << (id / openBuckets % itemsPerBucket * bitsPerItem) }

// tally is how often a result has each item.
type tally map[int64]int

// A tally counts other things under these ids.
const (
	strayID      = -1 - iota // something that no item explains
	noteID                   // an item with the field that a compatible change of the schema has added
	unreadableID             // the record of an incompatible change
)

// isMark reports whether only the checks of events look at an id.
func isMark(id int64) bool { return id == noteID || id == unreadableID }

func (t tally) addSum(bucket, total int64) {
	if bucket < 0 || total < 0 || total>>(itemsPerBucket*bitsPerItem) > 0 {
		t[strayID]++
		return
	}
	for id := bucket%openBuckets + bucket/openBuckets*openBuckets*itemsPerBucket; total > 0; id += openBuckets {
		if times := int(total & (1<<bitsPerItem - 1)); times > 0 {
			t[id] += times
		}
		total >>= bitsPerItem
	}
}

// fate is what the test knows of an item.
type fate int

const (
	unconfirmed fate = iota // its sender has had no acknowledgement, so a result may have it or not
	stored                  // a result must have it
	taken                   // an event has taken it from the input; a result may lack it only after a status has said so
	excused                 // the same, and a status has said so
	givenUp                 // the operator has deleted it, or has gone back to before it; a result may still have it
	absent                  // a result must not have it: it was never sent, or was deleted from the result itself
)

// ledger is the truth of a row. It is safe for concurrent use.
type ledger struct {
	mu       sync.Mutex
	fates    []fate // by id
	acked    int
	replayed int64 // a result may have the items below this id twice, because the operator has asked for them again
}

func (l *ledger) next() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fates = append(l.fates, unconfirmed)
	return int64(len(l.fates) - 1)
}

func (l *ledger) acknowledge(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fates[id], l.acked = stored, l.acked+1
}

// withdraw notes that an id will not be sent.
func (l *ledger) withdraw(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fates[id] = absent
}

func (l *ledger) counts() (sent int64, acked int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.fates)), l.acked
}

func (l *ledger) isStored(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return id >= 0 && id < int64(len(l.fates)) && l.fates[id] == stored
}

func (l *ledger) revise(change func(id int64, was fate) fate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, was := range l.fates {
		l.fates[id] = change(int64(id), was)
	}
}

// confirm notes that the input has these items, whatever their senders were told.
func (l *ledger) confirm(input tally) {
	l.revise(func(id int64, was fate) fate {
		if was == unconfirmed && input[id] > 0 {
			return stored
		}
		return was
	})
}

// lose gives a new fate to the stored items that an event has taken, and returns their number.
func (l *ledger) lose(is fate, isGone func(id int64) bool) (lost int) {
	l.revise(func(id int64, was fate) fate {
		if wasKept := was == stored || was == taken; wasKept && isGone(id) {
			lost++
			return is
		}
		return was
	})
	return lost
}

// excuse notes that a status has told of the loss.
func (l *ledger) excuse() {
	l.revise(func(_ int64, was fate) fate {
		if was == taken {
			return excused
		}
		return was
	})
}

func (l *ledger) giveUpLosses() {
	l.revise(func(_ int64, was fate) fate {
		if was == taken || was == excused {
			return givenUp
		}
		return was
	})
}

// compareLoss checks the number of records that a status calls lost. An item has up to so many records, of which it needs all.
func (l *ledger) compareLoss(result tally, reported, recordsPerItem int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	lacking, doubtful := 0, 0
	for id, f := range l.fates {
		switch {
		case result[int64(id)] > 0:
		case f == excused:
			lacking++
		case f != stored && f != absent:
			doubtful++
		}
	}
	if reported < lacking || reported > (lacking+doubtful)*recordsPerItem {
		return fmt.Errorf("the status counts %d lost records, and the result lacks %d items", reported, lacking)
	}
	return nil
}

func (l *ledger) replay() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replayed = int64(len(l.fates))
}

// compare returns how a result differs from the truth.
func (l *ledger) compare(result tally, atLeastOnce bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	wrong := differences{}
	for i, f := range l.fates {
		id, most := int64(i), 1
		if id < l.replayed {
			most = 2
		}
		switch times := result[id]; {
		case times == 0 && f == stored:
			wrong.add("lacks", id)
		case times == 0 && f == taken:
			wrong.add("lacks, without a word of their loss,", id)
		case times > 0 && f == absent:
			wrong.add("still has", id)
		case times > most && !atLeastOnce:
			wrong.add("repeats", id)
		}
	}
	for id := range result {
		if isKnown := isMark(id) || id >= 0 && id < int64(len(l.fates)); !isKnown {
			wrong.add("has what was never sent:", id)
		}
	}
	return wrong.err()
}

// compareExactly is compare for a truth that another system keeps.
func compareExactly(result, truth tally) error {
	wrong := differences{}
	for id, times := range truth {
		if result[id] < times {
			wrong.add("lacks", id)
		}
	}
	for id, times := range result {
		if times > truth[id] && !isMark(id) {
			wrong.add("has more than its source of", id)
		}
	}
	return wrong.err()
}

type differences map[string][]int64

func (d differences) add(kind string, id int64) { d[kind] = append(d[kind], id) }

func (d differences) err() error {
	if len(d) == 0 {
		return nil
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(d)) {
		ids := slices.Sorted(slices.Values(d[kind]))
		parts = append(parts, fmt.Sprintf("%s %d items from %d to %d", kind, len(ids), ids[0], ids[len(ids)-1]))
	}
	return fmt.Errorf("the result %s", strings.Join(parts, ", and "))
}

// Goal: sums give back the items that they were made of. Method: 300 items, each from zero to six times.
func TestSumsShowTheirItems(t *testing.T) {
	want, totals, got := tally{}, map[int64]int64{}, tally{}
	for id := range int64(300) {
		for range id % 7 {
			want[id]++
			totals[bucketOf(id)] += weightOf(id)
		}
	}
	for bucket, total := range totals {
		got.addSum(bucket, total)
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Goal: the ledger finds each kind of wrong result, and accepts what an event has allowed. Method: one item of each fate.
func TestLedger(t *testing.T) {
	l := &ledger{fates: []fate{unconfirmed, stored, taken, givenUp, absent}}
	expect := func(result tally, want string) {
		t.Helper()
		if got := fmt.Sprint(l.compare(result, false)); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", result, got, want)
		}
	}
	expect(tally{1: 1, 2: 1}, "<nil>")
	expect(tally{0: 1, 1: 1, 2: 1, 3: 1}, "<nil>")
	expect(tally{2: 1}, "lacks 1 items from 1")
	expect(tally{1: 1}, "without a word")
	expect(tally{1: 2, 2: 1}, "repeats")
	expect(tally{1: 1, 2: 1, 4: 1}, "still has")
	expect(tally{1: 1, 2: 1, 5: 1}, "never sent")
	l.excuse()
	for reported, isRight := range map[int]bool{0: false, 1: true, 2: false} {
		if err := l.compareLoss(tally{0: 1, 1: 1, 3: 1}, reported, 1); (err == nil) != isRight {
			t.Errorf("%d reported: %v", reported, err)
		}
	}
	l.replay()
	expect(tally{1: 2}, "<nil>")
	expect(tally{1: 3}, "repeats")
	l.confirm(tally{0: 1})
	expect(tally{1: 1}, "lacks 1 items from 0")
}
