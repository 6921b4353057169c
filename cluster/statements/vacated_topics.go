package statements

// The DROP of the dialect ksql leaves a topic behind, and a CREATE over it is the usual way to change columns. Such a topic looks like one
// of another producer, whose declaration gives a sink no types. So the catalog's head lists the topics that SQL has written and no longer
// describes, until they are declared again or deleted.

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	maxVacated      = 400
	maxVacatedBytes = maxVacated * (2*len(record.TopicID{}) + len(`"",`))
)

// isResult reports whether a query has written the topic of a source. It may have been terminated.
func (s *source) isResult() bool { return s.Derived && !s.plainView() }

func (s *source) describesTopic() bool { return s.isResult() || s.hasOwnTopic() }

// hasTypedRecords reports whether a sink finds the types of a source's records without SQL: in the registry, or in change events.
func (s *source) hasTypedRecords() bool {
	return slices.Contains([]string{"AVRO", "PROTOBUF", "JSON_SR", sqlsource.DebeziumFormat}, s.ValueFormat)
}

// mayWrite reports whether the owner of a source may write its topic, and so change what the sinks of other users read.
func (e *Engine) mayWrite(s *source) bool {
	return requester{ports: &e.ports, owner: s.owner, absent: true}.may(access.Write, topicNamed(s.Topic))
}

// topicID returns "" for a missing topic.
func (e *Engine) topicID(name string) string {
	t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name})
	if err != nil {
		return ""
	}
	return t.ID.String()
}

func (c *catalog) describes(topic string) bool {
	for _, s := range c.sources {
		if s.Topic == topic && s.describesTopic() {
			return true
		}
	}
	return false
}

// noteVacated updates the list of a draft by its differences from the original catalog.
func (e *Engine) noteVacated(draft, from *catalog) {
	all := slices.Clone(draft.vacated)
	for _, key := range differing(from.sources, draft.sources) {
		for _, s := range []*source{from.sources[key], draft.sources[key]} {
			if s == nil || !s.describesTopic() {
				continue
			}
			id := e.topicID(s.Topic)
			if all = slices.DeleteFunc(all, func(other string) bool { return other == id }); id != "" && !draft.describes(s.Topic) {
				all = append(all, id)
			}
		}
	}
	if len(all) > len(draft.vacated) {
		exists := map[string]bool{}
		for _, t := range e.ports.Port.Topics(engineCaller) {
			exists[t.ID.String()] = true
		}
		all = slices.DeleteFunc(all, func(id string) bool { return !exists[id] })
	}
	if excess := len(all) - maxVacated; excess > 0 {
		e.ports.Logger.Warn("too many dropped tables and streams have left their topics behind; if the oldest are declared again, "+
			"an iceberg-sink needs schema=sql to get their types", "topic_ids", all[:excess])
		all = all[excess:]
	}
	draft.vacated = all
}

// takesVacatedTopic reports whether a declaration lists the columns of a topic that SQL has written, and that no other source describes.
// Only a principal who may write the topic can change what the sinks of other users read. old may be nil.
func (b *binder) takesVacatedTopic(c *syntax.Create, s sql.Source, old *source) bool {
	if len(c.Columns) == 0 || !b.may(access.Write, topicNamed(s.Topic)) {
		return false
	}
	if b.before != nil {
		old = b.before.sources[fold(s.Name)]
	}
	return old != nil && old.Topic == s.Topic && old.isResult() ||
		slices.Contains(b.draft.vacated, b.engine.topicID(s.Topic)) && !b.draft.describes(s.Topic)
}
