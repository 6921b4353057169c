package transient

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// watchInterval is how often a session checks that it may continue. It polls because credentials expire by time, without a
// signal.
const watchInterval = 200 * time.Millisecond

// watch checks that a session may continue: its principal is still authenticated and may read its topics, and those are
// unchanged.
type watch struct {
	port    broker.Port
	who     broker.Who
	allowed func() (<-chan struct{}, error)

	changed <-chan struct{}
	topics  map[string]broker.Topic
	push    bool
	due     time.Time
}

// checkCredentials returns an error if the principal's credentials are no longer valid.
func (w *watch) checkCredentials() (err error) {
	if w.allowed != nil {
		w.changed, err = w.allowed()
	}
	return err
}

// begin looks up the topics. It checks the ACLs first, so that an unauthorized principal cannot learn whether they exist.
func (w *watch) begin(names []string, push bool) (err error) {
	w.topics, w.push, w.due = map[string]broker.Topic{}, push, time.Now().Add(watchInterval)
	for _, name := range names {
		if err := w.mayRead(name); err != nil {
			return err
		}
		if w.topics[name], err = w.port.Topic(w.who, broker.TopicRef{Name: name}); err != nil {
			return err
		}
	}
	return nil
}

func (w *watch) mayRead(topic string) error {
	return w.port.Authorize(w.who, access.Read, access.Resource{Kind: access.Topic, Name: topic})
}

// look returns why the session must end, or nil. It is cheap.
func (w *watch) look(now time.Time) error {
	select {
	case <-w.changed:
	default:
		if now.Before(w.due) {
			return nil
		}
	}
	w.due = now.Add(watchInterval)
	if err := w.checkCredentials(); err != nil {
		return err
	}
	for name, was := range w.topics {
		if err := w.mayRead(name); err != nil {
			return err
		}
		is, err := w.port.Topic(w.who, broker.TopicRef{Name: name})
		switch {
		case err != nil && fault.CodeOf(err) != fault.UnknownTopicOrPartition:
			return err
		case err != nil || is.ID != was.ID:
			return fault.New(fault.UnknownTopicOrPartition, "topic %q was deleted while the query read it", name)
		case w.push && len(is.Partitions) != len(was.Partitions):
			return fault.New(fault.RebalanceInProgress, "topic %q has got more partitions, whose records the query would miss", name).
				WithHint("ask again")
		}
	}
	return nil
}
