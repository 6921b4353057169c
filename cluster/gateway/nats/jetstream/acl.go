package jetstream

import (
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// maxCachedDecisions is how many ACL decisions a connection or a pump caches.
const maxCachedDecisions = 1024

func topicResource(name string) access.Resource {
	return access.Resource{Kind: access.Topic, Name: name}
}
func groupResource(name string) access.Resource {
	return access.Resource{Kind: access.Group, Name: name}
}

// may checks the ACLs without an entry in the audit log.
func (s *Service) may(who caller.Who, op access.Operation, r access.Resource) bool {
	return !s.guarded || s.port.Operations(who, r).Has(op)
}

// authorize returns an error if the caller may not perform op on the named stream. It runs before the lookup in the catalog, which
// knows all streams, and gives the same error for a stream that the caller may not describe as for one that does not exist.
func (s *Service) authorize(who caller.Who, op access.Operation, name string) error {
	if !s.guarded {
		return nil
	}
	name, _, _ = strings.Cut(name, partitionMark)
	if st := s.current().byName[name]; st != nil && s.may(who, access.Describe, topicResource(st.topic.Name)) {
		return s.port.Authorize(who, op, topicResource(st.topic.Name))
	}
	for _, op := range [...]access.Operation{op, access.Describe} {
		if err := s.port.Authorize(who, op, topicResource(name)); err != nil {
			return err
		}
	}
	return errStreamNotFound
}

// visible returns the stream of a whole topic, if it exists and the caller may describe it.
func (s *Service) visible(who caller.Who, name string) *streamView {
	if st := s.current().byName[name]; st != nil && s.may(who, access.Describe, topicResource(st.topic.Name)) {
		return st
	}
	return nil
}

// authorizeDelivery returns an error if the client may not make a consumer deliver to a subject. Otherwise it returns the user whose
// connections alone may receive there: ownership of an inbox cannot be proved, so a user must not be able to put messages into
// the inboxes of others. old is nil for a new consumer.
func (cs *consumers) authorizeDelivery(r *request, subject string, old *consumer) (inboxOf string, err error) {
	switch {
	case old != nil && old.DeliverSubject == subject:
		return old.InboxOf, nil
	case !cs.s.guarded || subject == "" || r.who.Principal.Super:
		return "", nil
	case router.IsInbox([]byte(subject)):
		return r.who.Principal.Name, nil
	}
	return "", cs.s.port.Authorize(r.who, access.Write, access.Resource{Kind: access.Subject, Name: subject})
}

// statusOf converts an error of authorize for a client that expects a message or a status.
func statusOf(err error) pullStatus {
	if e := errorOf(err, errGeneral); e.Code == errDenied.Code {
		return pullStatus{code: e.Code, text: e.Description}
	}
	return statusNoResponders
}

// writes caches the ACL decisions for one connection's publishes, at one version of the metadata.
type writes struct {
	version uint64
	known   map[record.TopicID]writePermission
}

// writePermission has a nil error if the user may write a topic. Otherwise it also says whether the user may know that the topic
// exists.
type writePermission struct {
	denied  *apiError
	visible bool
}

// permissionFor returns whether the connection may write a stream. version is that of the catalog in which it was found.
func (p *publisher) permissionFor(st *streamView, version uint64) writePermission {
	w := &p.writes
	if w.known == nil || w.version != version || len(w.known) >= maxCachedDecisions {
		w.version, w.known = version, map[record.TopicID]writePermission{}
	}
	right, known := w.known[st.topic.ID]
	if !known {
		who, topic := p.client.Who(), topicResource(st.topic.Name)
		if err := p.s.port.Authorize(who, access.Write, topic); err != nil {
			right = writePermission{errorOf(err, errDenied), p.s.may(who, access.Describe, topic)}
		}
		w.known[st.topic.ID] = right
	}
	return right
}
