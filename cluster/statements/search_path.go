package statements

// In the dialect postgres, a name without a schema means the relation of the first schema of search_path that has one which the
// principal may describe. The schema public has all that a bare name means otherwise: declarations, topics, and a captured table that is
// the only one with its name. So a name that no schema has is left to public, which declares it or reports the error.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// schemaPath is a session's search_path.
type schemaPath struct {
	schemas []syntax.Name
	skipped []syntax.Name // see pgcatalog.Session.SearchPath
}

// chooses is false if only public is searched.
func (p schemaPath) chooses() bool { return len(p.schemas) != 1 || !isPublic(p.schemas[0]) }

var onlyPublic = schemaPath{schemas: []syntax.Name{{Text: publicSchema}}}

func (b *binder) searchPath() (p schemaPath) {
	s := b.request.Session
	_, isSet := s.Settings["search_path"]
	if !isSet && b.draft.schemas[fold(s.User)] == nil || dialectOf(b.request.Dialect, b.properties) != syntax.Postgres {
		return onlyPublic
	}
	s.Schemas = b.schemaList()
	p.schemas, p.skipped = s.SearchPath()
	return p
}

// pathText is equal for two requests that have the same search path.
func (b *binder) pathText() string {
	if p := b.searchPath(); p.chooses() || len(p.skipped) > 0 {
		return fmt.Sprint(p)
	}
	return ""
}

// schemaOf returns the schema that a name is written with, or else that of search.
func (r *resolver) schemaOf(n syntax.Name) (syntax.Name, error) {
	if n.Schema != nil {
		return *n.Schema, nil
	}
	return r.search(n)
}

// search returns the schema of a bare name. It is zero for public, and for pg_catalog, which is always searched.
func (r *resolver) search(n syntax.Name) (schema syntax.Name, _ error) {
	p := r.searchPath()
	if r.unchecked || r.step.qualified {
		return schema, nil
	}
	if r.warnOfSkipped(p.skipped, n); !p.chooses() {
		return schema, nil
	}
	if _, _, ok := r.systemCatalog().Table(schema, n); ok {
		return schema, nil
	}
	for i, entry := range p.schemas {
		entry.Pos = n.Pos
		switch {
		case isPublic(entry) && (i == len(p.schemas)-1 || r.publicHas(n)):
			return schema, nil
		case !isPublic(entry) && r.schemaHas(entry, n):
			return entry, nil
		}
	}
	if slices.ContainsFunc(p.schemas, isPublic) {
		return schema, nil
	}
	return schema, r.refuse(n.Pos, withState(undefinedTable, fault.New(fault.ResourceNotFound,
		"there is no table %s in the schemas of search_path", syntax.QuoteName(n.Text)).WithHint("write its schema, or SET search_path")))
}

// skippedHint is the remedy for a schema of schemaPath.skipped.
const skippedHint = "write the schema, leave public out of search_path, or CREATE SCHEMA %s"

// warnOfSkipped warns if PostgreSQL would find a name in a skipped schema, and it may mean another relation here.
func (r *resolver) warnOfSkipped(skipped []syntax.Name, n syntax.Name) {
	for _, entry := range skipped {
		if !r.schemaHas(entry, n) {
			continue
		}
		bare := r.declaredIn(syntax.Name{}, n)
		if same := bare != nil && r.qualifiedName(bare).is(entry, n); !same && (r.publicHas(n) || r.searchPath().chooses()) {
			r.warned = true
			r.remark(warningPrefix+"%s is not looked up in schema %s, which has such a table; "+skippedHint,
				syntax.QuoteName(n.Text), spelling(entry), spelling(entry))
		}
	}
}

func (r *resolver) publicHas(n syntax.Name) bool {
	describes := func(topic string) bool { return n.Matches(topic) && r.may(access.Describe, topicNamed(topic)) }
	return r.declaredIn(syntax.Name{}, n) != nil || slices.ContainsFunc(r.engine.topicNames().topics[fold(n.Text)], describes) ||
		r.schemaHas(syntax.Name{Text: publicSchema}, n)
}

// schemaHas relies on cached listings for captured tables that are not declared.
func (r *resolver) schemaHas(schema, n syntax.Name) bool {
	if own := r.draft.schema(schema); own != nil && own.Name == own.owner.Name && r.owns(own.owner) { // see needSchemaOfUser
		s := r.draft.withName(schema, n) // anyone may name a topic like a captured table of this schema
		return s != nil && r.seesSource(s)
	}
	if _, _, ok := r.systemCatalog().Table(schema, n); ok || r.declaredIn(schema, n) != nil {
		return true
	}
	isExternalTable := func(topic string) bool { // the listings have such a topic only once a declaration has its name
		if !debeziumTable(topic).is(schema, n) {
			return false
		}
		has, _ := r.hasChangeEvents(topic) // the only error is a lack of memory, which also ends the statement
		return has
	}
	if slices.ContainsFunc(r.engine.topicNames().qualified[fold(n.Text)], isExternalTable) {
		return true
	}
	return slices.ContainsFunc(r.namesakes(tableUse{schema: schema, name: n, source: &source{}}), func(t capturestate.Table) bool {
		return tableName{t.Schema, t.Name}.is(schema, n) && r.may(access.Describe, topicNamed(t.Topic))
	})
}

// creationSchema returns the schema in which a CREATE puts a name.
func (b *binder) creationSchema(n syntax.Name) (string, error) {
	p := b.searchPath()
	if n.Schema != nil {
		p = schemaPath{schemas: []syntax.Name{*n.Schema}}
	}
	if i := slices.IndexFunc(p.skipped, func(entry syntax.Name) bool { return b.existingSchema(entry) != "" }); i >= 0 {
		b.remark("%s is not created in schema %s; for that, "+skippedHint, syntax.QuoteName(n.Text), spelling(p.skipped[i]),
			spelling(p.skipped[i]))
	}
	for _, entry := range p.schemas {
		if name := b.existingSchema(entry); name != "" {
			return name, nil
		}
	}
	if n.Schema != nil {
		return "", noSchema(*n.Schema)
	}
	return "", withState(undefinedSchema, fault.New(fault.InvalidRequest, "search_path has no schema to create %s in",
		syntax.QuoteName(n.Text)).WithHint("write its schema, or SET search_path"))
}

// qualified returns a statement that is to be stored, with the schemas that the search path chooses for its names.
func (b *binder) qualified(st syntax.Statement) (_ syntax.Statement, err error) {
	_, creates := created(st)
	insert, inserts := st.(*syntax.Insert)
	if isStored := creates || inserts && insert.Persistent(); !isStored || !b.searchPath().chooses() {
		return st, nil
	}
	text := syntax.ReplaceTables(st, func(n syntax.Name, read bool) []string {
		var schema syntax.Name
		switch {
		case n.Schema != nil || err != nil:
		case creates && !read:
			schema.Quoted = true
			schema.Text, err = b.creationSchema(n)
		default:
			schema, err = (&resolver{binder: b}).search(n)
		}
		if isPublic(schema) {
			return nil
		}
		return []string{spelling(schema), spelling(n)}
	})
	if b.step.qualified = true; err != nil || text == st.Span().Text {
		return st, err
	}
	b.step.edited = true
	all, err := syntax.ParseDialect(text, syntax.Postgres)
	if err != nil {
		return st, err
	}
	return all[0], nil
}

// spelling returns the text of an identifier with the meaning of a name.
func spelling(n syntax.Name) string {
	if syntax.QuoteName(n.Text) == n.Text && (!n.Quoted || pgtext.QuoteIdentifier(n.Text) == n.Text) {
		return n.Text
	}
	return `"` + strings.ReplaceAll(n.Text, `"`, `""`) + `"`
}
