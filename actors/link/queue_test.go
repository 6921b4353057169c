package link

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// waiting names what a queue gives out, most bytes at a time.
func waiting(q *queue, most int) (names []byte) {
	items, n := q.take(most, nil)
	q.sent(n)
	for _, it := range items {
		names = append(names, it.head[0])
	}
	return names
}

// named makes an item of some size. An idle one is an append without entries from the replica.
func named(name byte, size int, idle bool) item {
	return item{head: []byte{name}, size: size, idle: idle, kind: raftpb.MsgApp, from: 1, to: 2}
}

// Goal: a queue keeps the order and its limit, but for a large message that is alone and for what is owed. Method: one queue
// through its incarnation.
func TestQueue(t *testing.T) {
	q := newQueue(100)
	put := func(it item, want Drop, taken bool) {
		t.Helper()
		if ok, why := q.put(it); ok != taken || why != want {
			t.Errorf("%c: taken %t, why %s", it.head[0], ok, why)
		}
	}
	put(named('a', 1, false), DropAbsent, false)
	q.begin()
	put(named('b', 1000, false), 0, true)
	put(named('c', 1, false), DropFull, false)
	owed := named('d', 1, false)
	owed.owed, owed.letter = true, true
	put(owed, 0, true)
	if got := waiting(q, 10); string(got) != "b" {
		t.Errorf("one at least: %q", got)
	}
	for _, name := range []byte("efgh") {
		put(named(name, 25, false), map[bool]Drop{true: DropFull}[name == 'h'], name != 'h')
	}
	if got := waiting(q, 51); string(got) != "def" {
		t.Errorf("as many as fit: %q", got)
	}
	left := q.end()
	if len(left) != 1 || left[0].head[0] != 'g' || q.bytes != 0 {
		t.Errorf("%d left, %d bytes", len(left), q.bytes)
	}
	put(named('i', 1, false), DropAbsent, false)
}

// Goal: of the appends of one pair that only tell the commit, the newest waits, wherever the queue has moved them. Method:
// many rounds, with entries and other pairs between.
func TestQueueOvertakes(t *testing.T) {
	q := newQueue(1 << 20)
	q.begin()
	for round := range 200 {
		other := named('x', 1, true)
		other.to = 9
		for _, it := range []item{
			named('a', 1, true), named('b', 1, true), other, named('c', 1, false), named('d', 1, true), named('e', 1, true),
		} {
			q.put(it)
		}
		if round%3 == 0 {
			continue
		}
		got := waiting(q, 1<<20)
		if want := "xce"; round%3 == 1 && string(got) != "cxce" || round%3 == 2 && string(got) != want {
			t.Fatalf("round %d: %q", round, got)
		}
	}
	if items := q.end(); slices.ContainsFunc(items, func(it item) bool { return it.head == nil }) || q.bytes != 0 || len(q.idle) != 0 {
		t.Errorf("%d items, %d bytes, %d pairs are left", len(items), q.bytes, len(q.idle))
	}
}
