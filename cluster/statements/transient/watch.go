package transient

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// watchInterval is how often a session asks whether it may go on. A login ends with the clock, so no signal would do.
const watchInterval = 200 * time.Millisecond

// watch knows whether a session may go on: who asks is let in and may read its topics, and these are what they were.
type watch struct {
	port    broker.Port
	who     broker.Who
	allowed func() (<-chan struct{}, error)

	changed <-chan struct{}
	topics  map[string]broker.Topic
	push    bool
	due     time.Time
}

// login says why who is not let in.
func (w *watch) login() (err error) {
	if w.allowed != nil {
		w.changed, err = w.allowed()
	}
	return err
}

// begin finds the topics. The right comes first: who has none must not learn whether they exist.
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

// look says why the session cannot go on. It is cheap.
func (w *watch) look(now time.Time) error {
	select {
	case <-w.changed:
	default:
		if now.Before(w.due) {
			return nil
		}
	}
	w.due = now.Add(watchInterval)
	if err := w.login(); err != nil {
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
