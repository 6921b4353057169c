package actors

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Ref points to an activation, through all its lives, on this member or on another. Comparable; the zero value points to
// nothing, drops what it is told and refuses what it is asked. Safe for concurrent use.
type Ref struct {
	to addressee
}

// addressee is an activation here or on another member.
type addressee interface {
	identity() Identity
	String() string
	tell(m any)
	ask(deadline time.Time, m any, reply func(any, error))
	watch(ended func(error)) (stop func())
}

// Asker is where one reply goes. It may be kept and used once; the zero value is that of a Tell.
type Asker struct {
	w awaited
}

// awaited is a *wait.
type awaited interface{ open() bool }

func (w *wait) open() bool { return !w.done.Load() }

// IsZero reports whether nobody waits for a reply because the message was told.
func (a Asker) IsZero() bool { return a.w == nil }

// Open reports whether a reply would still reach the asker: none was given, and the deadline has not passed.
func (a Asker) Open() bool { return a.w != nil && a.w.open() }

// IsZero reports whether r points to nothing.
func (r Ref) IsZero() bool { return r.to == nil }

// Identity names the activation; its incarnation is 0.
func (r Ref) Identity() Identity {
	if r.to == nil {
		return Identity{}
	}
	return r.to.identity()
}

func (a *activation) identity() Identity { return a.id }

// String returns "kind/name@epoch", and the member where that is another.
func (r Ref) String() string {
	if r.to == nil {
		return "nobody"
	}
	return r.to.String()
}

// String returns "kind/name@epoch".
func (a *activation) String() string { return a.pidName }

// Tell sends m and never blocks. After the activation ended, or between two of its lives, m is dropped and
// counted, and so it is when another member cannot be reached. The caller gives m up: nobody changes it afterwards.
func (r Ref) Tell(m any) {
	if r.to != nil {
		r.to.tell(m)
	}
}

func (a *activation) tell(m any) {
	if l := a.life.Load(); l == nil || !l.post(m) {
		a.sys.o.Observer.dropped(a.id.Kind, DropAbsent, 1)
	}
}

// Ask sends m and never blocks. reply runs exactly once, on any goroutine, possibly before Ask returns, and
// must not block; an actor hands the answer to itself with the function of its own Context.Post.
//
// It gets the reply, or one of these errors, all worth a retry: fault.RequestTimedOut at the deadline (at
// once when that is past), fault.LeaderNotAvailable when the life crashed, fault.NotLeader when the
// activation ended or there is none, fault.Closing when the system is, and for another member fault.Unreachable as soon
// as it cannot be reached. Whether the request had an effect is then unknown, so callers repeat it idempotently.
// Only the error of a request that provably never reached the actor has the mark of package unapplied.
func (r Ref) Ask(deadline time.Time, m any, reply func(any, error)) {
	if r.to == nil {
		reply(nil, errNowhere)
		return
	}
	r.to.ask(deadline, m, reply)
}

func (a *activation) ask(deadline time.Time, m any, reply func(any, error)) {
	s := a.sys
	l := a.life.Load()
	if l == nil {
		s.answer(reply, nil, unapplied.Mark(a.refusal()))
		return
	}
	at := deadline.Sub(s.base)
	if at <= s.elapsed() {
		s.o.Observer.timedOut(a.id.Kind)
		s.answer(reply, nil, timedOut(a.pidName))
		return
	}
	w := &wait{life: l, at: at, msg: m, reply: reply}
	if !l.shard.add(w) {
		s.answer(reply, nil, unapplied.Mark(a.refusal()))
		return
	}
	// An answer may come from here on. If the life ends before the message is read, the answer was its
	// refusal.
	l.mailbox.SendUserMessage(l.pid, w)
}

var errNowhere = fault.New(fault.NotLeader, "ask: no such activation here").
	WithHint("refresh the routing and retry")

func timedOut(whom string) error {
	return fault.New(fault.RequestTimedOut, "ask %s: no reply before the deadline", whom).
		WithHint("retry with the same id; the first try may have taken effect")
}

// parcel carries one told message, so that the library does not look into it. It goes back to parcels when it
// was read.
type parcel struct{ msg any }

var parcels = sync.Pool{New: func() any { return new(parcel) }}

// IgnoreDeadLetterLogging keeps the library from printing what is inside.
func (*parcel) IgnoreDeadLetterLogging() {}

// expire acts on a wait whose time has come.
func (w *wait) expire() {
	l := w.life
	s := l.act.sys
	if w.reply == nil {
		if !l.post(w.msg) {
			s.o.Observer.dropped(l.id.Kind, DropStale, 1)
		}
		return
	}
	kind, whom := l.id.Kind, l.act.pidName
	if l.act.kind == nil { // the life that questions to another member hang on
		d := w.msg.(*distant)
		d.m.settle(d.n)
		kind, whom = d.id.Kind, d.String()
	}
	s.o.Observer.timedOut(kind)
	s.answer(w.reply, nil, timedOut(whom))
}
