package linktest

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Run checks the links of a transport. Each test closes its nodes and checks for leaked goroutines.
func Run(t *testing.T, ground func(t testing.TB) Transport) {
	for _, test := range []struct {
		name string
		run  func(*cluster)
	}{
		{"order", order}, {"entries", entries}, {"limits", limits}, {"overtaken appends", overtakenAppends},
		{"a large one", largeOne}, {"reconnect", reconnect}, {"later start", laterStart}, {"forget", forget},
		{"letters", letters}, {"broken connections", brokenConnections}, {"refusals", refusals},
		{"admission", admission}, {"secrets", secrets}, {"close", closes},
	} {
		t.Run(test.name, func(t *testing.T) {
			before := goleak.IgnoreCurrent()
			t.Cleanup(func() { goleak.VerifyNone(t, before) }) // runs after the nodes have closed
			test.run(newCluster(t, ground(t)))
		})
	}
}

// Goal: messages of a lane arrive whole and in order, whatever waits together. Method: appends, bulk appends and
// heartbeats by turns, each with a number.
func order(c *cluster) {
	const each = 2000
	one, two := c.pair(nil)
	for i := range uint64(each) {
		one.Send(2, appendOf(i, bytes.Repeat([]byte{byte(i)}, int(i)%3000)), false)
		one.Send(2, appendOf(i, []byte("old")), true)
		one.Send(2, heartbeat(i), false)
	}
	two.until("all arrive", func() bool { return len(two.arrivals) == 3*each })
	next := map[string]uint64{}
	for _, a := range two.arrivals {
		m := a.Message
		lane, n := "control", m.Commit
		if m.Type == raftpb.MsgApp {
			if lane = "log"; string(m.Entries[0].Data) == "old" {
				lane = "bulk"
			}
		}
		if a.From != 1 || n != next[lane] {
			c.t.Fatalf("%s: message %d from %d where %d was due", lane, n, a.From, next[lane])
		}
		next[lane]++
	}
	if len(one.lost) > 0 {
		c.t.Errorf("lost %v", one.lost[0])
	}
}

// Goal: entries arrive as they were, each in memory of its own. Method: sizes around the limits of encodings, entries
// without data and with empty data; what arrives is compared, then one entry is written over.
func entries(c *cluster) {
	one, two := c.pair(nil)
	var data [][]byte
	for i, n := range []int{1, 1023, 1024, 1025, 16 << 10, 100_000, 5 << 20} {
		data = append(data, bytes.Repeat([]byte{byte(i + 1)}, n))
	}
	m := appendOf(70, append(data, nil, []byte{})...)
	m.Entries[8].Type = raftpb.EntryConfChangeV2
	m.Context = []byte("context")
	want := *m
	one.Send(2, m, false)
	snapshot := &raftpb.Message{Type: raftpb.MsgSnap, From: 11, To: 22, Term: 3, Snapshot: &raftpb.Snapshot{
		Data:     bytes.Repeat([]byte("table"), 100_000),
		Metadata: raftpb.SnapshotMetadata{Index: 9, Term: 2, ConfState: raftpb.ConfState{Voters: []uint64{11, 22}}},
	}}
	one.Send(2, snapshot, false)
	two.until("both arrive", func() bool { return len(two.arrivals) == 2 })
	got, snap := two.arrivals[0].Message, two.arrivals[1].Message
	if got.Type == raftpb.MsgSnap {
		got, snap = snap, got
	}
	if !reflect.DeepEqual(got, want) {
		c.t.Fatal("the append differs")
	}
	if !reflect.DeepEqual(snap, *snapshot) {
		c.t.Fatal("the snapshot differs")
	}
	for i := range got.Entries {
		d := got.Entries[i].Data
		if cap(d) > len(d)+len(d)/4+64 {
			c.t.Errorf("entry of %d bytes holds %d", len(d), cap(d))
		}
		clear(d[:cap(d)])
		for k := i + 1; k < len(data); k++ {
			if !bytes.Equal(got.Entries[k].Data, data[k]) {
				c.t.Fatalf("entries %d and %d share memory", i, k)
			}
		}
	}
	if data[0][0] != 1 {
		c.t.Error("the sender's bytes have changed")
	}
}

// Goal: a slow node costs bounded memory on both sides, its other lanes continue, and it recovers. Method: the receiver calls
// Done on nothing; the sender is told of the drops; then the receiver calls Done on everything.
func limits(c *cluster) {
	const mib, many = 1 << 20, 400
	one, two := c.pair(func(o *link.Options) { o.LogBytes, o.WindowBytes = mib, mib })
	two.note(func() { two.keeps = true })
	data := make([]byte, 64<<10)
	for i := range uint64(many) {
		one.Send(2, appendOf(i, data), false)
	}
	one.Send(2, heartbeat(1), false)
	two.until("a heartbeat passes", func() bool {
		return slices.ContainsFunc(two.arrivals, func(a link.Arrival) bool { return a.Message.Type == raftpb.MsgHeartbeat })
	})
	one.note(func() {
		// One limit on each side, the transport's window, and the batch being assembled.
		if left := many - len(one.lost); left*len(data) > 7*mib {
			c.t.Errorf("%d of %d appends were taken", left, many)
		}
		for _, l := range one.lost {
			if l != (link.Lost{Member: 2, From: 11, To: 22, Type: raftpb.MsgApp, Why: link.DropFull}) {
				c.t.Fatalf("lost %+v", l)
			}
		}
	})
	two.note(func() {
		if two.bytes > mib {
			c.t.Errorf("holds %d bytes", two.bytes)
		}
		two.keeps = false
		for _, a := range two.arrivals {
			a.Done()
			a.Done() // counts once
		}
	})
	two.until("what waits arrives", func() bool { return len(two.arrivals) == many-len(one.lost)+1 })
	// A batch may arrive before its sender has released its queue space.
	one.until("nothing waits", func() bool { return one.sent == many-len(one.lost)+1 })
	one.Send(2, appendOf(many, data), false)
	two.until("the next one arrives", func() bool { return two.arrivals[len(two.arrivals)-1].Message.Index == many })
}

// Goal: an append that only carries the commit index is dropped when a newer one of its pair is queued after it, and no other is.
// Method: the receiver is stalled meanwhile.
func overtakenAppends(c *cluster) {
	one, two := c.pair(func(o *link.Options) { o.WindowBytes = 1 })
	two.note(func() { two.keeps = true })
	const mib = 1 << 20
	for i := range uint64(8) { // more than the transport buffers
		one.Send(2, appendOf(i, make([]byte, mib)), false)
	}
	two.until("the first arrives", func() bool { return len(two.arrivals) == 1 })
	for i := uint64(8); i < 1000; i++ {
		one.Send(2, appendOf(i), false)
	}
	one.Send(2, appendOf(1000, []byte("entry")), false)
	two.note(func() { two.keeps = false; two.arrivals[0].Done() })
	two.until("the last arrives", func() bool { return two.arrivals[len(two.arrivals)-1].Message.Index == 1000 })
	if n := len(two.arrivals); n != 9 {
		c.t.Errorf("%d arrive, 9 say something", n)
	}
}

// Goal: a message above the limits passes when it is alone, and one that no node would take is lost at once. Method: small
// limits, one message of each.
func largeOne(c *cluster) {
	one, two := c.pair(func(o *link.Options) { o.LogBytes, o.WindowBytes, o.MaxMessageBytes = 1000, 1000, 3<<20 })
	one.Send(2, appendOf(1, make([]byte, 3<<20)), false)
	one.until("it is lost", func() bool { return len(one.lost) == 1 && one.lost[0].Why == link.DropTooLarge })
	one.Send(2, appendOf(2, make([]byte, 2<<20)), false)
	two.until("it arrives", func() bool { return two.bytes == 2<<20 })
}

// Goal: each side is notified when the other disconnects and reconnects; messages sent meanwhile are reported as lost. Method: a
// node closes and reopens at another address.
func reconnect(c *cluster) {
	one, two := c.pair(nil)
	two.Close()
	one.until("node 2 goes", func() bool { return len(one.peers) == 2 && one.peers[1] == "gone" })
	one.says("node not reached") // and so its own connection has ended too
	one.Send(2, heartbeat(1), false)
	one.until("it is told", func() bool { return len(one.lost) > 0 })
	if l := one.lost[0]; l.Member != 2 || l.From != 11 || l.To != 22 || l.Type != raftpb.MsgHeartbeat {
		c.t.Errorf("lost %+v", l)
	}
	again := c.open(2, func(o *link.Options) { o.Start = 2 })
	again.Connect(1)
	one.until("node 2 comes", func() bool { return len(one.peers) == 3 && one.peers[2] == "came" })
	one.Send(2, heartbeat(2), false)
	again.until("it arrives", func() bool { return len(again.arrivals) == 1 })
}

// Goal: of two processes that claim one node id, the connected one stays. Method: a second process with an earlier start count,
// and one with a later one.
func laterStart(c *cluster) {
	one := c.open(1, nil)
	later := c.open(2, func(o *link.Options) { o.Start = 5 })
	one.Connect(2)
	later.Connect(1)
	one.until("node 2 comes", func() bool { return len(one.peers) == 1 })
	address := c.book[2]
	copied := newCluster(c.t, c.g)
	copied.write(1, c.book[1])
	if address == "member:2" {
		return // in memory a name has one owner
	}
	copied.open(2, func(o *link.Options) { o.Start = 4 }).Connect(1)
	one.says("link refused", "start 4", "a later start")
	another := newCluster(c.t, c.g)
	another.write(1, c.book[1])
	another.open(2, func(o *link.Options) { o.Start = 6 }).Connect(1)
	one.says("link refused", "start 6", "start 5 is still connected")
}

// Goal: a node that is forgotten is rejected until it is a peer again. Method: forget, and connect again.
func forget(c *cluster) {
	one, two := c.pair(nil)
	one.Forget(2)
	one.until("node 2 goes", func() bool { return len(one.peers) == 2 && one.peers[1] == "gone" })
	two.until("node 1 goes", func() bool { return len(two.peers) == 2 && two.peers[1] == "gone" })
	one.says("link refused", "node 2 is no peer")
	two.says("node not reached", "node 2 is no peer")
	one.Send(2, heartbeat(1), false)
	one.until("it is told", func() bool { return len(one.lost) > 0 && one.lost[len(one.lost)-1].Why == link.DropAbsent })
	one.Connect(2)
	one.Connect(2)
	one.until("node 2 comes", func() bool { return len(one.peers) == 3 })
	two.until("node 1 comes", func() bool { return len(two.peers) == 3 })
	one.Send(2, heartbeat(2), false)
	two.until("it arrives", func() bool { return len(two.arrivals) == 1 })
}

// Goal: letters arrive in order or their sender hears that the node has gone; one that cannot be read costs the connection and
// nothing else. Method: many letters; a node that is no peer; a bad letter.
func letters(c *cluster) {
	one, two := c.pair(nil)
	for i := range 1000 {
		if err := one.Post(2, []byte(strconv.Itoa(i)), false); err != nil {
			c.t.Fatal(err)
		}
	}
	two.until("all arrive", func() bool { return len(two.letters) == 1000 })
	for i, l := range two.letters {
		if l != strconv.Itoa(i) {
			c.t.Fatalf("letter %s where %d was due", l, i)
		}
	}
	if err := one.Post(3, nil, false); fault.CodeOf(err) != fault.Unreachable {
		c.t.Errorf("to nobody: %v", err)
	}
	if err := one.PostBulk(2, []byte("large")); err != nil {
		c.t.Fatal(err)
	}
	two.until("a large one arrives", func() bool { return two.letters[len(two.letters)-1] == "large" })
	if err := one.Post(2, []byte("unreadable"), false); err != nil {
		c.t.Fatal(err)
	}
	one.until("node 2 goes and comes", func() bool { return len(one.peers) == 3 })
	two.says("link ended by a bad message", "unreadable")
	if err := one.Post(2, []byte("next"), false); err != nil {
		c.t.Fatal(err)
	}
	two.until("it arrives", func() bool { return two.letters[len(two.letters)-1] == "next" })
}

// Goal: nothing of an older connection arrives after something of a newer one, and nothing twice. Method: numbered messages
// on two lanes, while letters that cannot be read break the connection time and again.
func brokenConnections(c *cluster) {
	one, two := c.pair(nil)
	for i, broken := uint64(1), 0; broken < 20; i++ {
		one.Send(2, appendOf(i, make([]byte, 10_000)), false)
		one.Send(2, heartbeat(i), false)
		if i%50 == 0 && one.Post(2, []byte("unreadable"), false) == nil {
			broken++
			one.until("node 2 goes and comes", func() bool { return len(one.peers) >= 1+2*broken && len(one.peers)%2 == 1 })
		}
	}
	one.Send(2, appendOf(1<<40, []byte("last")), false)
	one.Send(2, heartbeat(1<<40), false)
	last := map[raftpb.MessageType]uint64{}
	two.until("the last ones arrive", func() bool {
		clear(last)
		for _, a := range two.arrivals {
			if a.Message.Commit <= last[a.Message.Type] {
				c.t.Errorf("%s %d after %d", a.Message.Type, a.Message.Commit, last[a.Message.Type])
			}
			last[a.Message.Type] = a.Message.Commit
		}
		return last[raftpb.MsgApp] == 1<<40 && last[raftpb.MsgHeartbeat] == 1<<40
	})
}

// Goal: a node that does not belong is rejected, and both sides log the reason in one line. Method: one mistake at a time.
func refusals(c *cluster) {
	for _, test := range []struct {
		name string
		with func(*link.Options)
		why  string
	}{
		{"another cluster", func(o *link.Options) { o.Cluster = "other" }, `belongs to cluster`},
		{"a later build", func(o *link.Options) { o.Versions = link.Versions{Build: "later", Oldest: 3, Newest: 4} },
			`works with versions 3 to 4`},
		{"an earlier build", func(o *link.Options) { o.Versions = link.Versions{Build: "earlier"} }, `works with versions 0 to 0`},
	} {
		one, two := c.open(1, nil), c.open(2, test.with)
		one.Connect(2)
		two.Connect(1)
		one.says("link refused", test.why)
		two.says("node not reached", test.why)
		if len(one.peers)+len(two.peers) > 0 {
			c.t.Errorf("%s: came", test.name)
		}
		one.Close()
		two.Close()
	}
	one, two := c.open(1, nil), c.open(2, nil)
	c.write(3, c.book[2])
	one.Connect(3)
	two.Connect(1)
	one.says("node not reached", "looks for node 3, but node 2 answers")
	two.says("link refused", "looks for node 3, but node 2 answers")
}

// Goal: nothing is delivered from a node that is not admitted, both sides log the reason, and the node is notified. Method: a
// start count lower than the others remember, then a higher one; a node that rejects the peer that it dials.
func admission(c *cluster) {
	remembers := func(o *link.Options) {
		o.Admit = func(p link.Peer) error {
			if p.Member == 2 && p.Start < 5 {
				return errors.New("it is an older copy")
			}
			return nil
		}
	}
	refused := make(chan error, 1000)
	copied := func(o *link.Options) {
		o.Start = 4
		o.Refused = func(by record.MemberID, why error) { refused <- fmt.Errorf("by %d: %w", by, why) }
	}
	one, two := c.open(1, remembers), c.open(2, copied)
	two.Connect(1)
	one.Connect(2)
	one.says("link refused", "node 2, start 4, is not admitted by node 1", "an older copy")
	one.says("node not reached", "an older copy")
	two.says("node not reached", "an older copy")
	if why := (<-refused).Error(); !strings.HasPrefix(why, "by 1: ") || !strings.Contains(why, "an older copy") {
		c.t.Errorf("refused %s", why)
	}
	if len(one.peers)+len(two.peers) > 0 {
		c.t.Error("it came")
	}
	two.Close()
	later := c.open(2, func(o *link.Options) { o.Start = 5 })
	later.Connect(1)
	one.until("the later start comes", func() bool { return len(one.peers) == 1 })
}

// Goal: nodes with one secret are connected; with another, or with none, they are rejected, and both sides say why.
// Method: every pair.
func secrets(c *cluster) {
	with := func(secret string) func(*link.Options) {
		return func(o *link.Options) { o.Secret = []byte(secret) }
	}
	const right, wrong = "0123456789abcdef", "fedcba9876543210"
	one, two := c.pair(with(right))
	one.Send(2, appendOf(1, make([]byte, 1<<20)), false)
	two.until("an append arrives", func() bool { return len(two.arrivals) == 1 })
	one.Close()
	two.Close()
	for _, secret := range []string{wrong, ""} {
		one, two := c.open(1, with(right)), c.open(2, with(secret))
		one.Connect(2)
		one.says("node not reached", "secret")
		two.says("link refused", "secret")
		two.Connect(1)
		two.says("node not reached", "secret")
		one.says("link refused", "secret")
		if len(one.peers)+len(two.peers) > 0 {
			c.t.Errorf("secret %q: came", secret)
		}
		one.Close()
		two.Close()
	}
}

// Goal: Close ends at once, whatever goes on, and may be called again. Method: a node that takes nothing, one that cannot be
// reached, and full lanes.
func closes(c *cluster) {
	one, two := c.pair(func(o *link.Options) { o.WindowBytes = 1 })
	two.note(func() { two.keeps = true })
	one.Connect(9)
	for i := range uint64(100) {
		one.Send(2, appendOf(i, make([]byte, 1<<20)), false)
	}
	two.until("one arrives", func() bool { return len(two.arrivals) > 0 })
	begun := time.Now()
	one.Close()
	one.Close()
	two.Close()
	if took := time.Since(begun); took > 5*time.Second {
		c.t.Errorf("took %s", took)
	}
	one.Connect(2)
	one.Send(2, heartbeat(1), false)
	if err := one.Post(2, nil, false); fault.CodeOf(err) != fault.Unreachable {
		c.t.Errorf("after Close: %v", err)
	}
}
