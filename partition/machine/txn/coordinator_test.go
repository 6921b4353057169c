package txn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// bench is a coordinator whose effects wait until the test carries them out.
type bench struct {
	t       *testing.T
	c       *Coordinator
	m       *Machine
	set     Settings
	now     time.Time
	term    record.Epoch
	req     ReqID
	ids     record.ProducerID
	last    Effects
	appends []Append
	marks   []Mark
	wantsID bool
	replies map[ReqID]Reply
	fresh   []Reply  // in their order, until somebody takes them
	said    []string // rows and markers, as they were carried out
}

// newBench begins with producer 1 in an epoch and a state; its timeout is a second.
func newBench(t *testing.T, epoch record.ProducerEpoch, s State) *bench {
	b := &bench{t: t, m: New(), set: DefaultSettings(), now: time.UnixMilli(1e6), ids: 1, replies: map[ReqID]Reply{}}
	r := absent("id")
	r.Producer, r.State, r.Timeout, r.UpdatedMs = Producer{1, epoch}, s, time.Second, 1e6
	store(t, b.m, r.Frame())
	b.takeOver()
	return b
}

func (b *bench) stored() Row { return b.m.Query(Load{"id"}).(Row) }

// takeOver begins a term; what was in flight is lost.
func (b *bench) takeOver() {
	b.term++
	b.c, b.appends, b.marks, b.wantsID = NewCoordinator(b.stored(), b.term, b.set), nil, nil, false
	b.step(Tick{})
}

func (b *bench) step(in Input) {
	b.last = b.c.Step(b.now, in)
	b.appends, b.marks = append(b.appends, b.last.Appends...), append(b.marks, b.last.Marks...)
	b.wantsID = b.wantsID || b.last.Allocate
	for _, r := range b.last.Replies {
		if _, twice := b.replies[r.Req]; twice {
			b.t.Fatalf("a second reply %+v", r)
		}
		b.replies[r.Req], b.fresh = r, append(b.fresh, r)
	}
	if w := b.last.Wake; len(b.appends) > 1 || b.last.Stop == nil && !w.IsZero() && !w.After(b.now) {
		b.t.Fatalf("%d writes under way, wakes in %v", len(b.appends), w.Sub(b.now))
	}
}

func (b *bench) send(in Request) ReqID {
	b.req++
	b.step(in.Numbered(b.req))
	return b.req
}

// pass lets time go by.
func (b *bench) pass(d time.Duration) {
	end := b.now.Add(d)
	for !b.last.Wake.IsZero() && !b.last.Wake.After(end) {
		b.now = b.last.Wake
		b.step(Tick{})
	}
	b.now = end
}

// write ends the write in flight.
func (b *bench) write(arrives bool, err error) {
	a := b.appends[0]
	if b.appends = nil; arrives {
		store(b.t, b.m, a.Frame)
		r := b.stored()
		b.said = append(b.said, fmt.Sprintf("%v%s", r.State, letters(r.Partitions)))
	}
	b.step(Appended{a.Token, err})
}

// mark ends the oldest marker in flight.
func (b *bench) mark(err error) {
	m := b.marks[0]
	b.marks = b.marks[1:]
	sign := map[bool]string{true: "+", false: "-"}[m.Marker.Commit] + map[bool]string{true: "^"}[m.Marker.Bumped]
	b.said = append(b.said, fmt.Sprintf("%s%s%d/%d", m.Topic, sign, m.Marker.Producer, m.Marker.Epoch))
	b.step(Marked{m.Token, err})
}

// settle lets everything succeed, in no time.
func (b *bench) settle() {
	for {
		switch {
		case b.wantsID:
			b.wantsID, b.ids = false, b.ids+1
			b.step(Allocated{ID: b.ids})
		case len(b.appends) > 0:
			b.write(true, nil)
		case len(b.marks) > 0:
			b.mark(nil)
		default:
			return
		}
	}
}

func (b *bench) answer(req ReqID) string {
	r, ok := b.replies[req]
	switch a := r.Answer.(type) {
	case Producer:
		return fmt.Sprintf("%d/%d", a.ID, a.Epoch)
	case Row:
		return fmt.Sprintf("%v%s", a.State, letters(a.Partitions))
	}
	switch {
	case !ok:
		return "waits"
	case r.Err != nil:
		return fault.CodeOf(r.Err).String()
	}
	return "ok"
}

func (b *bench) expect(req ReqID, want string) {
	b.t.Helper()
	if got := b.answer(req); got != want {
		b.t.Fatalf("request %d: %s, want %s (%v)", req, got, want, b.replies[req].Err)
	}
}

func letters(all []TopicPartition) (s string) {
	for _, p := range all {
		s += ":" + p.Topic
	}
	return s
}

// parse reads a request: a verb, which ends in 2 for version 2, then producer/epoch, then topics of one letter.
func parse(words string) Request {
	var verb, topics string
	p := noProducer
	_, _ = fmt.Sscanf(words, "%s %d/%d %s", &verb, &p.ID, &p.Epoch, &topics) // what is left out stays as it is
	verb, bump := strings.CutSuffix(verb, "2")
	switch verb {
	case "init":
		return Init{Has: p, Timeout: time.Second}
	case "add", "verify":
		in := Add{Producer: p, Bump: bump, OnlyVerify: verb == "verify"}
		for _, topic := range topics {
			in.Partitions = append(in.Partitions, TopicPartition{Topic: string(topic)})
		}
		return in
	case "commit", "abort":
		return End{Producer: p, Commit: verb == "commit", Bump: bump}
	}
	return map[string]Request{"hand": Abort{}, "describe": Describe{}, "expire": Expire{}}[verb]
}

// play runs lines of "request = answer | rows and markers that it brought about"; the last part may be left out.
// "pass 1s" and "term" stand for requests too.
func (b *bench) play(script string) {
	b.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		rest, said, tells := strings.Cut(strings.TrimSpace(line), " |")
		words, want, _ := strings.Cut(rest, " = ")
		b.said = nil
		if d, err := time.ParseDuration(strings.TrimPrefix(words, "pass ")); err == nil {
			b.pass(d)
		} else if words == "term" {
			b.takeOver()
		} else {
			b.send(parse(words))
		}
		b.settle()
		if want != "" && b.answer(b.req) != want || tells && !slices.Equal(b.said, strings.Fields(said)) {
			b.t.Fatalf("%s\ngot: %s | %v", line, b.answer(b.req), b.said)
		}
	}
}

var scripts = []struct {
	name   string
	epoch  record.ProducerEpoch
	state  State
	script string
}{
	{"a new id", 0, Dead, `
		describe = transactional id not found |
		hand = transactional id not found
		add 1/0 a = invalid producer id mapping
		init = 2/0 | Empty
		init = 2/1 | Empty
		add 2/0 a = producer fenced |`},
	{"the older protocol", 0, Empty, `
		commit 1/0 = invalid transaction state
		abort 1/0 = invalid transaction state
		add 1/0 ba = ok | Ongoing:a:b
		verify 1/0 a = ok |
		verify 1/0 ac = invalid transaction state
		commit 1/0 = 1/0 | PrepareCommit:a:b a+1/0 b+1/0
		pass 10ms | CompleteCommit
		commit 1/0 = 1/0 | CompleteCommit
		abort 1/0 = invalid transaction state
		verify 1/0 a = invalid transaction state
		add 1/0 a = ok | Ongoing:a
		abort 1/0 = 1/0 | PrepareAbort:a a-1/0`},
	{"version 2", 0, Empty, `
		commit2 1/0 = invalid transaction state
		abort2 1/0 = 1/1 | PrepareAbort
		abort2 1/0 = 1/1
		add2 1/1 a = ok | Ongoing:a
		add2 1/1 a = ok |
		abort2 1/0 = producer fenced |
		commit2 1/1 = 1/2 | PrepareCommit:a a+^1/2
		term | a+^1/2
		commit2 1/1 = 1/2
		abort2 1/1 = invalid transaction state
		add2 1/1 a = producer fenced
		add2 1/3 a = producer fenced | CompleteCommit
		commit2 1/2 = invalid transaction state
		abort2 1/2 = 1/3`},
	{"partitions of the last transaction cost no write, and get no marker unless a coordinator takes over", 0, Empty, `
		add2 1/0 abc = ok
		commit2 1/0 = 1/1
		add2 1/1 b = ok | Ongoing:a:b:c
		add2 1/1 a = ok |
		describe = Ongoing:a:b
		commit2 1/1 = 1/2 | PrepareCommit:a:b a+^1/2 b+^1/2
		add2 1/2 d = ok | Ongoing:a:b:d
		add2 1/2 a = ok |
		term
		commit2 1/2 = 1/3 | PrepareCommit:a:b:d a+^1/3 b+^1/3 d+^1/3`},
	{"a new producer aborts what is open", 0, Empty, `
		add 1/0 a = ok
		init = 1/2 | PrepareAbort:a a-^1/1 Empty
		commit 1/0 = producer fenced
		abort2 1/0 = producer fenced
		init 1/0 = producer fenced
		init 1/1 = producer fenced`},
	{"a producer goes on after a fault", 0, Empty, `
		init 1/0 = 1/1
		term
		init 1/0 = 1/1
		add2 1/1 a = ok
		init 1/0 = producer fenced |
		init 1/1 = 1/3 | PrepareAbort:a a-^1/2 Empty
		init 1/1 = 1/3
		abort2 1/3 = 1/4
		init 1/3 = 1/5
		init 9/5 = producer fenced`},
	{"a timeout counts from the first partition, over terms", 0, Empty, `
		add2 1/0 a = ok
		pass 600ms
		add2 1/0 b = ok
		term
		pass 399ms |
		pass 1ms | PrepareAbort:a:b a-^1/1 b-^1/1
		add2 1/0 a = producer fenced
		commit2 1/0 = producer fenced
		abort2 1/0 = 1/1
		init 1/0 = 1/2`},
	{"by hand", 0, Empty, `
		hand = invalid transaction state
		add2 1/0 a = ok
		hand = ok | PrepareAbort:a a-^1/1 CompleteAbort
		abort2 1/0 = producer fenced
		init 1/0 = producer fenced`},
	{"a commit takes the last epoch", 32766, Empty, `
		add2 1/32766 a = ok
		commit2 1/32766 = 2/0 | PrepareCommit:a a+^1/32767
		term | a+^1/32767
		commit2 1/32766 = 2/0
		add2 1/32767 a = producer fenced
		add2 2/0 a = ok`},
	{"a timeout takes the last epoch", 32766, Empty, `
		add2 1/32766 a = ok
		pass 1s | PrepareAbort:a a-^1/32767
		abort2 1/32767 = producer fenced
		abort2 1/32766 = 2/0
		abort2 1/32766 = 2/0`},
	{"a new producer takes the last epoch", 32766, Empty, `
		add 1/32766 a = ok
		init = 2/0 | PrepareAbort:a a-^1/32767 Empty
		commit 1/32766 = producer fenced`},
	{"a producer asks for the last epoch", 32765, Empty, `
		init 1/32765 = 1/32766
		init 1/32766 = 2/0
		init 1/32766 = 2/0`},
	{"an id that nobody uses goes", 0, Empty, `
		pass 167h
		expire |
		add 1/0 a = ok
		commit 1/0 = 1/0
		pass 167h
		expire |
		pass 1h
		expire | Dead
		add 1/0 a = invalid producer id mapping
		init 1/0 = 2/0`},
}

// Goal: requests are decided as Kafka does, with no more writes than it takes. Method: scripts in which every effect succeeds.
// A marker is topic, + or -, ^ if it is bumped, and producer/epoch.
func TestScripts(t *testing.T) {
	for _, c := range scripts {
		t.Run(c.name, func(t *testing.T) { newBench(t, c.epoch, c.state).play(c.script) })
	}
}

// Goal: requests share writes, and wait for the transaction before without one. Method: carry effects out one by one.
func TestWaiting(t *testing.T) {
	b := newBench(t, 0, Empty)
	first, second, third := b.send(parse("add2 1/0 a")), b.send(parse("add2 1/0 b")), b.send(parse("add2 1/0 c"))
	b.expect(first, "waits")
	b.write(true, nil)
	b.expect(first, "ok")
	b.expect(second, "waits")
	b.write(true, nil)
	b.expect(third, "ok")

	end := b.send(parse("commit2 1/0"))
	if b.expect(end, "waits"); len(b.marks) > 0 {
		t.Fatal("markers before the log has the decision")
	}
	b.write(true, nil)
	b.expect(end, "1/1")
	next := b.send(parse("add2 1/1 a"))
	hasty := b.send(Add{Producer: Producer{1, 1}, Partitions: []TopicPartition{{"z", 0}}, Deadline: b.now.Add(time.Millisecond)})
	b.mark(nil)
	b.expect(b.send(Describe{}), "PrepareCommit:b:c")
	b.pass(time.Millisecond)
	b.expect(hasty, "concurrent transactions")
	b.expect(next, "waits")
	b.said = nil
	b.settle()
	if b.expect(next, "ok"); !slices.Equal(b.said, []string{"b+^1/1", "c+^1/1", "Ongoing:a:b:c"}) || b.last.Idle {
		t.Errorf("%v, idle %v", b.said, b.last.Idle)
	}
	b.play("commit2 1/1 = 1/2\npass 10ms | CompleteCommit")
	if !b.last.Idle || !b.last.Wake.IsZero() {
		t.Errorf("%+v", b.last)
	}
}

// Goal: a commit whose write may have arrived is never taken back. Method: the write times out, and then the transaction would.
func TestUncertainWrite(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		b := newBench(t, 0, Empty)
		b.play("add2 1/0 a = ok")
		end := b.send(End{Producer: Producer{1, 0}, Commit: true, Bump: true, Deadline: b.now.Add(time.Second)})
		b.write(arrives, fault.New(fault.RequestTimedOut, "slow"))
		b.pass(2 * time.Second)
		if b.expect(end, "coordinator not available"); len(b.marks) > 0 {
			t.Fatal("markers of a decision that the log may lack")
		}
		b.play("pass 0s | PrepareCommit:a a+^1/1\ncommit2 1/0 = 1/1")
	}
}

// Goal: a coordinator that was replaced does not answer for the transaction of another. Method: it is asked for what it has done
// already, and its write is rejected.
func TestReplacedCoordinator(t *testing.T) {
	for _, words := range []string{"commit 1/0", "add 1/1 a", "add 2/0 a", "verify 1/0 a", "init 1/1"} {
		b := newBench(t, 0, CompleteCommit)
		req := b.send(parse(words))
		b.write(false, fault.New(fault.FencedLeaderEpoch, "over"))
		if b.expect(req, "waits"); !errors.Is(b.last.Stop, fault.NotCoordinator) {
			t.Errorf("%s: %v", words, b.last.Stop)
		}
	}
}

// Goal: a marker is asked for until its partition is done with. Method: each kind of error.
func TestMarkerRefused(t *testing.T) {
	for code, want := range map[fault.Code]string{
		fault.InvalidProducerEpoch: "done", fault.UnknownTopicOrPartition: "done", fault.TransactionCoordinatorFenced: "stop",
		fault.NotLeader: "again", fault.RequestTimedOut: "again", fault.DiskFull: "again",
	} {
		b := newBench(t, 0, Empty)
		b.play("add 1/0 a = ok")
		b.send(parse("commit 1/0"))
		b.write(true, nil)
		b.mark(fault.New(code, "no"))
		got := map[State]string{CompleteCommit: "done", PrepareCommit: "again"}[b.c.State()]
		if b.last.Stop != nil {
			got = "stop"
		}
		if got != want {
			t.Fatalf("%v: %s", code, got)
		}
		for n := 0; want == "again" && n < 70; n++ {
			pause := min(5*time.Millisecond<<min(n, 10), 640*time.Millisecond)
			if b.pass(pause - 1); len(b.marks) > 0 {
				t.Fatalf("try %d comes early", n)
			}
			if b.pass(1); len(b.marks) != 1 || b.marks[0].Marker.CoordinatorEpoch != b.term {
				t.Fatalf("try %d: %+v", n, b.marks)
			}
			b.mark(fault.New(code, "no"))
		}
	}
}

// Goal: everything has its limit, and a clock that was wrong makes no timeout longer. Method: go beyond each.
func TestLimits(t *testing.T) {
	b := newBench(t, 0, Dead)
	b.set.MaxPartitions, b.set.MaxWaiting = 2, 2
	b.takeOver()
	for _, d := range []time.Duration{0, -time.Second, 15*time.Minute + time.Millisecond} {
		b.expect(b.send(Init{Has: noProducer, Timeout: d}), "invalid transaction timeout")
	}
	first := b.send(parse("init"))
	b.send(parse("init"))
	b.expect(b.send(parse("init")), "concurrent transactions")
	b.wantsID = false
	b.step(Allocated{Err: fault.New(fault.NotController, "none")})
	b.expect(first, "coordinator not available")
	b.play("init = 2/0\nadd 2/0 abc = policy violation")
	b.expect(b.send(Add{Producer: Producer{2, 0}, Partitions: []TopicPartition{{"a", -1}}}), "invalid request")

	b.c.SetClock(-time.Hour)
	b.play("add 2/0 ab = ok\nterm\npass 999ms |\npass 1ms | PrepareAbort:a:b a-^2/1 b-^2/1")

	for _, id := range []string{"", strings.Repeat("x", MaxIDBytes+1)} {
		b.c = NewCoordinator(absent(id), 1, b.set)
		b.expect(b.send(parse("init")), "invalid request")
		b.expect(b.send(parse("add 1/0 a")), "invalid producer id mapping")
	}
}
