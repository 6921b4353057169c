package linktest

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/record"
)

// timeout is how long a test waits for a condition.
const timeout = 20 * time.Second

// Transport is the transport under test.
type Transport struct {
	// Listen returns a node's address, and a listener if Open needs one.
	Listen func(t testing.TB, id record.MemberID) (net.Listener, string)
	Open   func(link.Options) (link.Link, error)
}

// cluster is the nodes of one test, with their addresses.
type cluster struct {
	t testing.TB
	g Transport

	mu   sync.Mutex
	book map[record.MemberID]string
}

func newCluster(t testing.TB, g Transport) *cluster {
	return &cluster{t: t, g: g, book: map[record.MemberID]string{}}
}

func (c *cluster) write(id record.MemberID, address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.book[id] = address
}

func (c *cluster) find(_ context.Context, id record.MemberID) ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a, ok := c.book[id]; ok {
		return []string{a}, nil
	}
	return nil, errors.New("not in the book")
}

// node is one end of a link, with all events that it has received.
type node struct {
	link.Link
	t  testing.TB
	id record.MemberID

	mu       sync.Mutex
	changed  chan struct{}
	arrivals []link.Arrival
	bytes    int
	sent     int // messages that the carrier has taken
	letters  []string
	lost     []link.Lost
	peers    []string // "came 2", "gone 2"
	log      bytes.Buffer
	keeps    bool // Done is not called on arrivals automatically
}

// open starts a node. with changes its options.
func (c *cluster) open(id record.MemberID, with func(*link.Options)) *node {
	c.t.Helper()
	m := &node{t: c.t, id: id, changed: make(chan struct{})}
	listener, address := c.g.Listen(c.t, id)
	c.write(id, address)
	o := link.Options{
		Cluster: "test", Member: id, Start: 1, Life: 7, Versions: link.Versions{Build: "test", Oldest: 1, Newest: 2},
		Listener: listener, Addresses: c.find, MinPause: time.Millisecond, MaxPause: 20 * time.Millisecond,
		Receive: m.receive, Letter: m.letter, Lost: m.miss, Came: m.came, Gone: m.gone,
		Observer: link.Observer{Sent: func(_ record.MemberID, _ link.Lane, n, _ int) { m.note(func() { m.sent += n }) }},
		Logger:   slog.New(slog.NewTextHandler(logged{m}, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if with != nil {
		with(&o)
	}
	l, err := c.g.Open(o)
	if err != nil {
		c.t.Fatal(err)
	}
	m.Link = l
	c.t.Cleanup(l.Close)
	return m
}

// pair opens nodes 1 and 2 and waits until they are connected.
func (c *cluster) pair(with func(*link.Options)) (one, two *node) {
	c.t.Helper()
	one, two = c.open(1, with), c.open(2, with)
	one.Connect(2)
	two.Connect(1)
	one.until("node 2 comes", func() bool { return len(one.peers) == 1 })
	two.until("node 1 comes", func() bool { return len(two.peers) == 1 })
	return one, two
}

// note updates a node's events, under its lock.
func (m *node) note(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *node) receive(a link.Arrival) {
	m.note(func() {
		m.arrivals = append(m.arrivals, a)
		m.bytes += size(&a.Message)
		if !m.keeps {
			a.Done()
		}
	})
}

func (m *node) letter(_ record.MemberID, letter []byte) error {
	m.note(func() { m.letters = append(m.letters, string(letter)) })
	if string(letter) == "unreadable" {
		return errors.New("a letter that is unreadable")
	}
	return nil
}

func (m *node) miss(l link.Lost) { m.note(func() { m.lost = append(m.lost, l) }) }
func (m *node) came(p link.Peer) { m.note(func() { m.peers = append(m.peers, "came") }); _ = p }
func (m *node) gone(record.MemberID, error) {
	m.note(func() { m.peers = append(m.peers, "gone") })
}

// logged is the log of a node.
type logged struct{ m *node }

// Write implements io.Writer.
func (l logged) Write(b []byte) (n int, err error) {
	l.m.note(func() { n, err = l.m.log.Write(b) })
	return n, err
}

// until waits for a condition, which is evaluated under the node's lock.
func (m *node) until(fact string, is func() bool) {
	m.t.Helper()
	late := time.NewTimer(timeout)
	defer late.Stop()
	for {
		m.mu.Lock()
		ok, changed := is(), m.changed
		m.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-late.C:
			m.mu.Lock()
			defer m.mu.Unlock()
			m.t.Fatalf("node %d: not so after %s: %s; %d arrivals, %d letters, %d lost, peers %v, log:\n%s", m.id, timeout,
				fact, len(m.arrivals), len(m.letters), len(m.lost), m.peers, m.log.String())
		}
	}
}

// says waits until the log has a line with all of the words.
func (m *node) says(words ...string) {
	m.t.Helper()
	m.until("the log says "+strings.Join(words, " … "), func() bool {
	lines:
		for line := range strings.Lines(m.log.String()) {
			for _, w := range words {
				if !strings.Contains(line, w) {
					continue lines
				}
			}
			return true
		}
		return false
	})
}

// size is the data of a message's entries.
func size(m *raftpb.Message) (n int) {
	for i := range m.Entries {
		n += len(m.Entries[i].Data)
	}
	return n
}

// appendOf makes an append of entries with the given data, from replica 11 to replica 22.
func appendOf(index uint64, data ...[]byte) *raftpb.Message {
	m := &raftpb.Message{Type: raftpb.MsgApp, From: 11, To: 22, Term: 3, LogTerm: 2, Index: index, Commit: index}
	for i, d := range data {
		m.Entries = append(m.Entries, raftpb.Entry{Term: 3, Index: index + uint64(i) + 1, Data: d})
	}
	return m
}

// heartbeat makes a small message of the control lane.
func heartbeat(commit uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 11, To: 22, Term: 3, Commit: commit}
}
