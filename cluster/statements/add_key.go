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
	s, err := b.sourceOf(c)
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
	if err := b.enterDeclared(c, s, old, true); err != nil {
		return err
	}
	next := b.draft.sources[fold(s.Name)]
	next.owner = old.owner
	b.later(Done, func(ctx context.Context, _ *Result) error { return b.compact(ctx, s.Topic) })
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
		return nil, withState(invalidDefinition, fmt.Errorf("%s has a primary key already", s.called()))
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
	c.Name = exactName(s.Name, c.Name.Pos)
	return c, nil
}

func (b *binder) mayAddKey(s *source) error {
	if err := cmp.Or(b.need(access.AlterConfigs, topicNamed(s.Topic)), b.need(access.Write, topicNamed(s.Topic))); err != nil {
		return err
	}
	others := b.draft.live(func(q *query) bool {
		return q.Sink.Topic == s.Topic || slices.Contains(q.topics(), s.Topic) && !(q.Materialized && q.reads(s.Name))
	})
	if len(others) > 0 {
		return withState(hasDependents, fault.New(fault.PolicyViolation, "queries use %s as a stream (%s)", s.called(), b.naming(others)).
			WithHint("TERMINATE them first"))
	}
	_, ends, err := b.offsets(s.Topic, client.TimestampLatest)
	if err == nil && slices.ContainsFunc(ends, func(end record.Offset) bool { return end > 0 }) {
		return withState(notSupported, fault.New(fault.InvalidRequest, "%s has had rows, whose records have no key", s.called()).
			WithHint("declare the key in CREATE TABLE; restore a dump with --schema-only first, and then one with --data-only"))
	}
	return err
}

// compact gives a stream's topic the configuration of a table.
func (b *binder) compact(ctx context.Context, topic string) error {
	ops := []config.Op{{Key: "cleanup.policy", Verb: config.Set, Value: new("compact")}, {Key: config.KeyRetentionMs, Verb: config.Delete}}
	altered, err := broker.Await(ctx, func(done func([]broker.AlteredConfig)) {
		b.port.AlterConfigs(b.who, []broker.AlterConfig{{Type: broker.ResourceTopic, Name: topic, Ops: ops}}, false,
			b.ports.Now().Add(requestTime), done)
	})
	if err == nil {
		err = altered[0].Err
	}
	if err != nil {
		return fmt.Errorf("the key is added, but topic %s is not compacted; set its cleanup.policy to compact: %w", topic, err)
	}
	return nil
}
