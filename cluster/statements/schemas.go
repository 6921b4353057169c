package statements

// A source is in the schema public, or in that of its label (labels.go). A captured table that its first use has declared is in its own,
// and a qualified name finds that declaration by its origin, whatever it is called:
//
//	SELECT * FROM sales;         -- only eu.sales exists: it is declared as sales
//	SELECT * FROM public.sales;  -- created since: it is declared as "public.sales"
//	SELECT * FROM eu.sales;      -- the declaration sales
//
// A bare name keeps its first meaning, because views depend on it. Its readers are warned once they may mean another table. The table of
// an actor type is in the schema of its application, and has no bare name.
//
// A qualified name is looked up in the catalog first, which needs neither the controller nor a database. Only then are
// the captured tables and actor types searched, and a single match is declared. Special cases:
//   - If x is not declared, and is a topic but no captured table, public.x means that topic, even if a database has a
//     table public.x.
//   - MySQL has no schema public, but PostgreSQL's clients write it. So public.x is also the only captured table x, if
//     that is of MySQL.
//   - The target of an INSERT in the schema public is taken as it is written.

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const publicSchema = "public"

// tableName is the name of a captured table in its database. In MySQL, Schema is the database.
type tableName struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
}

func (t tableName) String() string { return t.Schema + "." + t.Name }

func (t tableName) is(schema, n syntax.Name) bool {
	return schema.Matches(t.Schema) && n.Matches(t.Name)
}

func (t CapturedTable) origin() tableName { return tableName{cmp.Or(t.Schema, publicSchema), t.Name} }

// debeziumTable splits a topic named PREFIX.SCHEMA.TABLE, and returns zero for any other.
func debeziumTable(topic string) tableName {
	if parts := strings.Split(topic, "."); len(parts) >= 3 {
		return tableName{parts[len(parts)-2], parts[len(parts)-1]}
	}
	return tableName{}
}

func isCaptured(s sql.Source) bool { return s.ValueFormat == sqlsource.DebeziumFormat }

// hasOrigin reports whether a source is a table that has a name outside the catalog.
func hasOrigin(s sql.Source) bool { return isCaptured(s) || sqlsource.HasActorStates(s) }

func exactName(text string, at syntax.Pos) syntax.Name {
	return syntax.Name{Text: text, Quoted: true, Pos: at}
}

// originOf returns the table that a declaration reads, or zero. It asks no database.
func (b *binder) originOf(s *source) tableName {
	if sqlsource.HasActorStates(s.Source) && s.Origin == (tableName{}) {
		actorType, _ := b.engine.actorTypeOf(s.Topic)
		return actorType
	}
	if !isCaptured(s.Source) || s.Origin != (tableName{}) {
		return s.Origin
	}
	for _, t := range b.sampler.captured.tables {
		if t.Topic == s.Topic {
			return t.origin()
		}
	}
	for _, t := range b.engine.captureStates(b.sampler.ctx, s.Topic)[s.Topic] {
		if t.Schema != "" {
			return tableName{t.Schema, t.Name}
		}
	}
	if b.before != nil {
		if was := b.before.over(s.Topic); was != nil && was.Origin.Name != "" {
			return was.Origin
		}
	}
	return debeziumTable(s.Topic)
}

// qualifiedName returns the schema and the name that a source has for PostgreSQL's clients.
func (b *binder) qualifiedName(s *source) tableName {
	if s.Inferred && !s.relabelled() {
		t := b.originOf(s)
		declaredAsTopic := s.Name == s.Topic && s.Name != t.Name // by a name such as "db.eu.sales", which it keeps
		if t.Name != "" && !declaredAsTopic {
			return t
		}
	}
	return s.givenName()
}

// unqualify returns the name in the catalog, or in r.inputs, that a qualified name means.
func (r *resolver) unqualify(schema, n syntax.Name) (syntax.Name, error) {
	declared := r.declared(n)
	public := schema.Matches(publicSchema)
	declaredInSchema := declared != nil && r.qualifiedName(declared).is(schema, n)
	if declaredInSchema {
		return n, nil
	}
	mayBeTopic := public && declared == nil && len(r.engine.topicNames().topics[fold(n.Text)]) > 0
	if s := r.declarationOf(r.draft, schema, n); s != nil && !mayBeTopic {
		return exactName(s.Name, n.Pos), nil
	}
	if r.before != nil { // a node must start while the database is unavailable
		if s := r.declarationOf(r.before, schema, n); s != nil && r.draft.sources[fold(s.Name)] == nil {
			r.draft.sources[fold(s.Name)] = s
			return exactName(s.Name, n.Pos), nil
		}
	}
	if public && r.isOnlyMySQLTable(declared, n) {
		return n, nil
	}
	if r.mode == declareNever {
		return n, errUndeclared
	}
	return r.searchQualified(schema, n, declared)
}

// searchQualified is unqualify for a name that the catalog alone does not settle. declared has the bare name, or is nil.
func (r *resolver) searchQualified(schema, n syntax.Name, declared *source) (syntax.Name, error) {
	all, err := r.captureCandidates(n, "")
	if err != nil {
		return n, err
	}
	all = slices.DeleteFunc(all, func(t capturedCandidate) bool { return !n.Matches(t.origin.Name) })
	topic, _ := r.topicOf(n)
	isPlainTopic := topic != "" && !slices.ContainsFunc(all, func(t capturedCandidate) bool { return t.topic == topic })
	found := slices.DeleteFunc(slices.Clone(all), func(t capturedCandidate) bool { return !t.origin.is(schema, n) })
	found = append(found, r.actorCandidates(func(t tableName) bool { return t.is(schema, n) })...)
	public := schema.Matches(publicSchema)
	isNoTable := len(all)+len(found) == 0
	bareMeansOnlyTable := len(all) == 1 && (declared == nil || declared.Topic == all[0].topic)
	switch {
	case public && declared == nil && (isPlainTopic || isNoTable): // the first use of the bare name finds the topic, or reports the error
		return n, nil
	case len(found) == 1:
		if s := r.declarationOf(r.draft, schema, n); s != nil {
			return exactName(s.Name, n.Pos), nil
		}
		return r.declareQualified(found[0], n.Pos)
	case public && bareMeansOnlyTable && r.isOfMySQL(all[0].topic):
		return n, nil
	case len(found) > 1:
		return n, ambiguousTable(n, found)
	}
	remedy, dotted := r.nearestActorType(n), schema.Text+"."+n.Text
	if remedy == "" && r.draft.schema(schema) == nil {
		remedy = "; a name with a dot needs quotes, as " + syntax.QuoteName(dotted)
	}
	if len(all) > 0 {
		remedy = "; did you mean " + all[0].origin.String() + "?"
	}
	return n, notYet{withState(undefinedTable, fault.New(fault.InvalidRequest, "there is no table %s in schema %s here%s",
		syntax.QuoteName(n.Text), syntax.QuoteName(schema.Text), remedy))}
}

// declarationOf finds the implicit declaration of a captured table. Of several, it takes the one that is called
// SCHEMA.TABLE, or else the first by name, so that the order of the map does not matter.
func (r *resolver) declarationOf(in *catalog, schema, n syntax.Name) (found *source) {
	for _, s := range in.sources {
		declaresTable := s.Inferred && r.originOf(s).is(schema, n)
		if !declaresTable {
			continue
		}
		if !r.unchecked && !r.seesSource(s) {
			continue
		}
		if s.Name == r.originOf(s).String() {
			return s
		}
		if found == nil || s.Name < found.Name {
			found = s
		}
	}
	return found
}

// declareQualified is firstUse for a qualified name. It takes the first free one of the names sales, "public.sales" and
// the topic's own. Only a table of the schema public takes the bare name.
func (r *resolver) declareQualified(t capturedCandidate, at syntax.Pos) (syntax.Name, error) {
	names := []string{t.origin.String()}
	if t.origin.Schema == publicSchema {
		names = slices.Insert(names, 0, t.origin.Name)
	}
	s := t.source(t.topic)
	for _, name := range names {
		_, inStatement := named(r.inputs, syntax.Name{Text: name})
		inCatalog := r.draft.sources[fold(name)] != nil || r.draft.holder(name) != nil
		ofOtherTopic := name != t.topic && r.partitions(name) > 0
		if inStatement || inCatalog || ofOtherTopic {
			continue
		}
		shadowed, err := r.forbiddenShadow(&source{Source: t.source(name)})
		if err != nil && !errors.Is(err, errNameUnchecked) {
			return syntax.Name{}, err
		} else if shadowed == "" && err == nil {
			s.Name = name
			break
		}
	}
	n := exactName(s.Name, at)
	if r.draft.sources[fold(s.Name)] != nil {
		return n, fault.New(fault.InvalidRequest, "the names for table %s are taken", t.origin).
			WithHint("declare it: %s", t.declaration("other"))
	}
	from, err := r.fillImplicit(&s)
	if err == nil {
		err = r.declareImplicitly(s, from)
	}
	if err == nil {
		n.Text = r.addInput(s).Name
	}
	return n, err
}

// addInput returns the first of two equal declarations of a captured table or an actor type, since a query reads a topic in only one way.
func (r *resolver) addInput(s sql.Source) sql.Source {
	for _, other := range r.inputs {
		renamed := s
		renamed.Name = other.Name
		if other.Name == s.Name {
			return s
		} else if hasOrigin(s) && reflect.DeepEqual(renamed, other) {
			return other
		}
	}
	r.inputs = append(r.inputs, s)
	return s
}

func ambiguousTable(n syntax.Name, candidates []capturedCandidate) error {
	var topics []string
	for _, t := range candidates {
		topics = append(topics, t.topic)
	}
	choose := "choose one"
	if candidates[0].origin != candidates[1].origin {
		choose = "write its schema, as in " + candidates[0].origin.String() + ", or declare one"
	}
	kind := "captured table"
	if slices.ContainsFunc(candidates, func(t capturedCandidate) bool { return t.actors }) {
		kind = "table"
		choose = "write the topic's name, or declare one"
	}
	return fault.New(fault.InvalidRequest, "%s may be the %s of any of the topics %s", n.Text, kind, strings.Join(topics, ", ")).
		WithHint("%s: %s", choose, candidates[0].declaration(n.Text))
}

// tableUse is a name of a statement, and the captured table that it was resolved to.
type tableUse struct {
	schema, name syntax.Name
	source       *source
}

// warnOfNamesakes warns if the author of a name may mean another captured table than it was resolved to.
func (b *binder) warnOfNamesakes(u tableUse) {
	own := b.originOf(u.source)
	if !u.name.Matches(own.Name) || b.rebuilds != nil { // only the table's own name is ambiguous, and a rebuild has no author to warn
		return
	}
	qualified := u.schema.Text != ""
	for _, t := range b.namesakes(u) {
		other := tableName{t.Schema, t.Name}
		meant := u.schema.Matches(t.Schema)
		if !qualified {
			takenAsOnlyOne := u.source.Inferred && own.Schema != publicSchema
			meant = t.Schema == publicSchema || takenAsOnlyOne
		}
		chosenByUser := !u.source.Inferred && other == own // a CREATE has picked one of several topics of that table
		switch {
		case t.Topic == u.source.Topic:
			sharesTopic := other != own
			if sharesTopic && qualified && u.source.Inferred {
				b.remark("warning: topic %s has the rows of both %s and %s; route each table to a topic of its own", t.Topic, own, other)
			}
		case meant && !chosenByUser && b.may(access.Describe, topicNamed(t.Topic)):
			b.remark("warning: %s is ambiguous: it is read as %s from topic %s, not as %s from topic %s; write the schema or the topic's "+
				"name, or DROP the declaration %s", u.name.Text, own, u.source.Topic, other, t.Topic, syntax.QuoteName(u.source.Name))
		}
	}
}

// namesakes lists the captured tables and actor types with the name or the topic of a use. Every SELECT calls it, so it relies on cached
// listings.
func (b *binder) namesakes(u tableUse) (all []capturestate.Table) {
	e := b.engine
	ctx := b.sampler.ctx
	key := fold(u.name.Text)
	if b.ports.Capture != nil {
		for _, t := range b.ports.Capture.Tables(ctx, u.source.Topic) {
			sharesNameOrTopic := u.name.Matches(t.Name) || t.Topic == u.source.Topic
			if sharesNameOrTopic && !t.Dropped && t.Schema != "" {
				all = append(all, t)
			}
		}
	}
	names := e.topicNames()
	qualified := fold(u.schema.Text + "." + u.name.Text)
	for _, topic := range names.changelogs[qualified] {
		t := names.actorTypes[topic]
		all = append(all, capturestate.Table{Schema: t.Schema, Name: t.Name, Topic: topic})
	}
	hasEvents := func(topic string) bool { // the listing has it under the name of the declaration, which is either
		captured := e.capturedNames(ctx, names)
		return slices.Contains(captured[key], topic) || slices.Contains(captured[qualified], topic)
	}
	for _, topic := range names.qualified[key] { // of an external Debezium
		t := debeziumTable(topic)
		if topic == u.source.Topic || !u.name.Matches(t.Name) {
			continue
		}
		hasConnector := len(e.captureStates(ctx, u.source.Topic)[topic]) > 0 // then it is listed above
		if !hasConnector && hasEvents(topic) {
			all = append(all, capturestate.Table{Schema: t.Schema, Name: t.Name, Topic: topic})
		}
	}
	return all
}
