package statements

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A statement may use a name that no CREATE has declared. The name then means the first of these that exists:
//
//  1. the table of an actor type, which can only be read;
//  2. for a reader, a captured table;
//  3. a stream over the topic with that name, with the columns of its schema or its records.
//
// The declareMode decides whether that declaration is stored. For example, the topic clicks has records like
// {"url": "/"}. SELECT * FROM clicks stores a stream with the column url if the principal may also write or alter the
// topic. For a principal who may only read it, the declaration lasts for that statement: a reader must not fix the
// columns for everyone.
//
// Special cases:
//   - The declaration is not stored if its name is taken, if it would hide a topic that the principal has no right to
//     hide, or if a node would misread it. A query then goes on without it. A statement that is stored fails, because
//     it needs its inputs in the catalog.
//   - A name whose CREATE was rejected earlier in the request is an error, and not the topic: the user has meant that
//     declaration.
//   - On a headless node only the file declares. At a restart it keeps the columns of the previous start, so that
//     queries keep their state.
//   - A name that finds nothing, and resembles no visible name, needs the permission to read such a topic. A principal
//     without it is told so, whether or not the topic exists.

// firstUse implicitly declares a stream over the topic with that name, a captured table, or the table of an actor type.
func (r *resolver) firstUse(n syntax.Name, op access.Operation) (sql.Source, error) {
	key := fold(n.Text)
	if r.refused[key] {
		return sql.Source{}, errFollows
	}
	if slices.Contains(r.draft.foreign, sourceDefinition(key)) { // a later build has declared it
		return sql.Source{}, r.draft.unreadable()
	}
	s, from, err := r.undeclared(n, op)
	if err != nil {
		return s, err
	}
	return s, r.declareImplicitly(s, from)
}

// declareImplicitly stores the declaration of a first use, if that is wanted and allowed.
func (r *resolver) declareImplicitly(s sql.Source, from string) error {
	key := fold(s.Name)
	topic := s.Topic
	required := r.mode == declareAlways
	// It may be taken by a source that the principal may not see, or in another letter case.
	taken := r.draft.sources[key] != nil || r.draft.holder(s.Name) != nil
	if !taken && r.stores(topic) {
		shadowed, err := r.forbiddenShadow(&source{Source: s})
		dispensable := !required && errors.Is(err, errNameUnchecked)
		if err != nil && !dispensable {
			return err
		}
		taken = shadowed != "" || err != nil // a query can do without the declaration
	}
	if taken && required {
		return fault.New(fault.InvalidRequest, "topic %s cannot be declared under its own name, which is taken", topic).
			WithHint("declare it under another one: CREATE STREAM other WITH (KAFKA_TOPIC = %s)", syntax.QuoteString(topic))
	}
	var upgrading error
	if from == fromApplication {
		upgrading = r.knowActorTables()
	} else if r.mode == declareIfPermitted && needsPlans(s) { // binder.bind checks this for a statement that is stored
		upgrading = r.ports.KnowPlans()
	}
	if upgrading != nil && required {
		return upgrading
	}
	temporary := taken || !r.stores(topic) || upgrading != nil
	if temporary {
		if from != fromApplication { // its columns are always the same
			r.remark("topic %s is not declared; from %s it is read as: %s;", topic, from, declaration(s))
		}
		return nil
	}
	declared := r.confirmed(r.compared(&source{Source: s, Statement: declaration(s), Inferred: true, owner: r.owner}))
	declared.Origin = r.originOf(declared)
	r.draft.sources[key] = declared
	switch from {
	case fromConnector:
		r.remark("topic %s was declared from %s, and follows its table: %s;", topic, from, declaration(s))
	case fromApplication:
		r.remark("topic %s was declared from %s: %s;", topic, from, declaration(s))
	default:
		r.remark("topic %s was declared from %s, and stays so: %s;", topic, from, declaration(s))
	}
	return nil
}

// undeclared derives the source that a name means, and returns what its columns were inferred from.
func (r *resolver) undeclared(n syntax.Name, op access.Operation) (s sql.Source, from string, err error) {
	topic, noTopic := r.topicOf(n) // not an error yet: a table need not be named like its topic
	if err := r.needSuccessor(n, topic, op); err != nil {
		return s, "", err
	}
	if s, found, err := r.actorsAs(n, topic); err != nil {
		return s, "", err
	} else if found {
		if op == access.Write {
			return s, "", r.writable(s.Topic, "")
		}
		from, err = r.fillImplicit(&s)
		return s, from, err
	}
	if op == access.Read {
		if s, from, err = r.capturedAs(n, topic); err != nil || from != "" {
			return s, from, err
		}
	}
	if noTopic != nil {
		return s, "", noTopic
	}
	if err := r.need(access.Read, topicNamed(topic)); err != nil { // also for a writer: the columns come from its records
		return s, "", err
	}
	if err := r.need(op, topicNamed(topic)); err != nil {
		return s, "", err
	}
	if err := usable(topic); err != nil {
		return s, "", err
	}
	return r.infer(syntax.Name{Text: topic, Quoted: true, Pos: n.Pos})
}

// needSuccessor rejects a name that has moved to a topic which the principal may not see. It would mean the abandoned topic, as a stream.
func (r *resolver) needSuccessor(n syntax.Name, topic string, op access.Operation) error {
	moved := r.draft.source(n)
	if moved == nil || !r.may(op, topicNamed(topic)) {
		return nil
	}
	t, ok := r.engine.lineage(nil).left[topic]
	leftByName := ok && r.engine.exists(t) && fold(t.Of) == fold(moved.Name)
	if !leftByName {
		return nil
	}
	if err := r.need(op, topicNamed(moved.Topic)); err != nil {
		return fault.New(fault.CodeOf(err), "%s was built again in topic %s, for which you lack the permission", moved.called(), moved.Topic).
			WithHint("ask for an ACL on that topic; one on the prefix %s- also covers later rebuilds", topic)
	}
	return nil
}

// stores reports whether the implicit declaration of a topic is persisted.
func (r *resolver) stores(topic string) bool {
	switch {
	case r.config.Headless != "" && r.before == nil: // the statement is not from the file
		return false
	case r.mode == declareIfPermitted && r.draft.unreadable() != nil: // the query would fail to change the catalog
		return false
	case r.mode == declareIfPermitted:
		return r.may(access.Write, topicNamed(topic)) || r.may(access.Alter, topicNamed(topic))
	}
	return r.mode == declareAlways
}

// topicOf finds the topic with a name, among those that the principal may describe.
func (b *binder) topicOf(n syntax.Name) (string, error) {
	var known, matching []string
	for _, t := range b.port.Topics(b.who) {
		deleted := b.partitions(t.Name) == 0 // by an earlier statement of the request
		hidden := t.Internal && t.Name != n.Text
		if deleted || hidden {
			continue
		}
		known = append(known, t.Name)
		if n.Matches(t.Name) {
			matching = append(matching, t.Name)
		}
	}
	switch {
	case slices.Contains(matching, n.Text):
		return n.Text, nil
	case len(matching) == 1:
		return matching[0], nil
	case len(matching) > 1:
		return "", fmt.Errorf("%s may be any of the topics %s; write one of them in backquotes", n.Text, strings.Join(matching, ", "))
	}
	nearest := cmp.Or(b.nearestActorType(n), syntax.DidYouMean(n.Text, append(b.sourceNames(), known...)))
	if config.CheckName(n.Text) == nil && nearest == "" {
		if err := b.need(access.Read, topicNamed(n.Text)); err != nil {
			return "", err
		}
	}
	return "", notYet{fault.New(fault.UnknownTopicOrPartition, "there is no stream, table or topic %s%s", syntax.QuoteName(n.Text), nearest)}
}

func (b *binder) sourceNames() []string {
	var names []string
	for _, s := range b.draft.allSources() {
		if b.seesSource(s) {
			names = append(names, s.fullName())
		}
	}
	return names
}

// usable rejects internal topics.
func usable(topic string) error {
	if config.Reserved(topic) {
		return fault.New(fault.InvalidTopic, "topic %s is the cluster's own, and can be neither a stream nor a table", topic)
	}
	return nil
}

// infer derives a stream from a topic, and returns what its columns were inferred from.
func (b *binder) infer(topic syntax.Name) (_ sql.Source, from string, _ error) {
	if b.before != nil {
		s := b.before.source(topic)
		inferredBefore := s != nil && s.Inferred
		if inferredBefore && b.partitions(s.Topic) > 0 {
			again := s.Source
			again.Partitions = b.partitions(s.Topic)
			return again, "an earlier start", nil
		}
	}
	c := &syntax.Create{Written: syntax.Written{Pos: topic.Pos}, Name: topic}
	s, err := sql.Declare(c, sql.Env{Formats: b.formats})
	if err != nil {
		return s, "", err
	}
	s.Partitions = b.partitions(s.Topic)
	if from, err = b.fillValue(&s, true); err != nil {
		return s, "", err
	}
	return s, from, s.Check(b.formats)
}

// fillColumns adds the columns that a declaration omits, and returns what they were inferred from.
func (b *binder) fillColumns(s *sql.Source, guess bool) (from string, _ error) {
	if s.ValueFormat == sqlsource.DebeziumFormat {
		if len(s.Columns) > 0 { // a table may consist of its key
			return "the statement", nil
		}
		return b.fillCaptured(s)
	}
	if err := b.fillKey(s); err != nil {
		return "", err
	}
	return b.fillValue(s, guess)
}

// fillValue adds the value columns to a source that has none. With guess, the format is that of the topic's schema, if any.
func (b *binder) fillValue(s *sql.Source, guess bool) (from string, _ error) {
	if _, ok := b.engine.actorTypeOf(s.Topic); ok {
		return "", fault.New(fault.InvalidRequest, "topic %s has the states of actors, which are a table", s.Topic).
			WithHint("write %s", capturedCandidate{topic: s.Topic, actors: true}.declaration(s.Name))
	}
	found, err := b.sampler.values(s.Topic, s.ValueFormat, guess)
	switch {
	case err != nil:
		return "", fmt.Errorf("the columns of topic %s cannot be told: %w; declare them: %s;", s.Topic, err, declaration(example(*s)))
	case len(found.spec.Columns) == 0:
		return "", notYet{fault.New(fault.InvalidRequest, "topic %s has %s to tell its columns from; declare them: %s;",
			s.Topic, found.from, declaration(example(*s)))}
	}
	s.ValueFormat = found.format
	s.Unwrapped = s.Unwrapped || found.spec.Unwrapped
	s.Columns = slices.Clone(s.Columns)
	keys := len(s.Columns)
	for i := range keys {
		s.Columns[i].OnlyInKey = true
	}
	for _, c := range found.spec.Columns {
		if i := slices.IndexFunc(s.Columns[:keys], func(k sql.Column) bool { return strings.EqualFold(k.Name, c.Name) }); i >= 0 {
			s.Columns[i].OnlyInKey = false // the value repeats a key column, which stays one column
		} else {
			s.Columns = append(s.Columns, sql.Column{Column: c})
		}
	}
	b.declareTimes(s)
	return found.from, nil
}

// fillKey adds the key columns from the key schema, if there is one.
func (b *binder) fillKey(s *sql.Source) error {
	f, ok := b.formats[s.KeyFormat].(format.Registered)
	if !ok || len(s.Columns) > 0 {
		return nil
	}
	spec, ok, err := b.sampler.lookUp(f, s.Topic, true)
	if err != nil || !ok {
		return err
	}
	for _, c := range spec.Columns {
		s.Columns = append(s.Columns, sql.Column{Column: c, Key: true})
	}
	s.WrappedKey = len(spec.Columns) == 1 && !spec.Unwrapped
	return nil
}

// example returns a source whose declaration shows the user where to write columns.
func example(s sql.Source) sql.Source {
	s.Columns = nil
	return s
}
