package actors

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors/identity"
	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// maxRemoteTimeout caps the timeout of a request from another node.
const maxRemoteTimeout = time.Hour

// Letter handles a remote message. The transport calls it in the order of sending, and it never blocks. An error means that the
// message cannot be decoded. A message of an unknown type is rejected, or dropped if no response is expected: the sender may be a
// newer build.
func (s *System) Letter(from record.MemberID, letter []byte) error {
	l, err := readEnvelope(letter)
	if err != nil {
		return fmt.Errorf("read a message of node %d: %w", from, err)
	}
	m := s.member(from)
	switch l.Kind {
	case letterv1.Letter_KIND_TELL:
		err = m.told(l)
	case letterv1.Letter_KIND_ASK:
		err = m.asked(l)
	case letterv1.Letter_KIND_ANSWER, letterv1.Letter_KIND_REFUSE:
		err = m.handleResponse(l)
	case letterv1.Letter_KIND_WATCH:
		err = m.watchedBy(l)
	case letterv1.Letter_KIND_UNWATCH:
		m.unwatchedBy(l.Id)
	case letterv1.Letter_KIND_ENDED:
		m.ended(l.Id, nil)
	default:
		err = fmt.Errorf("kind %d is not known", l.Kind)
	}
	if err != nil {
		return fmt.Errorf("read a message of node %d: %w", from, err)
	}
	return nil
}

// find returns the target of a remote message, or the zero Ref if it is not active on this node.
func (m *member) find(actor string) (Ref, Identity, error) {
	id, err := identity.Parse(actor)
	if err != nil {
		return Ref{}, id, err
	}
	return m.sys.holder(id), id, nil
}

// holder returns the activation with that name and epoch, or the zero Ref.
func (s *System) holder(id Identity) Ref {
	r, found := s.Lookup(id.Kind, id.Name)
	if !found || id.Epoch != AnyEpoch && r.Identity().Epoch != id.Epoch {
		return Ref{}
	}
	return r
}

func (m *member) told(l *letterv1.Letter) error {
	r, id, err := m.find(l.Actor)
	if err != nil {
		return err
	}
	msg, known, err := m.sys.codecs.Load().decode(l.Type, l.Body)
	switch {
	case err != nil:
		return err
	case !known, r.IsZero():
		m.sys.o.Observer.dropped(id.Kind, DropAbsent, 1)
	default:
		r.Tell(msg)
	}
	return nil
}

func (m *member) asked(l *letterv1.Letter) error {
	r, id, err := m.find(l.Actor)
	if err != nil {
		return err
	}
	n := l.Id
	msg, known, err := m.sys.codecs.Load().decode(l.Type, l.Body)
	switch {
	case err != nil:
		return err
	case !known:
		m.refuse(n, fault.New(fault.UnsupportedVersion, "ask %s: messages of type %d are not known here", id, l.Type).
			WithHint("retry when all nodes run the same build"))
	default:
		left := maxRemoteTimeout
		if l.LeftUs < uint64(maxRemoteTimeout.Microseconds()) {
			left = time.Duration(l.LeftUs) * time.Microsecond
		}
		r.Ask(m.sys.o.Now().Add(left), msg, func(answer any, err error) { m.reply(n, answer, err) })
	}
	return nil
}

// reply sends a response. If the response cannot be sent, an error is sent instead.
func (m *member) reply(n uint64, answer any, err error) {
	if err == nil {
		var b []byte
		var bulk bool
		b, bulk, err = m.sys.codecs.Load().encode(&letterv1.Letter{Kind: letterv1.Letter_KIND_ANSWER, Id: n}, answer)
		if err == nil {
			err = m.postResponse(b, bulk)
		}
	}
	if err != nil {
		m.refuse(n, err)
	}
}

// refuse sends an error response. If that is lost, the node has disconnected and fails the request itself.
func (m *member) refuse(n uint64, why error) {
	_ = m.send(&letterv1.Letter{Kind: letterv1.Letter_KIND_REFUSE, Id: n, Error: refusalOf(why)}, true)
}

// handleResponse handles the response to a request from this node.
func (m *member) handleResponse(l *letterv1.Letter) error {
	w := m.settle(l.Id)
	if w == nil {
		m.sys.o.Observer.dropped("member", DropLate, 1)
		return nil
	}
	f := w.msg.(*distant).remoteRef
	answer, known, bad := m.sys.codecs.Load().decode(l.Type, l.Body)
	err := errorOf(l.Error)
	switch {
	case l.Kind == letterv1.Letter_KIND_REFUSE && err == nil:
		err = fault.New(fault.Unknown, "ask %s: rejected without a reason", f)
	case bad != nil:
		answer, err = nil, fault.New(fault.Unknown, "ask %s: its response cannot be read: %w", f, bad)
	case !known:
		err = fault.New(fault.UnsupportedVersion, "ask %s: its response has type %d, which is not known here", f, l.Type)
	}
	if w.life.shard.take(w) {
		m.sys.answer(w.reply, answer, err)
	}
	return bad
}

// watchedBy registers the remote node's watch on a local activation.
func (m *member) watchedBy(l *letterv1.Letter) error {
	r, _, err := m.find(l.Actor)
	if err != nil {
		return err
	}
	n := l.Id
	m.mu.Lock()
	full := len(m.watched) >= maxOpen
	if !full {
		m.watched[n] = func() {} // registered first, because the activation may end at once
	}
	m.mu.Unlock()
	if full {
		m.sendEnded(n)
		return nil
	}
	stop := r.Watch(func(error) {
		m.unwatchedBy(n)
		m.sendEnded(n)
	})
	m.mu.Lock()
	_, still := m.watched[n]
	if still {
		m.watched[n] = stop
	}
	m.mu.Unlock()
	if !still {
		stop()
	}
	return nil
}

func (m *member) sendEnded(n uint64) {
	_ = m.send(&letterv1.Letter{Kind: letterv1.Letter_KIND_ENDED, Id: n}, true)
}

func (m *member) unwatchedBy(n uint64) {
	m.mu.Lock()
	stop := m.watched[n]
	delete(m.watched, n)
	m.mu.Unlock()
	if stop != nil {
		stop()
	}
}
