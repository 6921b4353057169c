package relay

import (
	"cmp"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The defaults of Options.
const (
	DefaultMaxBytes     = 64 << 20
	DefaultMaxQuestions = 20_000
	DefaultMaxTakes     = 40_000
)

// Options configure a Relay. All but the limits have to be set.
type Options struct {
	Self   record.MemberID
	Port   broker.Inner   // what this member answers by itself
	System *actors.System // whose actors reach those of the other members
	Now    func() time.Time
	// MaxBytes bounds the records that are on their way to other members, and MaxQuestions how many questions others have
	// not answered.
	MaxBytes     int64
	MaxQuestions int64
	// MaxTakes bounds the takes that wait at other members. They are counted by themselves, so that they starve no question.
	MaxTakes int64
}

// Relay implements broker.Port for all members. What it does not do itself the broker of this member does. It is safe for
// concurrent use.
type Relay struct {
	broker.Inner
	o     Options
	calls atomic.Uint64 // the last name given to a question that may be given up
	open  atomic.Int64  // questions at other members
	takes atomic.Int64  // that wait there, beside those
	bytes atomic.Int64  // records on their way there

	closed atomic.Bool
}

var _ broker.Inner = (*Relay)(nil)

// New makes the relay of a member, and the desks that serve those of the others. Call it once for a system.
func New(o Options) (*Relay, error) {
	o.MaxBytes, o.MaxQuestions = cmp.Or(o.MaxBytes, DefaultMaxBytes), cmp.Or(o.MaxQuestions, DefaultMaxQuestions)
	o.MaxTakes = cmp.Or(o.MaxTakes, DefaultMaxTakes)
	o.System.Register(actors.Kind{Name: KindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor {
		return &desk{port: o.Port, system: o.System, open: map[call]func(){}, takers: map[record.MemberID]map[call]bool{}}
	}})
	for n := range desks {
		if _, err := o.System.Activate(KindName, strconv.Itoa(n), 1); err != nil {
			return nil, fmt.Errorf("open desk %d for other members: %w", n, err)
		}
	}
	r := &Relay{Inner: o.Port, o: o}
	r.calls.Store(uint64(o.Now().UnixNano())) // others may still have questions of the process before this one
	return r, nil
}

// Close has nothing asked again from now on: the member closes, and every try would fail. What is open ends with the system.
func (r *Relay) Close() { r.closed.Store(true) }

// question is what one member asks of another one's broker, or of its own.
type question interface {
	// put asks p. answer runs once, on any goroutine, and gets a message, nil, or the error that refuses the question.
	// cancel gives it up early; nil: that cannot be done.
	put(p broker.Inner, answer func(any)) (cancel func())
}

// call names a question that may be given up. The zero call is that of all others.
type call struct {
	From record.MemberID
	ID   uint64
}

func (r *Relay) newCall() call { return call{r.o.Self, r.calls.Add(1)} }

// patience is how long a member may take to let go of a question. It is answered for then.
const patience = time.Second

// ask puts a question to the member that is to answer, and takes an answer of type A. size is how many bytes of records go
// there. done runs exactly once.
func ask[A any](r *Relay, to route, size int, deadline time.Time, q any, done func(A, error)) {
	r.ask(to, size, deadline, q, func(m any, err error) {
		a, ok := m.(A)
		if !ok {
			err = notAnswered(to.member, q, m, err)
		}
		done(a, err)
	})
}

// notAnswered says why m is not the answer that q has asked for. It is err where m is nil.
func notAnswered(by record.MemberID, q, m any, err error) error {
	switch m := m.(type) {
	case nil:
		return err
	case error:
		return m
	}
	return fault.New(fault.UnsupportedVersion, "member %d answers %T with %T", by, q, m).
		WithHint("retry when all members run the same build")
}

// ask is the part of the function that need not be compiled for each type of answer.
func (r *Relay) ask(to route, size int, deadline time.Time, q any, done func(any, error)) {
	if here, ok := q.(question); ok && to.member == r.o.Self { // a job does not come here for that
		here.put(r.Inner, func(m any) { done(m, nil) })
		return
	}
	if err := r.admit(to.member, size); err != nil {
		done(nil, err)
		return
	}
	if to.at != (place{}) {
		done = r.unlessMoved(to, done)
	}
	r.desk(to).Ask(deadline, q, func(m any, err error) {
		r.open.Add(-1)
		r.bytes.Add(int64(-size))
		done(m, err)
	})
}

// askAbout is ask for what may be given up: done hears of that soon, whatever the other member does.
func askAbout[A any](r *Relay, to route, deadline time.Time, c call, q question, done func(A, error)) (cancel func()) {
	if to.member == r.o.Self {
		return q.put(r.Inner, func(m any) {
			a, _ := m.(A)
			err, _ := m.(error)
			done(a, err)
		})
	}
	var over atomic.Bool
	once := func(a A, err error) {
		if over.CompareAndSwap(false, true) {
			done(a, err)
		}
	}
	to.at = place{} // it waits for a time that its asker has chosen
	ask(r, to, 0, deadline, q, once)
	return func() {
		if over.Load() {
			return
		}
		r.desk(to).Ask(r.o.Now().Add(patience), giveUp{c}, func(_ any, err error) {
			if err != nil { // else the answer to the question is on its way
				var none A
				once(none, err)
			}
		})
	}
}

// admit counts a question for another member, or refuses it.
func (r *Relay) admit(to record.MemberID, size int) error {
	if n := r.open.Add(1); n > r.o.MaxQuestions {
		r.open.Add(-1)
		return fault.New(fault.ThrottlingQuotaExceeded, "%d questions to other members are open, the last to member %d", n-1, to).
			WithHint("retry later, or connect to the member that leads the partition")
	}
	if n := r.bytes.Add(int64(size)); n > r.o.MaxBytes && n > int64(size) {
		r.open.Add(-1)
		r.bytes.Add(int64(-size))
		return fault.New(fault.ThrottlingQuotaExceeded, "%d bytes of records are on their way to other members, at most %d may be",
			n-int64(size), r.o.MaxBytes).WithHint("retry later, or connect to the member that leads the partition")
	}
	return nil
}

func (r *Relay) desk(to route) actors.Ref {
	return r.o.System.On(to.member, KindName, strconv.Itoa(to.desk), actors.AnyEpoch)
}
