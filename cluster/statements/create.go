package statements

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// windowsKeptLonger is how long a window's row stays in a table's topic beyond the window size and any explicit GRACE PERIOD or
// RETENTION: the default grace, plus a week to read it.
const windowsKeptLonger = 8 * 24 * time.Hour

func (b *binder) create(c *syntax.Create) error {
	c = b.keyless(c)
	old := b.draft.sources[fold(c.Name.Text)]
	if done, err := b.admit(c, kindOf(c.Table), old); done || err != nil {
		return b.refuse(c.Name.Pos, withState(duplicateTable, err))
	}
	if _, ok := written(c, "KAFKA_TOPIC"); !ok && config.CheckName(c.Name.Text) != nil {
		with := "KAFKA_TOPIC = " + syntax.QuoteString(slug(c.Name.Text))
		if c.As == nil && c.Query == nil { // a declaration creates a named topic only with its partitions
			with += ", PARTITIONS = 1"
		}
		return syntax.Errorf(c.Name.Pos, "%s is no name for a topic, which has 1 to 249 of a-z, A-Z, 0-9, '.', '_' and '-'; "+
			"name one: WITH (%s)", syntax.QuoteName(c.Name.Text), with)
	}
	b.step.change = change{operation: "create " + kindOf(c.Table), resource: kindOf(c.Table), name: c.Name.Text}
	if old != nil {
		b.step.change.operation = "replace " + kindOf(c.Table)
		c = spelled(c, old.Name)
	}
	if c.Query != nil && slices.ContainsFunc(c.Constraints, func(k syntax.Constraint) bool {
		return !slices.Contains([]string{"PRIMARY KEY", syntax.TextLength, syntax.NotNullStreamKey}, k.Kind) // release 0.3.0 accepted these
	}) {
		return syntax.Codef(notSupported, c.Constraints[0].Pos, "the result of a query has no constraints; leave them out")
	}
	if why := repeatedKey(c); why != "" { // release 0.3.0 has accepted it
		b.remark(warningPrefix+"%s", why)
	}
	if c.Query != nil {
		return b.derive(c, c, old)
	}
	return b.declare(c, old)
}

// keyless turns PostgreSQL's table without a primary key into a stream, which may also have equal rows.
func (b *binder) keyless(c *syntax.Create) *syntax.Create {
	keyed := slices.ContainsFunc(c.Columns, func(d syntax.ColumnDefinition) bool { return d.Key })
	if b.dialect != syntax.Postgres || !c.Table || len(c.Columns) == 0 || keyed {
		return c
	}
	// The records of an existing topic have keys in that format. For a new topic it is that of a key which pg_dump adds later.
	// The error must not tell whether a hidden topic exists.
	p, formatted := written(c, "FORMAT", "KEY_FORMAT")
	if formatted && (!b.may(access.Describe, topicNamed(c.Name.Text)) || !b.ownsTopic(c) || strings.EqualFold(p.Value, "DEBEZIUM")) {
		return c
	}
	b.remark("%s has no PRIMARY KEY, so it is a stream: rows can only be added", syntax.QuoteName(c.Name.Text))
	stream := *c
	stream.Table = false
	return &stream
}

// ownsTopic reports whether a declaration is PostgreSQL's: it creates its topic unasked, and keeps the rows until it is dropped.
func (b *binder) ownsTopic(c *syntax.Create) bool {
	return b.dialect == syntax.Postgres && namesNoTopic(c) && !b.existedBefore(c.Name.Text)
}

// namesNoTopic reports whether a declaration has columns and no KAFKA_TOPIC.
func namesNoTopic(c *syntax.Create) bool {
	_, named := written(c, "KAFKA_TOPIC")
	return !named && len(c.Columns) > 0
}

// existedBefore reports whether a topic exists, unless an earlier attempt at this statement has created it and no source has it.
func (b *binder) existedBefore(topic string) bool {
	isOwn := slices.Contains(b.leftOver, topic) && b.draft.over(topic) == nil
	return !isOwn && b.partitions(topic) > 0
}

// spelled returns a statement with the original spelling of its name, which is also the default topic name.
func spelled(c *syntax.Create, name string) *syntax.Create {
	again := *c
	again.Name.Text = name
	return &again
}

// admit decides how to handle a CREATE whose name may already exist.
func (b *binder) admit(c *syntax.Create, kind string, old *source) (done bool, _ error) {
	switch {
	case old == nil:
		return false, nil
	case !b.seesSource(old):
		return false, fault.New(fault.InvalidRequest, "the name %s is taken", syntax.QuoteName(c.Name.Text)).WithHint("choose another")
	case old.kind() != kind:
		return false, fault.New(fault.InvalidRequest, "there is a %s already", old.called()).WithHint("DROP it, or choose another name")
	case c.IfNotExists:
		b.say("%s is there already", old.called())
		return true, nil
	case b.before != nil:
		return false, fault.New(fault.InvalidRequest, "the file has made or used %s before", old.called()).
			WithHint("write one CREATE for it, before its first use")
	case !c.OrReplace:
		return false, fault.New(fault.InvalidRequest, "there is a %s already", old.called()).
			WithHint("write CREATE OR REPLACE or IF NOT EXISTS, or DROP it")
	}
	return false, b.needSource(old)
}

// sourceOf returns the source that a CREATE without a query describes.
func (b *binder) sourceOf(c *syntax.Create) (sql.Source, error) {
	if b.declaresActors(c) {
		return b.declaredActors(c)
	}
	return sql.Declare(c, sql.Env{Formats: b.formats, Functions: b.config.Functions})
}

func (b *binder) declare(c *syntax.Create, old *source) error {
	s, err := b.sourceOf(c)
	if err != nil {
		return err
	}
	if err := b.gateWrittenTypes(&s); err != nil {
		return err
	}
	if !b.may(access.Write, topicNamed(s.Topic)) {
		if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
			return err
		}
	}
	if err := b.needName(&source{Source: s}, c.Name.Pos); err != nil {
		return err
	}
	owns, existedBefore := b.ownsTopic(c), b.existedBefore(s.Topic)
	if _, sized := written(c, "PARTITIONS"); !sized && !owns && b.partitions(s.Topic) == 0 {
		return notYet{fault.New(fault.UnknownTopicOrPartition, "there is no topic %s%s", s.Topic, b.nearestTopic(s.Topic)).
			WithHint("write PARTITIONS = 1 into WITH to have it made")}
	}
	if err := b.place(c, &s); err != nil {
		return err
	}
	b.declareTimes(&s)
	if err := b.complete(c, &s); err != nil {
		return err
	}
	if err := s.Check(b.formats); err != nil {
		return err
	}
	declared := s.KeyFormat
	if err := b.fit(c, &s, old); err != nil {
		return err
	}
	if old != nil && len(b.draft.users(old.Name)) > 0 && s.WrappedKey && !old.WrappedKey && old.KeyFormat == declared {
		s.KeyFormat, s.WrappedKey = declared, false // its queries can read such keys anyway, and could not switch to another format
	}
	if old != nil {
		if producersOf := b.draft.producersOf(s.Name); len(producersOf) > 0 {
			return fault.New(fault.PolicyViolation, "%s is kept by a query (%s)", called(s), b.naming(producersOf)).WithHint("TERMINATE it first")
		}
		if isCaptured(old.Source) && isCaptured(s) && old.Topic == s.Topic && len(c.Columns) == 0 && b.canRebuild() {
			b.redeclare(&source{Source: s}) // the database has decided
		} else if err := b.usersFollow(old.Source, s); err != nil {
			return err
		}
	}
	if _, named := written(c, "KAFKA_TOPIC"); b.dialect == syntax.Postgres && !named && existedBefore && old == nil {
		b.tellOfAdoptedTopic(s)
	}
	if old == nil {
		b.warnOfCopies(c, s)
	}
	owns = owns || old != nil && old.OwnsTopic && old.Topic == s.Topic
	if !owns && hasFineKey(s) {
		b.remark("warning: a sink of topic %s merges inserted rows whose keys differ only by microseconds; let it read a materialized view",
			s.Topic)
	}
	made := !existedBefore && namesNoTopic(c) || b.keepsOwnTopic(s, old) || b.takesVacatedTopic(c, s, old)
	if err := b.enterDeclared(c, s, old, owns, made && !owns); err != nil {
		return err
	}
	b.warnOfExistingRows(old, b.draft.sources[fold(s.Name)])
	return nil
}

// enterDeclared adds a checked declaration to the draft.
func (b *binder) enterDeclared(c *syntax.Create, s sql.Source, old *source, owns, made bool) error {
	given := cmp.Or(old, b.asCreated(&source{Source: s})).givenName()
	constraints, err := b.declareConstraints(spelled(c, given.Name), s) // constraints are named after the table
	if err != nil {
		return err
	}
	next := b.confirmed(&source{Source: s, Statement: c.Text, OwnsTopic: owns, MadeTopic: &made, Constraints: constraints, owner: b.owner})
	next.Dropped, next.DroppedKnown = droppedColumns(old, next), b.knowsDropped(old, next)
	next.DroppedTypes = droppedTypes(old, next)
	b.define(b.inheritAbsent(b.compared(next), old))
	b.step.change.detail = "topic " + s.Topic
	b.acceptUncaptured(s.Topic)
	b.acceptLeft(s.Topic)
	b.say("%s is declared over topic %s", b.draft.sources[fold(s.Name)].called(), s.Topic)
	return nil
}

func (b *binder) nearestTopic(name string) string {
	var known []string
	for _, t := range b.port.Topics(b.who) {
		if b.partitions(t.Name) > 0 {
			known = append(known, t.Name)
		}
	}
	return syntax.DidYouMean(name, known)
}

// complete infers the columns that a declaration omits. If the declaration has columns and creates its topic, its schemas are
// registered.
func (b *binder) complete(c *syntax.Create, s *sql.Source) error {
	_, formatNamed := written(c, "FORMAT", "VALUE_FORMAT")
	if s.ValueFormat == "NONE" || b.ownsTopic(c) || slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return !c.Key }) {
		if len(b.step.topics) > 0 && b.may(access.Write, topicNamed(s.Topic)) {
			b.register(*s)
		}
		return nil
	}
	if b.before != nil {
		if was := b.before.source(c.Name); was != nil && was.Statement == c.Text {
			partitions := s.Partitions
			*s, s.Partitions = was.Source, partitions
			return nil
		}
	}
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return err
	}
	from, err := b.fillColumns(s, !formatNamed)
	if err == nil && from == fromConnector {
		b.remark("the columns are from %s, and follow the table: %s;", from, declaration(*s))
	} else if err == nil {
		b.remark("the columns are from %s, and stay so: %s;", from, declaration(*s))
	}
	return err
}

// place gives a source the partition count of its topic, or schedules the topic's creation.
func (b *binder) place(c *syntax.Create, s *sql.Source) error {
	if err := cmp.Or(config.CheckName(s.Topic), usable(s.Topic)); err != nil {
		return err
	}
	if there := b.partitions(s.Topic); there > 0 {
		if p, sized := written(c, "PARTITIONS"); sized && s.Partitions != there {
			return syntax.Errorf(p.ValuePos, "topic %s has %d partitions; leave PARTITIONS out", s.Topic, there)
		}
		s.Partitions = there
		return nil
	}
	if err := b.needCreate(s.Topic); err != nil {
		return err
	}
	s.Partitions = cmp.Or(s.Partitions, b.ports.DefaultPartitions)
	t := broker.NewTopic{Name: s.Topic, Partitions: int32(s.Partitions), Replicas: int16(min(cmp.Or(s.Replicas, -1), math.MaxInt16))}
	t.Configs = map[string]*string{}
	for key, value := range b.topicSettings(c, *s) {
		t.Configs[key] = &value
	}
	b.step.topics = append(b.step.topics, t)
	return nil
}

// topicSettings returns a topic configuration that compacts a table, and lets windowed rows expire.
func (b *binder) topicSettings(c *syntax.Create, s sql.Source) map[string]string {
	var window *syntax.Window
	if c.Query != nil {
		if body, ok := c.Query.Body.(*syntax.SelectBody); ok {
			window = body.Window
		}
	}
	switch {
	case !s.Table && b.ownsTopic(c):
		return map[string]string{config.KeyRetentionMs: "-1"}
	case !s.Table:
		return nil
	case window == nil: // the window retention of another table is not known here
		return map[string]string{"cleanup.policy": "compact"}
	}
	var writtenMs int64
	for _, d := range []*time.Duration{window.Grace, window.Retention} {
		if d != nil {
			writtenMs = max(writtenMs, d.Milliseconds())
		}
	}
	keptMs := s.WindowMs + writtenMs + windowsKeptLonger.Milliseconds()
	return map[string]string{"cleanup.policy": "compact,delete", config.KeyRetentionMs: strconv.FormatInt(keptMs, 10)}
}

// register schedules the registration of a source's schemas, which needs Write on its topic.
func (b *binder) register(s sql.Source) {
	add := func(name string, spec format.Spec) {
		if f, ok := b.formats[name].(format.Registered); ok && len(spec.Columns) > 0 {
			b.step.schemas = append(b.step.schemas, schemaOf{f, spec})
		}
	}
	add(s.KeyFormat, s.KeySpec())
	add(s.ValueFormat, s.ValueSpec())
}

// usersFollow rejects the replacement of a source if that is incompatible with the queries that use it.
func (b *binder) usersFollow(old, next sql.Source) error {
	users := b.draft.users(old.Name)
	why := unlike(old, next)
	lost := slices.IndexFunc(old.Columns, func(c sql.Column) bool { return !hasColumn(next, c.Name) })
	if why == "" && lost < 0 || len(users) == 0 {
		return b.viewsFollow(&source{Source: next})
	}
	if was := b.draft.sources[fold(old.Name)]; b.canRebuild() && was.materialized() {
		return b.viewsFollow(&source{Source: next}) // derive checks the queries
	} else if b.canRebuild() && isCaptured(old) && isCaptured(next) && old.Topic == next.Topic {
		if err := b.viewsFollow(&source{Source: next}); err != nil {
			return err
		}
		return b.readersFollow(&source{Source: next})
	}
	if why == "" {
		return fault.New(fault.PolicyViolation, "%s loses the column %s, and no column can go while queries use the %s (%s), even one that "+
			"they do not read", called(old), syntax.QuoteName(old.Columns[lost].Name), kindOf(old.Table), b.naming(users)).
			WithHint("keep the column; or DROP those materialized views and TERMINATE other queries first, and create them again afterwards")
	}
	return b.cannotFollow(old, why)
}

func (b *binder) cannotFollow(old sql.Source, why string) error {
	return fault.New(fault.PolicyViolation, "%s %s, and the queries that use it (%s) cannot follow", called(old), why,
		b.naming(b.draft.users(old.Name))).WithHint("TERMINATE them first, or make the new one under another name")
}

// unlike returns why the records of two sources are incompatible, or "" if columns are only added or removed.
func unlike(old, next sql.Source) string {
	switch {
	case old.Topic != next.Topic:
		return "gets another topic"
	case old.KeyFormat != next.KeyFormat || old.WrappedKey != next.WrappedKey || old.WindowMs != next.WindowMs ||
		!reflect.DeepEqual(old.KeySpec().Columns, next.KeySpec().Columns):
		return "gets another key"
	case old.ValueFormat != next.ValueFormat || old.Delimiter != next.Delimiter || old.Unwrapped != next.Unwrapped:
		return "gets another format"
	case old.ValueFormat == "DELIMITED" && !reflect.DeepEqual(old.Columns, next.Columns):
		return "gets other columns in a format that does not name them"
	}
	for _, c := range old.Columns {
		for _, n := range next.Columns {
			if n.Name == c.Name && !sameUnit(old, next, c.Name) {
				return "gets another unit for its column " + syntax.QuoteName(c.Name)
			}
			if n.Name == c.Name && !n.Type.Equal(c.Type) {
				return fmt.Sprintf("gets %s for its column %s, which is %s", n.Type, syntax.QuoteName(c.Name), c.Type)
			}
		}
	}
	return ""
}
