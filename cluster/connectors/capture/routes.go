package capture

// A truncation reaches only the topic that observer.predict names. Any other topic with rows of a table is beyond repair: one that
// earlier settings wrote, or one that transforms chose by a row's content before the connector started over. Such a former topic has a
// warning of its own, until it is deleted.

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// spread is a syncState.Omitted. Once dismissed, it does not return.
const spread = "transforms route its records to several topics, so an update, a delete or a truncation may have missed a row"

// staticTransform matches the types of transforms that give all records of a table the same topic.
var staticTransform = regexp.MustCompile(`(RegexRouter|Logical\w+Router|Unwrap|NewRecordState|Field|ValueToKey)(\$Key|\$Value)?$`)

func (s *Settings) mayRouteByContent() bool {
	return slices.ContainsFunc(s.List("transforms"), func(alias string) bool {
		c := s.Below("transforms." + alias + ".")
		return c["predicate"] != "" || !staticTransform.MatchString(strings.TrimSpace(c["type"]))
	})
}

// findRoutedTopics looks for earlier records where no offsets list their topics. The first table keeps the list.
func (s *source) findRoutedTopics(ctx context.Context, names []Name) (err error) {
	if s.reader == nil || len(names) == 0 || !s.settings.mayRouteByContent() {
		return nil
	}
	if s.observer.writers, err = s.reader.LastWriters(ctx); err != nil {
		return fmt.Errorf("find the topics with earlier records: %w", err)
	}
	for topic, writer := range s.observer.writers {
		if p := s.tables.of(names[0]); writer == s.task.Connector {
			if s.addFormer(p, topic); !p.covers() {
				s.beginHistory(p)
			}
			delete(s.observer.writers, topic)
		}
	}
	s.dropFormer(names)
	return nil
}

// topicID returns "" for a topic that does not exist.
func (s *source) topicID(topic string) string {
	if s.task.Topic == nil {
		return ""
	}
	t, _ := s.task.Topic(topic)
	return t.ID
}

func (s *source) addFormer(p *progress, topics ...string) {
	if p.unsaved = true; p.Former == nil {
		p.Former = map[string]string{}
	}
	for _, topic := range topics {
		if id := s.topicID(topic); id != "" {
			p.Former[topic] = id
		}
	}
}

// leaveTopics makes a table's topics former ones.
func (s *source) leaveTopics(p *progress) {
	if s.addFormer(p, p.Topics...); len(p.Topics) >= capturestate.MaxRoutes {
		s.observer.overflowed = p
	}
	p.Topics, p.TopicIDs = nil, nil
}

// findFurtherTopics completes leaveTopics with the topics that a table had no room for.
func (s *source) findFurtherTopics(ctx context.Context) error {
	if s.reader == nil || s.observer.overflowed == nil {
		return nil
	}
	writers, err := s.reader.LastWriters(ctx)
	if err != nil {
		return fmt.Errorf("find the topics of earlier settings: %w", err)
	}
	for topic, writer := range writers {
		if writer == s.task.Connector {
			s.addFormer(s.observer.overflowed, topic)
		}
	}
	s.dropFormer(Sorted(s.tables))
	return nil
}

// dismissedID precedes the ID of a former topic that a user has accepted.
const dismissedID = "dismissed "

func (p *progress) dismissFormer() {
	for topic, id := range p.Former {
		p.Former[topic] = dismissedID + strings.TrimPrefix(id, dismissedID)
	}
}

// findLeftTopics is findRoutedTopics for later attempts, whose records may be the first to reach a topic that another connector has left.
func (s *source) findLeftTopics() {
	if s.reader == nil || !s.settings.mayRouteByContent() {
		return
	}
	s.observer.writers = s.reader.LeftTopics()
	maps.DeleteFunc(s.observer.writers, func(_, writer string) bool { return writer == s.task.Connector })
	for _, p := range s.tables {
		for _, topic := range p.Topics {
			delete(s.observer.writers, topic)
		}
	}
}

// dropFormer leaves out the topics that a truncation of these tables reaches.
func (s *source) dropFormer(names []Name) {
	for _, p := range s.tables {
		for i := 0; len(p.Former) > 0 && i < len(names); i++ {
			delete(p.Former, s.observer.predict(names[i], s.settings.Topic(names[i])))
		}
	}
}

// formerStates returns entries without a table's name.
func (s *source) formerStates(n Name, p *progress) (all []capturestate.SourceTable) {
	for _, topic := range slices.Sorted(maps.Keys(p.Former)) {
		switch id := s.topicID(topic); p.Former[topic] {
		case dismissedID + id: // otherwise its readers would be told that it has lost its connector
			all = append(all, capturestate.SourceTable{Topics: []string{topic}})
		case id:
			all = append(all, capturestate.SourceTable{Topics: []string{topic}, Warnings: []string{fmt.Sprintf("topic %s may have outdated "+
				"rows from before the connector started over, was upgraded or got other settings: delete the topic, and take a snapshot of "+
				"the tables that still lead to it, or accept that with %s --dismiss", topic, s.command(n.String()))}})
		}
	}
	return all
}

// loadRoutes belongs to Open. It gives the observer what earlier attempts have seen.
func (s *source) loadRoutes() {
	for n, p := range s.tables {
		r := s.task.Snapshots[n.String()]
		if p.Spread = p.Spread || p.Omitted == spread && r.Dismiss && r.ID != p.Request; p.Routing == s.routing {
			s.observer.outcomes[s.settings.Topic(n)] = outcome{topics: p.Topics, spread: p.Spread}
		}
	}
}

// observeRoute is called for a record that the transforms have kept.
func (s *source) observeRoute(r *connect.Record, topic string) {
	if s.observer.writers[topic] != "" {
		s.noteDropped(r, startedOver)
	}
	if o := s.observer.outcomes[r.Topic]; len(o.topics) > 1 && !o.spread {
		if c, _ := change.Of(r.Value); c.Op != change.OpCreate && r.Position.Where == whereLog || c.Op == change.OpTruncate {
			s.noteDropped(r, spread)
		}
	}
}

// unwrapTransform matches the types of transforms that let no truncation pass.
var unwrapTransform = regexp.MustCompile(`Unwrap|NewRecordState|EventRouter`)

func (s *Settings) unwrapsByTransform() bool {
	return slices.ContainsFunc(s.List("transforms"), func(alias string) bool {
		return s.Config["transforms."+alias+".predicate"] == "" && unwrapTransform.MatchString(s.Config["transforms."+alias+".type"])
	})
}
