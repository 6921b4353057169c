package router

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/proto/nats"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// ear is a connection that notes what it gets, as "id subject payload". Tests use it from one goroutine at a time.
type ear struct {
	*Conn
	got   []string
	woken int
	rooms []func() // not nil: it is crowded
}

func listen(r *Router, subscriptions ...string) *ear {
	e := &ear{}
	e.Conn = r.Attach(e)
	for _, s := range subscriptions {
		_ = e.sub(s)
	}
	return e
}

// sub takes "id filter [queue]".
func (e *ear) sub(words string) error {
	w := append(strings.Fields(words), "")
	defer e.Flush(nil)
	return e.Subscribe([]byte(w[1]), []byte(w[2]), []byte(w[0]))
}

func (e *ear) unsub(id string, after int64) {
	e.Unsubscribe([]byte(id), after)
	e.Flush(nil)
}

func (e *ear) pub(subject, payload string) bool {
	defer e.Flush(nil)
	return e.Publish(&nats.Message{Subject: []byte(subject), Payload: []byte(payload)}, true)
}

func (e *ear) take() (got []string) {
	got, e.got = e.got, nil
	return got
}

func (e *ear) Deliver(id string, m nats.Message) bool {
	e.got = append(e.got, fmt.Sprintf("%s %s %.20s", id, m.Subject, m.Payload))
	return true
}

func (e *ear) Wake() { e.woken++ }

func (e *ear) Crowded(room func()) bool {
	if e.rooms != nil {
		e.rooms = append(e.rooms, room)
	}
	return e.rooms != nil
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Goal: a service's messages arrive under their own subject with one wake-up, subscriptions end after their count, and what is no
// literal subject is routed as by nats-server. Method: one router, and connections that take notes.
func TestDelivery(t *testing.T) {
	r := New(Options{})
	defer r.Close()
	e := listen(r, "1 inbox.*", "1 ignored")
	unheard := r.Send([]Outgoing{
		{To: []byte("inbox.a"), Message: nats.Message{Subject: []byte("own")}}, {To: []byte("ignored")}, {To: []byte("inbox.b")},
	})
	if expect(t, e.take(), "1 own ", "1 inbox.b "); !slices.Equal(unheard, []int{1}) || e.woken != 1 {
		t.Errorf("unheard %v, woken %d times", unheard, e.woken)
	}
	e.unsub("1", 3)
	if !e.pub("inbox.*", "third") || e.pub("inbox.c", "fourth") {
		t.Error("the subscription has not ended with its third message")
	}
	expect(t, e.take(), "1 inbox.* third")

	other := listen(r, "1 > q")
	_ = e.sub("2 > q")
	for _, subject := range []string{"a..b", ".a", "a."} {
		if e.pub(subject, "") {
			t.Errorf("%q is heard", subject)
		}
	}
	for range 20 {
		e.Publish(&nats.Message{Subject: []byte("a")}, false)
		e.Answer(&nats.Message{Subject: []byte("b")})
	}
	expect(t, other.take(), slices.Repeat([]string{"1 a "}, 20)...)
	expect(t, e.take(), slices.Repeat([]string{"2 b "}, 20)...)

	if r.Crowded("a", func() {}) {
		t.Error("crowded although nothing waits")
	}
	if other.rooms = []func(){}; !r.Crowded("a", func() {}) || len(other.rooms) != 1 {
		t.Errorf("not crowded, or %d wait for room", len(other.rooms))
	}
}

// Goal: subscriptions are bounded in number and bytes, for a connection and for all; who comes after a flood can still work, and
// all is given back. Method: small limits.
func TestLimits(t *testing.T) {
	r := New(Options{ConnectionSubscriptions: 100, ConnectionBytes: 200 << 10, MemberSubscriptions: 150})
	defer r.Close()
	var all []*ear
	flood := func(filter string) (taken int) {
		e := listen(r)
		for all = append(all, e); ; taken++ {
			if err := e.sub(fmt.Sprintf("%d %s", taken, filter)); errors.Is(err, nats.ErrManySubscriptions) {
				return taken
			}
		}
	}
	if deep, first, second, late := flood(strings.Repeat("a.", 200)+"b"), flood("a"), flood("a"), flood("a"); deep != 3 ||
		first != 100 || second != 47 || late < 10 || late > 30 {
		t.Errorf("taken: %d deep ones, then %d, %d and %d", deep, first, second, late)
	}
	if err := all[0].sub("x a.>.b"); !errors.Is(err, nats.ErrFilter) {
		t.Errorf("no filter: %v", err)
	}
	for _, e := range all {
		e.Close()
	}
	if r.held != (holding{}) || r.filters.next != nil {
		t.Errorf("left: %+v, %v", r.held, r.filters.next)
	}
}

// Goal: a watch is called for what concerns its subject, and for nothing else, among 10,000. Method: count calls.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{})
		defer r.Close()
		var calls atomic.Int64
		var stops []func()
		for i := range 10_000 {
			subject := fmt.Sprintf("inbox.%d.%d", i/10, i%10)
			stops = append(stops, r.Watch(subject, func() {
				r.Listening(subject) // no lock is held
				calls.Add(1)
			}))
		}
		e := listen(r)
		after := func(what string, want int64) {
			t.Helper()
			if synctest.Wait(); calls.Swap(0) != want {
				t.Errorf("%s: not %d calls", what, want)
			}
		}
		for i, step := range []struct {
			filter string
			calls  int64
		}{{"inbox.7.7", 1}, {"inbox.7.7", 0}, {"inbox.7.*", 10}, {"*.*.7", 1000}, {"inbox.7", 0}, {"inbox.7.7.>", 0}, {">", 10_000}} {
			_ = e.sub(fmt.Sprintf("%d %s", i, step.filter))
			after(step.filter, step.calls)
		}
		e.unsub("2", 1)
		r.Send([]Outgoing{{To: []byte("inbox.7.1")}})
		after("a last message", 10)
		for _, stop := range append(stops, stops[0]) {
			stop()
		}
		e.Close()
		if after("stopped", 0); r.watched.next != nil {
			t.Error("subjects are left")
		}
	})
}

type quiet struct{ ear }

func (*quiet) Deliver(string, nats.Message) bool { return true }

// Goal: routing allocates nothing. Method: count, with a wildcard and a queue group.
func TestPublishDoesNotAllocate(t *testing.T) {
	r := New(Options{})
	defer r.Close()
	c := r.Attach(&quiet{})
	for i, queue := range []string{"", "q", "q"} {
		_ = c.Subscribe([]byte("a.*"), []byte(queue), []byte(strconv.Itoa(i)))
	}
	m := &nats.Message{Subject: []byte("a.b")}
	if n := testing.AllocsPerRun(10, func() { c.Publish(m, true); c.Flush(nil) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func randomPath(r *rand.Rand, tokens ...string) string {
	var path []string
	for range 1 + r.IntN(3) {
		if path = append(path, tokens[r.IntN(len(tokens))]); path[len(path)-1] == ">" {
			break
		}
	}
	return strings.Join(path, ".")
}
