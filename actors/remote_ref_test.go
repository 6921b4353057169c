package actors

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/record"
)

var _ Courier = link.Link(nil)

// text is a message between nodes.
type text string

var textCodec = Codec{
	Number: 1, Type: text(""),
	Encode: func(m any) ([]byte, error) { return []byte(m.(text)), nil },
	Decode: func(b []byte) (any, error) {
		if string(b) == "unreadable" {
			return nil, errBroken
		}
		return text(b), nil
	},
}

// colleague is a system that reaches others, with an activation "one" of each kind that it was given.
type colleague struct {
	*System
	link link.Link
}

func join(t testing.TB, n *mem.Network, id record.MemberID, o Options, kinds ...Kind) *colleague {
	t.Helper()
	return joinBy(t, n.Open, id, o, kinds...)
}

func joinBy(t testing.TB, open func(link.Options) (link.Link, error), id record.MemberID, o Options, kinds ...Kind) *colleague {
	t.Helper()
	c := &colleague{System: New(o)}
	t.Cleanup(c.Close)
	c.RegisterCodec(textCodec)
	c.RegisterCodec(Protobuf[wrapperspb.StringValue](2))
	for _, k := range kinds {
		c.Register(k)
		activate(t, c.System, k.Name, "one", 3)
	}
	l, err := open(link.Options{
		Cluster: "test", Member: id, Receive: func(link.Arrival) {}, Letter: c.Letter, Gone: c.Gone,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	c.link = l
	c.Attach(l)
	return c
}

// meet connects two nodes, inside a bubble.
func meet(a, b *colleague) {
	a.link.Connect(2)
	b.link.Connect(1)
	advance(time.Second)
}

// echo answers a text with itself, "mute" not at all, and "fail" with a rejection.
var echo = kindOf("k", quick(5), func(c Context, m any) {
	switch m {
	case text("mute"):
	case text("fail"):
		c.Reply(fault.New(fault.DiskFull, "no room for %s", "this").WithHint("delete something"))
	case text("nothing"):
		c.Reply(nil)
	case text("secret"):
		c.Reply(struct{ x int }{1})
	case text("crash"):
		panic("on purpose")
	case text("stop"):
		c.Stop(nil)
	default:
		c.Reply(m)
	}
})

// Goal: an ask on another node means what it means here: a response, or a rejection with its code and hint. Method: one request
// of each kind.
func TestFarAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(1)
		a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
		b.RegisterCodec(Codec{Number: 9, Type: 0, Encode: textCodec.Encode, Decode: textCodec.Decode})
		a.RegisterCodec(Codec{Number: 8, Type: 0.0, Decode: textCodec.Decode,
			Encode: func(any) ([]byte, error) { return nil, nil }})
		one := a.On(2, "k", "one", 3)
		if got := ask(t, one, text("early")); fault.CodeOf(got.err) != fault.Unreachable {
			t.Errorf("before nodes meet: %v", got.err)
		}
		meet(a, b)
		for _, test := range []struct {
			ref  Ref
			m    any
			want any
			code fault.Code
		}{
			{one, text("hello"), text("hello"), fault.None},
			{a.On(2, "k", "one", AnyEpoch), text("hello"), text("hello"), fault.None},
			{one, text("nothing"), nil, fault.None},
			{one, text("fail"), nil, fault.DiskFull},
			{one, text("crash"), nil, fault.LeaderNotAvailable},
			{one, text("secret"), nil, fault.InvalidRequest}, // a response without a codec
			{one, struct{}{}, nil, fault.InvalidRequest},
			{one, 1.0, nil, fault.UnsupportedVersion},
			{one, text("mute"), nil, fault.RequestTimedOut},
			{a.On(2, "k", "one", 2), text("hello"), nil, fault.NotLeader},
			{a.On(2, "k", "two", 3), text("hello"), nil, fault.NotLeader},
			{a.On(3, "k", "one", 3), text("hello"), nil, fault.Unreachable},
		} {
			got := ask(t, test.ref, test.m)
			if got.m != test.want || fault.CodeOf(got.err) != test.code {
				t.Errorf("%s, %v: got %v, %v", test.ref, test.m, got.m, got.err)
			}
			advance(time.Second) // a crash has a pause
		}
		var f *fault.Error
		if got := ask(t, one, text("fail")); !errors.As(got.err, &f) || f.Message != "no room for this" || f.Hint != "delete something" {
			t.Errorf("refused with %#v", f)
		}
		value := wrapperspb.String("protobuf")
		if got := ask(t, one, value); got.err != nil || got.m.(*wrapperspb.StringValue).Value != "protobuf" || got.m == value {
			t.Errorf("got %v", got)
		}
		if one != a.On(2, "k", "one", 3) || one == a.On(2, "k", "one", 4) || one.IsZero() || one.Identity().Epoch != 3 {
			t.Errorf("%s is not itself", one)
		}
	})
}

// Goal: On means the same for the node itself, with no courier and no codec. Method: a system that knows its id.
func TestOnItself(t *testing.T) {
	s, ref := start(t, Options{Member: 5}, kindOf("k", quick(1), func(c Context, m any) { c.Reply(m) }))
	one := s.On(5, "k", "one", 1)
	if one == ref || one.Identity() != ref.Identity() {
		t.Errorf("%s, %s", one, ref)
	}
	if got := ask(t, one, 42); got.m != 42 {
		t.Errorf("got %v, %v", got.m, got.err)
	}
	wantCode(t, ask(t, s.On(5, "k", "one", 2), 42), fault.NotLeader)
	wantCode(t, ask(t, s.On(6, "k", "one", 1), 42), fault.InvalidRequest)
	ended := make(chan error, 1)
	one.Watch(func(err error) { ended <- err })
	one.Tell(1)
	s.Stop("k", "one")
	if err := <-ended; err != nil {
		t.Error(err)
	}
	activate(t, s, "k", "one", 7)
	if got := ask(t, s.On(5, "k", "one", AnyEpoch), 42); got.m != 42 {
		t.Errorf("the next one: %v, %v", got.m, got.err)
	}
}

// overTCP is two nodes that are connected, the second with echo.
func overTCP(t testing.TB) (a, b *colleague) {
	t.Helper()
	var listeners [3]net.Listener
	for i := 1; i < 3; i++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners[i] = l
	}
	came := make(chan link.Peer, 10)
	open := func(o link.Options) (link.Link, error) {
		o.Listener, o.Secret = listeners[o.Member], []byte("0123456789abcdef")
		o.Came = func(p link.Peer) { came <- p }
		o.Addresses = func(_ context.Context, id record.MemberID) ([]string, error) {
			return []string{listeners[id].Addr().String()}, nil
		}
		return link.Open(o)
	}
	a, b = joinBy(t, open, 1, Options{}), joinBy(t, open, 2, Options{}, echo)
	a.link.Connect(2)
	b.link.Connect(1)
	<-came
	<-came
	return a, b
}

// Goal: the same holds between nodes that reach each other over TCP. Method: many requests at a time; then one node closes with
// some open.
func TestFarOverTCP(t *testing.T) {
	a, b := overTCP(t)
	one := a.On(2, "k", "one", 3)
	var answers []<-chan answer
	for i := range 1000 {
		answers = append(answers, asked(one, time.Now().Add(limit), text(fmt.Sprint(i))))
	}
	for i, c := range answers {
		if got := <-c; got.m != text(fmt.Sprint(i)) {
			t.Fatalf("question %d: %v, %v", i, got.m, got.err)
		}
	}
	last := asked(one, time.Now().Add(time.Hour), text("mute"))
	b.link.Close()
	wantCode(t, <-last, fault.Unreachable)
}

// Goal: pending requests fail at once when their node disconnects, and nothing more. Method: requests and watches are open, with
// an hour to go; the network is cut in one direction.
func TestFarGone(t *testing.T) {
	for name, cut := range map[string][2]record.MemberID{"there": {1, 2}, "back": {2, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := mem.New(1)
				a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
				meet(a, b)
				one := a.On(2, "k", "one", 3)
				var heard atomic.Int32
				hear := func(err error) {
					if fault.CodeOf(err) != fault.Unreachable {
						t.Errorf("heard %v", err)
					}
					heard.Add(1)
				}
				for range 100 {
					one.Ask(time.Now().Add(time.Hour), text("mute"), func(_ any, err error) { hear(err) })
					one.Watch(hear)
				}
				synctest.Wait()
				begun := time.Now()
				n.Set(cut[0], cut[1], mem.Faults{Cut: true})
				synctest.Wait()
				if got, took := heard.Load(), time.Since(begun); got != 200 || took > 0 {
					t.Errorf("%d of 200 heard after %s", got, took)
				}
				if got := ask(t, one, text("hello")); fault.CodeOf(got.err) != fault.Unreachable {
					t.Errorf("while it is away: %v", got.err)
				}
				n.Set(cut[0], cut[1], mem.Faults{})
				advance(time.Minute)
				if got := ask(t, one, text("hello")); got.m != text("hello") {
					t.Errorf("when it is back: %v", got.err)
				}
				advance(2 * time.Hour)
				if got := heard.Load(); got != 200 {
					t.Errorf("%d heard in the end", got)
				}
			})
		})
	}
}

// Goal: a watch tells the end of an activation, once, and not that of an incarnation. Method: the same on this node and from
// another one.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(1)
		a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
		meet(a, b)
		here, _ := b.Lookup("k", "one")
		for _, one := range []Ref{here, a.On(2, "k", "one", 3)} {
			var heard, taken atomic.Int32
			one.Watch(func(err error) {
				if err != nil {
					t.Errorf("heard %v", err)
				}
				heard.Add(1)
			})
			one.Watch(func(error) { taken.Add(1) })()
			one.Tell(text("crash"))
			advance(time.Second)
			if heard.Load() != 0 {
				t.Errorf("%s: heard of a life", one)
			}
			one.Tell(text("stop"))
			advance(time.Second)
			if heard.Load() != 1 || taken.Load() != 0 {
				t.Errorf("%s: heard %d times, %d after it was taken back", one, heard.Load(), taken.Load())
			}
			one.Watch(func(error) { heard.Add(1) })
			advance(time.Second)
			if heard.Load() != 2 {
				t.Errorf("%s: not heard that it is not there", one)
			}
			activate(t, b.System, "k", "one", 3)
		}
		synctest.Wait()
		if m := b.member(1); len(m.watched) != 0 {
			t.Errorf("%d watches are left", len(m.watched))
		}
		Ref{}.Watch(func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
	})
}

// Goal: each request is answered exactly once, whatever the network does, and nothing is left behind. Method: faults of all kinds
// from a seed, and a connection that breaks on the way.
func TestFarFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(7)
		a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
		meet(a, b)
		bad := mem.Faults{Drop: 0.1, Duplicate: 0.1, Reorder: 0.1, Delay: time.Millisecond, Jitter: time.Millisecond}
		n.Set(1, 2, bad)
		n.Set(2, 1, bad)
		const many = 2000
		answers := make([]atomic.Int32, many)
		codes := make(map[fault.Code]int)
		one := a.On(2, "k", "one", 3)
		type result struct {
			i   int
			m   any
			err error
		}
		results := make(chan result, 2*many)
		for i := range many {
			one.Ask(time.Now().Add(time.Second), text(fmt.Sprint(i)), func(m any, err error) { results <- result{i, m, err} })
			advance(time.Millisecond)
			if i == many/2 {
				n.Set(1, 2, mem.Faults{Cut: true})
				n.Set(1, 2, bad)
			}
		}
		advance(time.Minute)
		synctest.Wait()
		close(results)
		for r := range results {
			answers[r.i].Add(1)
			codes[fault.CodeOf(r.err)]++
			if r.err == nil && r.m != text(fmt.Sprint(r.i)) {
				t.Fatalf("question %d has the answer %v", r.i, r.m)
			}
		}
		for i := range answers {
			if got := answers[i].Load(); got != 1 {
				t.Fatalf("question %d has %d answers", i, got)
			}
		}
		if codes[fault.None] < many/2 || codes[fault.RequestTimedOut] == 0 || codes[fault.Unreachable] == 0 {
			t.Errorf("answered %v", codes)
		}
		if m := a.member(2); len(m.asks) != 0 {
			t.Errorf("%d questions are left", len(m.asks))
		}
	})
}

// Goal: a remote message that cannot be read is an error, whoever it is for. Method: bytes that are none, a kind that there is
// not, a bad address, a bad message.
func TestUnreadableLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(1)
		a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
		meet(a, b)
		for _, l := range []string{"x", "", "\x08\x09", "\x08\x01\x1a\x01x"} {
			if err := b.Letter(1, []byte(l)); err == nil {
				t.Errorf("%q is read", l)
			}
		}
		one := a.On(2, "k", "one", 3)
		if got := ask(t, one, text("unreadable")); fault.CodeOf(got.err) != fault.Unreachable {
			t.Errorf("a question that cannot be read: %v", got.err)
		}
		advance(time.Second)
		if got := ask(t, one, text("hello")); got.err != nil {
			t.Errorf("the next one: %v", got.err)
		}
	})
}

// Goal: no message of another node brings this one down. Method: messages as they are made here, changed by the fuzzer.
func FuzzLetter(f *testing.F) {
	s, _ := start(f, Options{}, kindOf("k", supervise.Policy{}, func(c Context, m any) { c.Reply(m) }))
	s.RegisterCodec(textCodec)
	s.Attach(nobody{})
	r := remoteRef{s.member(2), Identity{Kind: "k", Name: "one", Epoch: 1}}
	for kind := range int32(8) {
		l, _, err := r.letter(&letterv1.Letter{Kind: letterv1.Letter_Kind(kind), Id: 1, LeftUs: 1e6}, text("hello"))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(l)
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		if s.Letter(2, b) != nil {
			return
		}
		s.Gone(2, errBroken)
	})
}

// nobody is a Courier that reaches nobody.
type nobody struct{}

func (nobody) Post(record.MemberID, []byte, bool) error   { return errBroken }
func (nobody) PostBulk(record.MemberID, []byte) error     { return errBroken }
func (nobody) PostResponse(record.MemberID, []byte) error { return errBroken }
