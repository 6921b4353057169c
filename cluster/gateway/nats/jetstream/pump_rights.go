package jetstream

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

// A pump takes for several users at once, so it asks the port without the guard, and gives records only to those who have the
// right themselves at that moment. It follows that a push consumer has no right of its own: it does not matter who has made it, or
// whether they are still there.

// readers is what the rules have said about those who wait at a pump, at one version of the metadata.
type readers struct {
	version uint64
	topic   string
	known   map[*caller.Principal]readRight
	pushTo  *router.Circle // the subscribers that get what is pushed; nil without logins
}

// readRight says whether somebody has Read on the topic, and on the group.
type readRight struct{ topic, group bool }

// review ends the pulls that have lost their right. It comes before each round and each delivery.
func (p *pump) review() {
	s, r := p.cs.s, &p.readers
	if version := s.port.MetadataVersion(); r.known == nil || r.version != version {
		r.version, r.topic, r.known = version, "", map[*caller.Principal]readRight{}
		if st, err := s.lookup(p.key.stream); err == nil {
			r.topic = st.topic.Name
		}
		for _, w := range p.pulls {
			p.turnDown(w)
		}
		p.sweep()
	}
}

// mayRead reports whether who may get the consumer's records. While the consumer is not known, Read on the topic is enough: nothing
// is taken then. Nor is anything while the stream is not known.
func (p *pump) mayRead(who *caller.Who) bool {
	s, r := p.cs.s, &p.readers
	if r.topic == "" {
		return p.consumer == nil
	}
	right, known := r.known[who.Principal]
	if !known {
		if len(r.known) >= mostKnown {
			clear(r.known)
		}
		right = readRight{s.may(*who, access.Read, topicResource(r.topic)), s.may(*who, access.Read, groupResource(p.key.name))}
		r.known[who.Principal] = right
	}
	c := p.consumer
	if c == nil {
		return right.topic
	}
	// As at the guard, a transient queue needs no rule for its name, unless what it takes is gone for everybody else.
	return right.topic && c.st.topic.Name == r.topic && (right.group || c.queue.Transient && c.st.config.Retention != config.RetainWork)
}

// mayBePushed is mayRead for a subscriber of the deliver subject.
func (p *pump) mayBePushed(who *caller.Who) bool {
	c := p.consumer
	return who.Principal != nil && p.mayRead(who) && (c == nil || c.InboxOf == "" || c.InboxOf == who.Principal.Name)
}

// turnDown ends a pull whose client may not read, and reports whether it did.
func (p *pump) turnDown(w *pull) bool {
	if !p.cs.s.guarded || w.session == nil || p.mayRead(&w.session.who) {
		return false
	}
	s, who := p.cs.s, w.session.who
	if p.readers.topic == "" {
		p.end(w, consumerDeleted) // with its stream
	} else if err := s.permit(who, access.Read, p.key.stream); err != nil {
		p.end(w, statusOf(err))
	} else if err := s.port.Authorize(who, access.Read, groupResource(p.key.name)); err != nil {
		p.end(w, statusOf(err))
	} else {
		p.end(w, consumerDeleted) // the name is that of another stream now
	}
	return true
}

// subscriber finds a client of this member that waits for what the consumer pushes, and may have it.
func (p *pump) subscriber() (who caller.Who, found bool) {
	if p.pushed == nil {
		return caller.Who{}, false
	}
	among := p.readers.pushTo
	if among == nil {
		among = &router.Circle{Named: true}
	}
	return p.cs.s.sender.Listener(p.pushed.subject, p.pushed.group, among)
}
