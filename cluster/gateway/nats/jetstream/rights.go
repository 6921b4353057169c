package jetstream

import (
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// mostKnown is how many answers of the rules a connection or a pump remembers.
const mostKnown = 1024

func topicResource(name string) access.Resource {
	return access.Resource{Kind: access.Topic, Name: name}
}
func groupResource(name string) access.Resource {
	return access.Resource{Kind: access.Group, Name: name}
}

// may asks the rules, and leaves no trace in the audit.
func (s *Service) may(who caller.Who, op access.Operation, r access.Resource) bool {
	return !s.guarded || s.port.Operations(who, r).Has(op)
}

// permit says why who may not do op to the stream of a name. It comes before the catalog is asked, which knows all streams, and
// is the same for a stream that who may not know of as for one that is not there.
func (s *Service) permit(who caller.Who, op access.Operation, name string) error {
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

// visible returns the stream of a whole topic, if it is there and who may know of it.
func (s *Service) visible(who caller.Who, name string) *streamView {
	if st := s.current().byName[name]; st != nil && s.may(who, access.Describe, topicResource(st.topic.Name)) {
		return st
	}
	return nil
}

// permitDelivery says why the client may not have a consumer deliver to a subject, and else whose connections alone get it there:
// nobody can prove that an inbox is theirs, so one must not have messages put into those of others. old is nil for a new consumer.
func (cs *consumers) permitDelivery(r *request, subject string, old *consumer) (inboxOf string, err error) {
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

// statusOf is an error of permit for those who expect a message or a status.
func statusOf(err error) pullStatus {
	if e := errorOf(err, errGeneral); e.Code == errDenied.Code {
		return pullStatus{code: e.Code, text: e.Description}
	}
	return nobodyThere
}

// writes is what the rules have said about the publishes of one connection, at one version of the metadata.
type writes struct {
	version uint64
	known   map[record.TopicID]writeRight
}

// writeRight is nil where the user may write a topic, and else whether they may know that it is there.
type writeRight struct {
	denied  *apiError
	visible bool
}

// rightTo says whether the connection may write a stream. version is that of the catalog in which it was found.
func (p *publisher) rightTo(st *streamView, version uint64) writeRight {
	w := &p.writes
	if w.known == nil || w.version != version || len(w.known) >= mostKnown {
		w.version, w.known = version, map[record.TopicID]writeRight{}
	}
	right, known := w.known[st.topic.ID]
	if !known {
		who, topic := p.client.Who(), topicResource(st.topic.Name)
		if err := p.s.port.Authorize(who, access.Write, topic); err != nil {
			right = writeRight{errorOf(err, errDenied), p.s.may(who, access.Describe, topic)}
		}
		w.known[st.topic.ID] = right
	}
	return right
}
