package router

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

var seeds = flag.Uint64("seeds", 60, "runs of TestRoutersComeToAgree")

// mesh is routers whose frames wait until the test carries them. A node's id is its index.
type mesh struct {
	noopObserver
	routers []*Router
	dropped atomic.Int64

	mu      sync.Mutex
	letters []posted
}

type posted struct {
	from, to record.MemberID
	frame    []byte
	done     func(error)
}

func (m *mesh) Dropped(n int) { m.dropped.Add(int64(n)) }

func newMesh(t *testing.T, n int) *mesh {
	m := &mesh{}
	for id := range record.MemberID(n) {
		r := New(Options{Observer: m, OutboxBytes: 8 << 20, Post: func(to record.MemberID, parts [][]byte, done func(error)) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.letters = append(m.letters, posted{id, to, slices.Concat(parts...), done})
		}})
		t.Cleanup(r.Close)
		m.routers = append(m.routers, r)
		for other := range id {
			r.Came(other)
			m.routers[other].Came(id)
		}
	}
	return m
}

// next takes one of the frames that wait. As on the link, those of one node to another keep their order.
func (m *mesh) next(which func(n int) int) (p posted, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.letters) == 0 {
		return p, false
	}
	p = m.letters[which(len(m.letters))]
	i := slices.IndexFunc(m.letters, func(q posted) bool { return q.from == p.from && q.to == p.to })
	p = m.letters[i]
	m.letters = slices.Delete(m.letters, i, i+1)
	return p, true
}

func oldest(int) int { return 0 }

// carry brings frames until none waits.
func (m *mesh) carry() {
	for p, ok := m.next(oldest); ok; p, ok = m.next(oldest) {
		m.bring(p)
	}
}

// bring delivers a frame. As on the link, a node that does not take its sender for connected cannot answer.
func (m *mesh) bring(p posted) {
	to := m.routers[p.to]
	if err := to.Receive(p.from, p.frame); to.peers[p.from] != nil {
		p.done(err)
	}
}

// settle is carry, also of what is tried again.
func (m *mesh) settle() {
	for range 3 {
		m.carry()
		<-time.After(retryBackoff)
		synctest.Wait()
	}
	m.carry()
}

type modelled struct{ filter, queue string }

// wrongReceivers says what is wrong with who got a message: all plain subscriptions that it passes, and one of each queue.
func wrongReceivers(model map[string]modelled, subject string, got []string) string {
	want, have := map[string]int{}, map[string]int{}
	name := func(id string) string {
		if s := model[id]; s.queue != "" && nats.Match(s.filter, subject) {
			return s.queue
		}
		return id
	}
	for id, s := range model {
		if nats.Match(s.filter, subject) {
			want[name(id)] = 1
		}
	}
	for _, line := range got {
		have[name(strings.Fields(line)[0])]++
	}
	if maps.Equal(want, have) {
		return ""
	}
	return fmt.Sprintf("%s reached %v, want %v", subject, have, want)
}

// Goal: whatever was lost, and whoever took another for gone, routers come to agree: a message then reaches each subscription
// that it passes once, and one of each queue group in the cluster. Method: random steps from seeds, against a list and nats.Match.
func TestRoutersComeToAgree(t *testing.T) {
	for seed := range *seeds {
		synctest.Test(t, func(t *testing.T) {
			r, m, model := rand.New(rand.NewPCG(seed, 0)), newMesh(t, 3), map[string]modelled{}
			ears := []*ear{listen(m.routers[0]), listen(m.routers[1]), listen(m.routers[2])}
			for range 4 {
				for range 40 {
					disturb(r, m, ears, model)
				}
				m.settle()
				for range 10 {
					subject, at := randomPath(r, "a", "b"), r.IntN(3)
					anywhere, _ := m.routers[at].Listening(subject)
					heard := ears[at].pub(subject, "")
					m.carry()
					got := slices.Concat(ears[0].take(), ears[1].take(), ears[2].take())
					if wrong := wrongReceivers(model, subject, got); wrong != "" || heard != (len(got) > 0) || heard != anywhere {
						t.Fatalf("seed %d: %s; heard %v, listening %v", seed, wrong, heard, anywhere)
					}
				}
			}
			for _, e := range ears {
				e.Close()
			}
			if m.carry(); m.routers[0].filters.next != nil {
				t.Fatalf("seed %d: interest is left", seed)
			}
		})
	}
	model := map[string]modelled{"1": {"a", "q"}, "2": {"*", "q"}, "3": {">", ""}, "4": {"b", ""}}
	for _, got := range [][]string{{"1", "2", "3"}, {"3"}, {"1"}, {"1", "3", "3"}, {"1", "3", "4"}} {
		if wrongReceivers(model, "a", got) == "" {
			t.Errorf("negative control: %v is taken for right", got)
		}
	}
}

func disturb(r *rand.Rand, m *mesh, ears []*ear, model map[string]modelled) {
	n := r.IntN(15)
	id, at := strconv.Itoa(n), n%3
	switch _, there := model[id]; {
	case r.IntN(2) == 0:
		if p, ok := m.next(r.IntN); ok && r.IntN(8) == 0 {
			if r.IntN(2) == 0 { // only the response is lost
				_ = m.routers[p.to].Receive(p.from, p.frame)
			}
			p.done(fault.New(fault.RequestTimedOut, "lost"))
		} else if ok {
			m.bring(p)
		}
	case r.IntN(10) == 0:
		other := record.MemberID((at + 1 + r.IntN(2)) % 3)
		m.routers[at].Gone(other)
		if r.IntN(2) == 0 {
			m.carry()
		}
		m.routers[at].Came(other)
	case there:
		delete(model, id)
		ears[at].unsub(id, 0)
	default:
		model[id] = modelled{randomPath(r, "a", "b", "*", ">"), []string{"", "", "p", "q"}[r.IntN(4)]}
		_ = ears[at].sub(id + " " + model[id].filter + " " + model[id].queue)
	}
}

// Goal: the workers of a queue group get equal shares, wherever they are. Method: one here, three at another node.
func TestQueueSharesAreEqual(t *testing.T) {
	m := newMesh(t, 2)
	here, there := listen(m.routers[0], "1 a q"), listen(m.routers[1], "1 a q", "2 a q", "3 * q")
	m.carry()
	for range 4000 {
		here.pub("a", "")
	}
	if m.carry(); len(here.got)+len(there.got) != 4000 || len(here.got) < 800 || len(here.got) > 1200 { // seven deviations
		t.Errorf("%d here and %d there", len(here.got), len(there.got))
	}
}

// Goal: a reply finds an inbox that is newer than much other interest; addresses and notes arrive, and go with their node.
// Method: more subscriptions than one frame has room for, then a request.
func TestInterestGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t, 2)
		var notes []string
		m.routers[1].Hear(func(note []byte) { notes = append(notes, fmt.Sprintf("%s %v", note, note == nil)) })
		asker, responder := listen(m.routers[0]), listen(m.routers[1], "1 ask")
		m.routers[0].Advertise("there:4222")
		m.carry()
		notes = notes[:1] // a node that comes may be heard of twice
		for i := range 1000 {
			_ = asker.sub(fmt.Sprintf("%d %d.%s", i, i, strings.Repeat("x", 4000)))
		}
		asker.pub("ask", "")
		for len(responder.got) == 0 {
			p, _ := m.next(oldest)
			m.bring(p)
		}
		if n := len(m.routers[1].peers[0].interest); n != 1000 {
			t.Errorf("the request came with %d subscriptions", n)
		}
		m.routers[0].Announce([]byte("news"))
		m.carry()
		expect(t, notes, " true", "news false")
		expect(t, m.routers[1].Addresses(), "there:4222")
		m.routers[1].Gone(0)
		if expect(t, m.routers[1].Addresses()); len(m.routers[1].filters.next) != 1 {
			t.Error("the interest of a member that has gone is left")
		}
	})
}

// Goal: what waits for a node that takes nothing is bounded, and what is lost is counted and told. Method: hold its frames.
func TestMemberThatIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t, 2)
		from, to := listen(m.routers[0]), listen(m.routers[1], "1 a")
		m.carry()
		lost, payload, heard := false, strings.Repeat("x", 1<<20), 0
		m.routers[1].Hear(func(note []byte) { lost = note == nil })
		for range 20 {
			if from.pub("a", payload) {
				heard++
			}
		}
		m.routers[0].Announce([]byte("news"))
		room := make(chan struct{})
		if !m.routers[0].Crowded("a", func() { close(room) }) {
			t.Fatal("not crowded")
		}
		m.carry()
		<-room
		if heard != 9 || len(to.got) != heard || m.dropped.Load() != 11 || !lost {
			t.Errorf("%d taken, %d arrived, %d dropped; the lost note is told of: %v", heard, len(to.got), m.dropped.Load(), lost)
		}
	})
}

// Goal: a node without a router, of an older build or with a closed listener, gets one frame and no more. Method: refuse as it
// would.
func TestMemberWithoutRouter(t *testing.T) {
	for _, code := range []fault.Code{fault.UnsupportedVersion, fault.NotLeader} {
		synctest.Test(t, func(t *testing.T) {
			m := newMesh(t, 1)
			m.routers[0].Came(7)
			p, _ := m.next(oldest)
			p.done(fault.New(code, "no"))
			listen(m.routers[0], "1 a")
			m.routers[0].Announce([]byte("news"))
			<-time.After(time.Hour)
			if p, ok := m.next(oldest); ok {
				t.Errorf("it is sent %q", p.frame)
			}
		})
	}
}

const pinnedLetter = "\x01A\x01\x03h:1I\x03\x03a.*\x01q\x04\x00\x00\x00\x02N\x01\x01nM\x06\x01t\x01s\x01r\x01h\x01p\x02\x01q"

// Goal: frames stay as nodes of other builds read them, and what a later one adds is skipped. Method: known bytes.
func TestLetterFormat(t *testing.T) {
	frame := appendInterest(appendSingle([]byte{flagFirst}, itemAddress, "h:1"), interest{"a.*", "q"}, 2)
	message := &nats.Message{Subject: []byte("s"), Reply: []byte("r"), Header: []byte("h"), Payload: []byte("p")}
	frame = appendMessage(appendSingle(frame, itemNote, "n"), []byte("t"), message, []string{"q"})
	if !bytes.Equal(frame, []byte(pinnedLetter)) {
		t.Errorf("%q", frame)
	}
	m := newMesh(t, 2)
	e := listen(m.routers[0], "1 t q", "2 t other")
	if err := m.routers[0].Receive(1, []byte("\x81Z\x07\x00\x00\x00\x00\x00\x00\x01z"+pinnedLetter[1:])); err != nil {
		t.Error(err)
	}
	expect(t, e.got, "1 s p")
	expect(t, m.routers[0].Addresses(), "h:1")
}

// Goal: no frame makes a router panic, or leaves anything when its sender goes. Method: receive, publish, forget.
func FuzzReceive(f *testing.F) {
	f.Add([]byte(pinnedLetter))
	f.Fuzz(func(t *testing.T, frame []byte) {
		r := newMesh(t, 2).routers[0]
		e := listen(r, "1 > q")
		_ = r.Receive(1, frame)
		e.pub("a.b", "")
		e.Close()
		if r.Gone(1); r.filters.next != nil {
			t.Error("interest is left")
		}
	})
}
