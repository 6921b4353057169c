package actors

import (
	"time"
	"unique"

	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// remoteRef is an activation on another node. Equal values share a handle, so that a Ref stays small and comparable.
type remoteRef struct {
	m  *member
	id Identity
}

// remoteHandle is the addressee of a far.
type remoteHandle struct{ shared unique.Handle[remoteRef] }

func remoteRefOf(f remoteRef) Ref { return Ref{remoteHandle{unique.Make(f)}} }

func (h remoteHandle) identity() Identity                    { return h.shared.Value().id }
func (h remoteHandle) tell(m any)                            { h.shared.Value().tell(m) }
func (h remoteHandle) watch(ended func(error)) (stop func()) { return h.shared.Value().watch(ended) }

func (h remoteHandle) ask(deadline time.Time, m any, reply func(any, error)) {
	h.shared.Value().ask(deadline, m, reply)
}

// String names the activation and its node.
func (h remoteHandle) String() string { return h.shared.Value().String() }

func (f remoteRef) String() string { return f.id.String() + " on " + f.m.name }

// here looks up the activation if its node is the local one.
func (f remoteRef) here() (r Ref, here bool) {
	s := f.m.sys
	if f.m.id != s.o.Member {
		return Ref{}, false
	}
	return s.holder(f.id), true
}

// letter encodes a remote message for the activation.
func (f remoteRef) letter(l *letterv1.Letter, m any) (b []byte, bulk bool, err error) {
	l.Actor = f.id.String()
	if b, bulk, err = f.m.sys.codecs.Load().encode(l, m); err != nil {
		return nil, false, fault.New(fault.InvalidRequest, "tell %s: %w", f, err)
	}
	return b, bulk, nil
}

// tell drops and counts a message that cannot be sent.
func (f remoteRef) tell(m any) {
	s := f.m.sys
	if r, here := f.here(); here {
		if r.IsZero() {
			s.o.Observer.dropped(f.id.Kind, DropAbsent, 1)
		}
		r.Tell(m)
		return
	}
	b, bulk, err := f.letter(&letterv1.Letter{Kind: letterv1.Letter_KIND_TELL}, m)
	if err != nil {
		s.o.Logger.Error("message not sent", "kind", f.id.Kind, "identity", f.id.Name, "peer", f.m.id, "err", err)
	}
	if err != nil || f.m.post(b, bulk) != nil {
		s.o.Observer.dropped(f.id.Kind, DropAbsent, 1)
	}
}

// distant is a pending request whose response comes from another node.
type distant struct {
	remoteRef
	n uint64 // the correlation id
}

// ask sends a request and registers a wait for its response with the remote node.
func (f remoteRef) ask(deadline time.Time, m any, reply func(any, error)) {
	s := f.m.sys
	if r, here := f.here(); here {
		r.Ask(deadline, m, reply)
		return
	}
	at := deadline.Sub(s.base)
	left := at - s.elapsed()
	if left <= 0 {
		s.o.Observer.timedOut(f.id.Kind)
		s.answer(reply, nil, timedOut(f.String()))
		return
	}
	w, err := f.m.await(f, at, reply)
	if err != nil {
		s.answer(reply, nil, unapplied.Mark(err))
		return
	}
	n := w.msg.(*distant).n
	b, bulk, err := f.letter(&letterv1.Letter{Kind: letterv1.Letter_KIND_ASK, Id: n, LeftUs: uint64(left.Microseconds())}, m)
	if err == nil {
		err = f.m.post(b, bulk)
	}
	if err != nil && f.m.settle(n) != nil && w.life.shard.take(w) {
		s.answer(reply, nil, unapplied.Mark(err))
	}
}

// watch asks the remote node to report when the activation ends.
func (f remoteRef) watch(ended func(error)) (stop func()) {
	if r, here := f.here(); here {
		return r.Watch(ended)
	}
	n, err := f.m.watch(ended)
	if err == nil {
		err = f.m.send(&letterv1.Letter{Kind: letterv1.Letter_KIND_WATCH, Id: n, Actor: f.id.String()}, false)
	}
	if err != nil {
		f.m.ended(n, err)
		return func() {}
	}
	return func() {
		if f.m.unwatch(n) != nil {
			// If this message is lost, the node has disconnected, which also ends the watch.
			_ = f.m.send(&letterv1.Letter{Kind: letterv1.Letter_KIND_UNWATCH, Id: n}, true)
		}
	}
}
