package statements

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// listingAge is how long the catalog may show a connector's tables without asking its database again.
const listingAge = 10 * time.Second

// undeclaredSources lists the captured tables, the actor types and the topics with a schema, as their first use would declare them.
// It leaves out those whose columns are unavailable, and fails only for lack of memory.
func (b *binder) undeclaredSources() (all []sql.Source, _ error) {
	tables, _ := b.capturedTables(listingAge)
	uses, listed := map[string]int{}, map[string]bool{}
	for _, t := range tables {
		uses[fold(t.Name)]++
		uses[fold(t.origin().String())]++
	}
	free := func(name, topic string) bool {
		return !listed[topic] && b.draft.sources[fold(name)] == nil && b.draft.holder(name) == nil && b.draft.over(topic) == nil &&
			b.may(access.Read, topicNamed(topic))
	}
	for _, t := range tables {
		s := capturedSource(t.Name, t.Topic)
		taken := b.draft.sources[fold(t.Name)] != nil || b.draft.holder(t.Name) != nil || t.Name != t.Topic && b.partitions(t.Name) > 0
		switch origin := t.origin(); {
		case uses[fold(origin.String())] > 1:
			s.Name = t.Topic
		case taken || uses[fold(t.Name)] > 1 && origin.Schema != publicSchema:
			s.Name = origin.String()
		}
		if s.Columns = t.Columns; t.Err == nil && free(s.Name, s.Topic) {
			all = append(all, s)
		}
		listed[t.Topic] = true
	}
	for _, t := range b.actorTypes() {
		s := actorSource(t.String(), statesTopic(t))
		if uses[fold(s.Name)] > 0 || b.draft.sources[fold(s.Name)] != nil {
			s.Name = s.Topic
		}
		declared := slices.ContainsFunc(b.draft.allSources(), func(d *source) bool { return d.Inferred && d.Topic == s.Topic })
		if !declared && b.draft.sources[fold(s.Name)] == nil && b.may(access.Read, topicNamed(s.Topic)) {
			all = append(all, s)
		}
		listed[s.Topic] = true
	}
	for _, topic := range b.topicsWithSchema() {
		if !free(topic, topic) {
			continue
		}
		if s, err := b.withSchema(topic); err == nil {
			all = append(all, s)
		} else if errors.Is(err, querymemory.ErrFull) {
			return nil, err
		}
		b.sampler.forget(topic)
	}
	return all, nil
}

func (b *binder) topicsWithSchema() (topics []string) {
	registry, ok := b.ports.Registry.(interface {
		Subjects(ctx context.Context, prefix string, w schema.Which) ([]string, error)
	})
	if !ok || b.config.Formats == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(b.sampler.ctx, fitTime)
	defer cancel()
	subjects, _ := registry.Subjects(ctx, "", schema.NotDeleted) // the node may have no registry
	for _, subject := range subjects {
		if topic, ok := strings.CutSuffix(subject, "-value"); ok && usable(topic) == nil && b.partitions(topic) > 0 {
			topics = append(topics, topic)
		}
	}
	return topics
}

// withSchema derives a stream from a topic's schema, or a table if that describes change events.
func (b *binder) withSchema(topic string) (sql.Source, error) {
	s, _, err := b.infer(syntax.Name{Text: topic, Quoted: true})
	if err != nil || !slices.Contains(s.ColumnNames(), "after") {
		return s, err
	}
	captured, err := b.hasChangeEvents(topic)
	if captured {
		s = capturedSource(topic, topic)
		s.Columns, err = b.inferCaptured(topic, false)
	}
	return s, err
}
