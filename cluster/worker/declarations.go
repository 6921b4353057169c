package worker

import (
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// readsDeclarations reports whether a sink reads all its topics with the types that SQL has for them.
func (s *setup) readsDeclarations() bool {
	return s.plugin.Name == iceberg.SinkName && strings.EqualFold(strings.TrimSpace(s.config["schema"]), "sql")
}

// readsOwnTopics reports whether a sink does so also for the topics that SQL's tables and streams have made. Other sinks have been
// released without that.
func (s *setup) readsOwnTopics() bool {
	return s.plugin.Name == iceberg.SinkName && !strings.EqualFold(strings.TrimSpace(s.config["schema"]), "infer")
}

// typingRegistry asks the converters of package schemaconvert to pass on the types of a recursive schema.
type typingRegistry struct{ registered.Registry }

func (typingRegistry) CutRecursion() {}

// registryFor changes only what iceberg-sink reads, whose columns need types. Other sinks have been released without that.
func registryFor(plugin string, r registered.Registry) registered.Registry {
	if plugin == iceberg.SinkName {
		return typingRegistry{r}
	}
	return r
}

// ownTopic fails between a DROP and the next CREATE, since plain JSON would give the same records other keys and columns.
func (w *Worker) ownTopic(topic string) (*statements.Output, error) {
	if w.ports.SQL == nil || w.ports.SQL() == nil {
		return w.result(topic), nil
	}
	r := statements.OwnTopicOf(w.ports.SQL(), topic)
	if r != nil && r.Vacated {
		return nil, undeclaredError{fmt.Errorf("topic %s has no types any more, because SQL has dropped what described it: create that "+
			"again with a list of columns, as a user who may write the topic; or take the topic out of this sink, and give it one with "+
			"schema=infer and a new table", topic)}
	}
	return r, nil
}

// undeclaredError is no fault of a record: the attempt ends, and is retried.
type undeclaredError struct{ error }

func (undeclaredError) Is(target error) bool { return target == serde.ErrUnavailable }

// declaration describes a topic by the query that writes it, or else by a declaration that the sink's owner relies on.
func (w *Worker) declaration(owner definition.Owner, topic string) (*statements.Output, error) {
	if r := w.result(topic); r != nil {
		return r, nil
	}
	var r *statements.Output
	err := errors.New("this node has no SQL")
	if w.ports.SQL != nil && w.ports.SQL() != nil {
		r, err = statements.DeclarationOf(w.ports.SQL(), owner, topic)
	}
	if err != nil {
		return nil, undeclaredError{fmt.Errorf("topic %s cannot be read with schema=sql, which applies to every topic of the sink: %w",
			topic, err)}
	}
	return r, nil
}
