package statements

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// uncapturedKind is the kind of the definitions that list the topics of deleted connectors. Without them, such a topic would look like
// one that an external Debezium keeps current.
const uncapturedKind = "sql-uncaptured"

// topicsPerDefinition keeps a list within definition.MaxBytes.
const topicsPerDefinition = 100

// uncapturedTopic is a topic whose connector was deleted, or has started over. Its JSON is stored.
type uncapturedTopic struct {
	Topic     string         `json:"topic"`
	ID        record.TopicID `json:"id"`
	Connector string         `json:"connector"` // "": see accepted
}

// uncaptured is the definitions of uncapturedKind. It is immutable.
type uncaptured struct {
	stored  []definition.Definition
	byTopic map[string]uncapturedTopic
}

func (e *Engine) uncapturedTopics() *uncaptured {
	stored, _ := e.ports.Definitions(uncapturedKind)
	u := e.uncaptured.Load()
	if u != nil && slices.EqualFunc(u.stored, stored, func(a, b definition.Definition) bool { return a.Version == b.Version }) {
		return u
	}
	u = &uncaptured{stored, map[string]uncapturedTopic{}}
	for _, d := range stored {
		var topics []uncapturedTopic
		_ = json.Unmarshal(d.Body, &topics) // another form would get another kind
		for _, t := range topics {
			u.byTopic[t.Topic] = t
		}
	}
	e.uncaptured.Store(u)
	return u
}

// deletedConnector names the deleted connector that wrote a topic, or returns "".
func (e *Engine) deletedConnector(topic string) string {
	if t, ok := e.uncapturedTopics().byTopic[topic]; ok && e.stillExists(t) {
		return t.Connector
	}
	return ""
}

func (e *Engine) stillExists(t uncapturedTopic) bool {
	now, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: t.Topic})
	return err == nil && now.ID == t.ID
}

// accepted reports whether a user has accepted a topic that has lost its connector.
func (e *Engine) accepted(topic string) bool {
	t, ok := e.uncapturedTopics().byTopic[topic]
	return ok && t.Connector == "" && e.stillExists(t)
}

// RecordDeletion stores the topics that copy the tables of a deleted connector, so that their readers are warned. It needs no version
// gate, because earlier releases keep definitions of any kind.
//
// Unstable: it is for the Connect worker.
func RecordDeletion(ctx context.Context, e *Engine, connector string, topics []string) error {
	left := map[string]uncapturedTopic{}
	for _, name := range topics {
		if topic, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name}); err == nil {
			left[name] = uncapturedTopic{name, topic.ID, connector}
		}
	}
	if len(left) == 0 {
		return nil
	}
	return e.changeUncaptured(ctx, func(all map[string]uncapturedTopic) { maps.Copy(all, left) })
}

const acceptAdvice = "accept the topic as it is with CREATE OR REPLACE TABLE or STREAM"

// acceptUncaptured ends the warnings that a topic has lost its connector, when a principal who may write the topic declares it.
func (b *binder) acceptUncaptured(topic string) {
	if b.before != nil || !b.may(access.Write, topicNamed(topic)) {
		return
	}
	e, ctx := b.engine, b.sampler.ctx
	others, captured := e.otherStates(ctx, topic)[topic], e.captureStates(ctx, topic)[topic]
	dropped := slices.ContainsFunc(others, func(t capturestate.Table) bool { return t.Dropped }) ||
		len(others)+len(captured) == 0 && e.lastConnector(ctx, topic) != ""
	if len(captured) > 0 || e.deletedConnector(topic) == "" && !dropped {
		return
	}
	b.remark("readers of topic %s are no longer warned that it has lost its connector", topic)
	b.later(Done, func(ctx context.Context, _ *Result) error {
		if dropped || len(others) == 0 {
			return RecordDeletion(ctx, b.engine, "", []string{topic})
		}
		return b.engine.changeUncaptured(ctx, func(all map[string]uncapturedTopic) { delete(all, topic) })
	})
}

// expireAcceptances runs until Stop. It forgets that a topic was accepted once its table is read again, so that the next loss warns too.
// It waits for externalInterval, because this node's state of the connector may be older than the acceptance.
func (e *Engine) expireAcceptances() {
	var readSince map[string]time.Time
	isRead := func(t capturestate.Table) bool { return t.State == capturestate.Running && !t.Dropped && !t.Outdated }
	e.watch(func() (again bool, err error) {
		before := readSince
		readSince = map[string]time.Time{}
		for topic, t := range e.uncapturedTopics().byTopic {
			if !e.accepted(topic) {
				continue
			}
			if again = true; !slices.ContainsFunc(e.otherStates(e.ctx, topic)[topic], isRead) {
				continue
			}
			if readSince[topic] = cmp.Or(before[topic], time.Now()); time.Since(readSince[topic]) >= externalInterval {
				err = errors.Join(err, e.changeUncaptured(e.ctx, func(all map[string]uncapturedTopic) {
					if all[topic] == t {
						delete(all, topic)
					}
				}))
			}
		}
		return again, err
	})
}

// changeUncaptured also forgets deleted topics.
func (e *Engine) changeUncaptured(ctx context.Context, edit func(map[string]uncapturedTopic)) error {
	for {
		was := e.uncapturedTopics()
		all := maps.Clone(was.byTopic)
		edit(all)
		maps.DeleteFunc(all, func(_ string, t uncapturedTopic) bool { return !e.stillExists(t) })
		if err := e.ports.Define(ctx, was.changesTo(all)); !errors.Is(err, fault.ConditionFailed) || ctx.Err() != nil {
			return err
		}
	}
}

func (u *uncaptured) changesTo(all map[string]uncapturedTopic) (changes []definition.Change) {
	lists := slices.Collect(slices.Chunk(slices.Collect(maps.Values(all)), topicsPerDefinition))
	for i := range max(len(lists), len(u.stored)) {
		c := definition.Change{Definition: definition.Definition{Kind: uncapturedKind, Name: fmt.Sprint(i)}, Drop: i >= len(lists)}
		if at := slices.IndexFunc(u.stored, func(d definition.Definition) bool { return d.Name == c.Name }); at >= 0 {
			c.Expect = u.stored[at].Version
		}
		if !c.Drop {
			c.Body, _ = json.Marshal(lists[i]) // strings and ids
		}
		changes = append(changes, c)
	}
	return changes
}
