package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// addKey turns an empty stream of CREATE TABLE into a table, because pg_dump declares keys last. Its views are then outdated, and are
// built again (rebuild.go).
func (b *binder) addKey(old *source, key string) error {
	c, err := withKey(old, key)
	if err != nil {
		return err
	}
	if err := b.mayAddKey(old); err != nil {
		return err
	}
	b.step.edited = true
	c, s, err := b.keepingTimes(c, old)
	if err == nil {
		err = b.gateWrittenTypes(&s)
	}
	if err != nil {
		return err
	}
	s.Partitions = old.Partitions
	b.declareTimes(&s)
	if err := cmp.Or(s.Check(b.formats), b.viewsFollow(&source{Source: s, Label: old.Label})); err != nil {
		return err
	}
	if err := b.enterDeclared(c, s, old, true, false); err != nil {
		return err
	}
	next := b.draft.sources[fold(s.Name)]
	if next.owner = old.owner; old.Constraints.Restricts() { // its times were read in the zone of CREATE
		next.Constraints.Defaults, next.Constraints.Checks = old.Constraints.Defaults, old.Constraints.Checks
	}
	b.step.ready = func(ctx context.Context) error { return b.requireKeys(ctx, old) }
	return b.readersFollow(next)
}

// withKey returns the declaration of a stream with a primary key, and with its key in the catalog as the name.
func withKey(s *source, key string) (*syntax.Create, error) {
	parse := func(text string) (*syntax.Create, error) {
		all, err := syntax.ParseDialect(text, syntax.Postgres)
		if err != nil {
			return nil, withState(undefinedColumn, errors.New(syntax.Errors(err)[0].Message))
		}
		c, _ := all[0].(*syntax.Create)
		return c, nil
	}
	if s.Table && !s.Derived {
		return nil, withState(invalidDefinition, fmt.Errorf("%s has a primary key already; for another one, %s", s.called(), newKeyAdvice))
	}
	c, _ := parse(s.Statement)
	if c == nil || !c.Table || !s.OwnsTopic {
		return nil, withState(notSupported, fault.New(fault.InvalidRequest, "only a table whose CREATE TABLE has created its topic can get a "+
			"primary key, and %s is none", s.called()).WithHint("DROP it, and declare it with its key"))
	}
	first := c.Columns[0].Name.Pos.Offset
	c, err := parse(s.Statement[:first] + key + ", " + s.Statement[first:])
	if err != nil {
		return nil, err
	}
	if why := repeatedKey(c); why != "" {
		return nil, withState(duplicateColumn, errors.New(why))
	}
	c.Name = exactName(s.Name, c.Name.Pos)
	return c, nil
}

// repeatedKey describes a column that PRIMARY KEY (…) has twice, or returns "".
func repeatedKey(c *syntax.Create) string {
	for _, d := range c.Columns {
		isIt := func(n syntax.Name) bool { return n.Matches(d.Name.Text) }
		if first := slices.IndexFunc(c.KeyOrder, isIt); first >= 0 && slices.ContainsFunc(c.KeyOrder[first+1:], isIt) {
			return "the primary key has the column " + syntax.QuoteName(d.Name.Text) + " twice; write it once, or name the column that is meant"
		}
	}
	return ""
}

func (b *binder) mayAddKey(s *source) error {
	if err := cmp.Or(b.need(access.AlterConfigs, topicNamed(s.Topic)), b.need(access.Write, topicNamed(s.Topic))); err != nil {
		return err
	}
	others := b.draft.live(func(q *query) bool {
		isItsView := q.Materialized && q.reads(s.Name)
		return q.Sink.Topic == s.Topic || slices.Contains(q.topics(), s.Topic) && !isItsView
	})
	if len(others) > 0 {
		return withState(hasDependents, fault.New(fault.PolicyViolation, "queries use %s as a stream (%s)", s.called(), b.naming(others)).
			WithHint("TERMINATE them first"))
	}
	return b.neverWritten(s)
}

func (b *binder) neverWritten(s *source) error {
	_, ends, err := b.offsets(s.Topic, client.TimestampLatest)
	if err == nil && slices.ContainsFunc(ends, func(end record.Offset) bool { return end > 0 }) {
		return withState(notSupported, fault.New(fault.InvalidRequest, "%s has had rows, whose records have no key", s.called()).
			WithHint("%s; or restore a dump with --schema-only first, and then one with --data-only", newKeyAdvice))
	}
	return err
}

// requireKeys gives a stream's topic the configuration of a table, with which the broker rejects records without a key. Then it checks
// that the topic has none. If a writer was faster, or the statement fails, that is undone. For a slower writer, see warnOfAddedKey.
func (b *binder) requireKeys(ctx context.Context, s *source) error {
	t, err := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	if err != nil {
		return err
	}
	ops := []config.Op{{Key: "cleanup.policy", Verb: config.Set, Value: new("compact")}, {Key: config.KeyRetentionMs, Verb: config.Delete}}
	b.step.undo = func(ctx context.Context) error { return b.allowKeyless(ctx, s, ops, t.Config.Overrides) }
	if err := b.configure(ctx, s.Topic, ops); err != nil {
		return err
	}
	return b.neverWritten(s)
}

// allowKeyless puts back the settings that requireKeys has changed, unless the stream has become a table after all.
func (b *binder) allowKeyless(ctx context.Context, s *source, changed []config.Op, former map[string]string) error {
	b.engine.tryCatchUp(ctx)
	if c, _ := b.engine.catalog(); c != nil && c.sources[fold(s.Name)] != nil && c.sources[fold(s.Name)].Table {
		return nil
	}
	var ops []config.Op
	for _, op := range changed {
		if was, set := former[op.Key]; set {
			ops = append(ops, config.Op{Key: op.Key, Verb: config.Set, Value: &was})
		} else {
			ops = append(ops, config.Op{Key: op.Key, Verb: config.Delete})
		}
	}
	if err := b.configure(ctx, s.Topic, ops); err != nil {
		return fmt.Errorf("no key is added, but the topic is compacted; set its cleanup.policy to delete, and retention.ms to -1: %w", err)
	}
	return nil
}

// warnOfAddedKey follows a write. A leader that learns late of the configuration of requireKeys accepts records without a key after its
// check. If the newest metadata lacks that configuration after a write, any such check is still to come, and will find the records. So
// a node asks for each topic only until it has got that metadata once.
func (t *writeTarget) warnOfAddedKey(ctx context.Context) (notes []string) {
	e := t.engine
	if t.declared == nil || !t.declared.OwnsTopic || len(t.into.KeyColumns()) > 0 {
		return nil
	}
	if id, _ := e.filledTopics.Load(t.topic.Name); id == t.topic.ID {
		return nil
	}
	stale := t.ports.catchUpBriefly(ctx)
	if now, err := t.ports.Port.Topic(engineCaller, broker.TopicRef{Name: t.topic.Name}); err == nil && now.Config.Compact {
		return []string{fmt.Sprintf("%sthe topic of %s has just become compacted, as by ADD PRIMARY KEY, and these rows have no key; "+
			"if the table has a primary key now, they are lost, so write them again", warningPrefix, called(t.into))}
	}
	if stale != nil {
		return []string{fmt.Sprintf("%sthe rows are written, but the cluster's metadata is unavailable, so an ADD PRIMARY KEY at the same time "+
			"cannot be ruled out; if %s has a primary key once the cluster is back, they are lost, so write them again", warningPrefix,
			called(t.into))}
	}
	e.filledTopics.Store(t.topic.Name, t.topic.ID)
	return nil
}

func (b *binder) configure(ctx context.Context, topic string, ops []config.Op) error {
	altered, err := broker.Await(ctx, func(done func([]broker.AlteredConfig)) {
		b.port.AlterConfigs(b.who, []broker.AlterConfig{{Type: broker.ResourceTopic, Name: topic, Ops: ops}}, false,
			b.ports.Now().Add(requestTime), done)
	})
	if err == nil {
		err = altered[0].Err
	}
	if err != nil {
		return fmt.Errorf("configure topic %s: %w", topic, err)
	}
	return nil
}
