package jetstream

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

// A pump takes records for several users at once, so it calls the broker without the authorizer, and delivers records only to
// clients that have the permission themselves at that moment. So a push consumer has no permissions of its own: it does not
// matter who created it, or whether that user still exists.

// readers caches the ACL decisions for a pump's waiting clients, at one version of the metadata.
type readers struct {
	version uint64
	topic   string
	known   map[*caller.Principal]readPermission
	pushTo  *router.Scope // the subscribers that get what is pushed; nil without authentication
}

// readPermission says whether a principal has Read on the topic, and on the group.
type readPermission struct{ topic, group bool }

// review ends the pulls that the ACLs no longer allow. It runs before each round and each delivery.
func (p *pump) review() {
	s, r := p.cs.s, &p.readers
	if version := s.port.MetadataVersion(); r.known == nil || r.version != version {
		r.version, r.topic, r.known = version, "", map[*caller.Principal]readPermission{}
		if st, err := s.lookup(p.key.stream); err == nil {
			r.topic = st.topic.Name
		}
		for _, w := range p.pulls {
			p.rejectUnauthorized(w)
		}
		p.sweep()
	}
}

// mayRead reports whether the caller may receive the consumer's records. While the consumer is unknown, Read on the topic is
// enough, because nothing is taken then. Nothing is taken while the stream is unknown either.
func (p *pump) mayRead(who *caller.Who) bool {
	s, r := p.cs.s, &p.readers
	if r.topic == "" {
		return p.consumer == nil
	}
	right, known := r.known[who.Principal]
	if !known {
		if len(r.known) >= maxCachedDecisions {
			clear(r.known)
		}
		right = readPermission{s.may(*who, access.Read, topicResource(r.topic)), s.may(*who, access.Read, groupResource(p.key.name))}
		r.known[who.Principal] = right
	}
	c := p.consumer
	if c == nil {
		return right.topic
	}
	// As in the authorizer, a transient queue needs no ACL on its name, unless taking a record removes it for everyone else.
	return right.topic && c.st.topic.Name == r.topic && (right.group || c.queue.Transient && c.st.config.Retention != config.RetainWork)
}

// mayBePushed is mayRead for a subscriber of the deliver subject.
func (p *pump) mayBePushed(who *caller.Who) bool {
	c := p.consumer
	return who.Principal != nil && p.mayRead(who) && (c == nil || c.InboxOf == "" || c.InboxOf == who.Principal.Name)
}

// rejectUnauthorized ends a pull whose client may not read, and reports whether it did.
func (p *pump) rejectUnauthorized(w *pull) bool {
	if !p.cs.s.guarded || w.session == nil || p.mayRead(&w.session.who) {
		return false
	}
	s, who := p.cs.s, w.session.who
	if p.readers.topic == "" {
		p.end(w, consumerDeleted) // together with its stream
	} else if err := s.authorize(who, access.Read, p.key.stream); err != nil {
		p.end(w, statusOf(err))
	} else if err := s.port.Authorize(who, access.Read, groupResource(p.key.name)); err != nil {
		p.end(w, statusOf(err))
	} else {
		p.end(w, consumerDeleted) // the name now belongs to another stream
	}
	return true
}

// subscriber finds a client of this node that subscribes to the consumer's deliver subject, and may receive its messages.
func (p *pump) subscriber() (who caller.Who, found bool) {
	if p.pushed == nil {
		return caller.Who{}, false
	}
	among := p.readers.pushTo
	if among == nil {
		among = &router.Scope{Named: true}
	}
	return p.cs.s.sender.Listener(p.pushed.subject, p.pushed.group, among)
}
