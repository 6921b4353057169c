package statements

// A source keeps its key, sql.Source.Name, for life: plans, state and other sources refer to it. Users see its label instead, if it has
// one. The key is the full name at the time of CREATE, and so is the topic:
//
//	CREATE TABLE shop.new (…)                 key shop.new     name shop.new
//	ALTER TABLE shop.new RENAME TO orders     key shop.new     name shop.orders
//	CREATE TABLE shop.new (…)                 key shop.new-2   name shop.new
//
// Full names are unique, and one with a dot is also a bare name: "shop.orders" is how the dialect ksql finds that table.
//
// A stored statement always means the same as it would for a session that searches only public. So CREATE adds the schemas that the
// search path has chosen (search_path.go), and RENAME edits the statements that name the source (rename.go).

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// label is what ALTER and COMMENT change about a source. It outlasts CREATE OR REPLACE and rebuilds, and is immutable.
type label struct {
	Name     tableName         `json:"name,omitzero"` // zero: the key, in the schema public
	Comment  string            `json:"comment,omitempty"`
	Comments map[string]string `json:"comments,omitempty"` // by column
}

// full returns the name with its schema, unless that is public.
func (t tableName) full() string {
	if t.Schema == publicSchema {
		return t.Name
	}
	return t.String()
}

// relabelled reports whether a source has a name other than its key, or a schema other than public.
func (s *source) relabelled() bool { return s.Label.Name != tableName{} }

// givenName is the name that CREATE or RENAME has given a source.
func (s *source) givenName() tableName { return cmp.Or(s.Label.Name, tableName{publicSchema, s.Name}) }

func (s *source) fullName() string { return s.givenName().full() }

// renamed returns a copy of a source with another name.
func (s *source) renamed(name tableName) *source {
	next := *s
	if next.Label.Name = name; name == (tableName{publicSchema, s.Name}) {
		next.Label.Name = tableName{}
	}
	rules := *cmp.Or(s.Constraints, &mutation.Constraints{Dialect: syntax.Postgres})
	if s.Table && !s.Derived && (rules.KeyName == "" || rules.KeyName == s.givenName().Name+"_pkey") { // the default would follow the key
		rules.KeyName = name.Name + "_pkey"
		next.Constraints = &rules
	}
	return &next
}

// with returns a copy of a map with one more entry, so that drafts can share maps that seldom change.
func with[V any](m map[string]V, key string, v V) map[string]V {
	next := make(map[string]V, len(m)+1)
	maps.Copy(next, m)
	next[key] = v
	return next
}

// put stores a source with its own label.
func (c *catalog) put(s *source) {
	if c.sources[fold(s.Name)] = s; s.relabelled() {
		c.keys = with(c.keys, fold(s.fullName()), fold(s.Name))
	}
}

// redefine stores a new definition of a source, with the label of the previous one.
func (c *catalog) redefine(s *source) {
	if was := c.sources[fold(s.Name)]; was != nil {
		s.Label = was.Label
	}
	c.sources[fold(s.Name)] = s
}

// holder returns the source that has a full name in any letter case, or nil.
func (c *catalog) holder(full string) *source {
	folded := fold(full)
	if s := c.sources[folded]; s != nil && !s.relabelled() {
		return s
	}
	if key, ok := c.keys[folded]; ok {
		if s := c.sources[key]; s != nil && fold(s.fullName()) == folded {
			return s
		}
	}
	return nil
}

// withName returns the source whose givenName a name matches, or nil. The schema may be zero.
func (c *catalog) withName(schema, n syntax.Name) *source {
	if isPublic(schema) {
		if s := c.holder(n.Text); s != nil && n.Matches(s.fullName()) {
			return s
		}
	} else if s := c.holder(schema.Text + "." + n.Text); s != nil && s.givenName().is(schema, n) {
		return s
	}
	return nil
}

// isPublic is also true of no schema.
func isPublic(schema syntax.Name) bool { return schema.Text == "" || schema.Matches(publicSchema) }

// nameOf returns the full name of the source with a key.
func (c *catalog) nameOf(key string) string {
	if s := c.sources[fold(key)]; s != nil && s.relabelled() {
		return s.fullName()
	}
	return key
}

func (c *catalog) namesOf(keys []string) (names []string) {
	for _, key := range keys {
		names = append(names, c.nameOf(key))
	}
	return names
}

// keyOf returns the name in the catalog, or in r.inputs, that a user's name means. It may also be that of a first use.
func (r *resolver) keyOf(schema, n syntax.Name) (syntax.Name, error) {
	n.Schema = nil
	if s := r.draft.withName(schema, n); s != nil && s.relabelled() && (r.unchecked || r.seesSource(s)) {
		return exactName(s.Name, n.Pos), nil
	}
	if s := r.declared(n); s != nil && s.relabelled() && isPublic(schema) { // a first use would read its topic under the former name
		hint := "it is now " + s.called()
		if topic, err := r.topicOf(n); err == nil && topic != s.Topic {
			hint += fmt.Sprintf("; to read the topic, CREATE STREAM %s WITH (KAFKA_TOPIC = %s)", syntax.QuoteName(topic), syntax.QuoteString(topic))
		}
		return n, withState(undefinedTable,
			fault.New(fault.ResourceNotFound, "there is no stream or table %s", syntax.QuoteName(n.Text)).WithHint("%s", hint))
	}
	if schema.Text == "" {
		return n, nil
	}
	return r.unqualify(schema, n)
}

// lookUp returns the declared source that a user's name means, or nil if there is none or the principal may not describe it.
func (b *binder) lookUp(n syntax.Name) *source {
	r := &resolver{binder: b}
	schema, err := r.schemaOf(n)
	if err != nil {
		return nil
	}
	return r.declaredIn(schema, n)
}

func (r *resolver) declaredIn(schema, n syntax.Name) *source {
	if s := r.draft.withName(schema, n); s != nil && r.seesSource(s) {
		return s
	}
	if schema.Text == "" {
		return nil
	}
	return r.declarationOf(r.draft, schema, n)
}

// keyed returns a CREATE with the key of its source in place of its name, and notes that name in the step.
func (b *binder) keyed(st syntax.Statement) (_ syntax.Statement, err error) {
	switch st := st.(type) {
	case *syntax.Create:
		c := *st
		_, named := written(st, "KAFKA_TOPIC")
		if c.Name, err = b.keyFor(st.Name, !named); err == nil {
			err = b.refuseTableOfQuery(st)
		}
		return &c, b.refuse(st.Name.Pos, err)
	case *syntax.CreateView:
		v := *st
		if v.Name, err = b.keyFor(st.Name, false); err == nil && (v.NoData || hasDatabase(st.Name)) { // release 0.3.0 could not parse its text
			err = withState(notSupported, b.ports.KnowDatabaseTypes())
		}
		return &v, b.refuse(st.Name.Pos, err)
	}
	return st, nil
}

func hasDatabase(n syntax.Name) bool { return n.Schema != nil && n.Schema.Schema != nil }

// refuseTableOfQuery keeps a tool that expects a copy of rows from starting a persistent query. Release 0.3.0 accepts the other names.
func (b *binder) refuseTableOfQuery(c *syntax.Create) error {
	if !c.Table || c.Query == nil || b.step.name.Schema == publicSchema && !hasDatabase(c.Name) {
		return nil
	}
	return withState(notSupported, fault.New(fault.InvalidRequest, "CREATE TABLE … AS is not supported with this schema or database").
		WithHint("write CREATE MATERIALIZED VIEW or CREATE VIEW; in dbt, set materialized = 'materialized_view' or 'view'"))
}

// keyFor returns the key of the source that has a name, or else an unused key. isTopic means that the key will also be the topic.
func (b *binder) keyFor(n syntax.Name, isTopic bool) (key syntax.Name, err error) {
	key = n.In(syntax.Name{})
	if q := b.rebuilds; q != nil {
		key.Text = q.Sink.Name
		return key, nil
	}
	name := tableName{Name: n.Text}
	if name.Schema, err = b.creationSchema(n); err != nil {
		return key, err
	}
	old := b.holderOf(name)
	switch b.step.name = name; {
	case old == nil:
		if key.Text, err = b.unusedKey(name.full(), isTopic); err == nil && key.Text != n.Text {
			err = cmp.Or(b.knowLabels(), b.needSchemaOfUser(name.Schema))
		}
	case !old.relabelled() && name.Schema == publicSchema: // admit decides
		b.step.name = old.givenName()
	case !b.seesSource(old) || name.Schema != publicSchema && old.givenName().Schema != name.Schema:
		err = nameTaken(name)
	default:
		key.Text, b.step.name = old.Name, old.givenName()
	}
	return key, err
}

// unusedKey returns a name, or that name with a number if a renamed source still has it as its key.
func (b *binder) unusedKey(name string, isTopic bool) (string, error) {
	renamed := b.draft.sources[fold(name)]
	if renamed == nil {
		return name, nil
	}
	for number := uint64(2); ; number++ {
		key := topicBeside(name, number)
		if isTopic && !b.may(access.Describe, topicNamed(key)) { // to skip it would reveal that it exists
			return name, fault.New(fault.TopicDenied, "%s was the first name of %s, so this one gets a topic such as %s, for which you "+
				"lack the permission", syntax.QuoteName(name), b.shown(renamed), key).
				WithHint("ask for an ACL on the prefix %s-, or name a topic with KAFKA_TOPIC", name)
		}
		if b.draft.sources[fold(key)] != nil || b.existedBefore(key) {
			continue
		}
		if isTopic && b.draft.over(name) == nil && b.may(access.Describe, topicNamed(name)) && b.existedBefore(name) {
			b.remark(warningPrefix+"%s was the first name of %s, so this one gets the new topic %s; for topic %s, write KAFKA_TOPIC",
				syntax.QuoteName(name), b.shown(renamed), key, name)
		}
		return key, nil
	}
}

// holderOf returns the source that has a name, also as the declaration of a captured table, or nil. It checks no ACLs.
func (b *binder) holderOf(name tableName) *source {
	if s := b.draft.holder(name.full()); s != nil || name.Schema == publicSchema {
		return s
	}
	return (&resolver{binder: b, unchecked: true}).declarationOf(b.draft, syntax.Name{Text: name.Schema}, syntax.Name{Text: name.Name})
}

func nameTaken(name tableName) error {
	return withState(duplicateTable,
		fault.New(fault.InvalidRequest, "the name %s is taken", syntax.QuoteName(name.full())).WithHint("choose another"))
}

// asCreated gives the source of the current CREATE the name that the statement has written.
func (b *binder) asCreated(s *source) *source {
	if b.step.name == (tableName{}) || b.step.name.Schema == publicSchema && fold(b.step.name.Name) == fold(s.Name) && !s.relabelled() {
		return s
	}
	return s.renamed(b.step.name)
}

// define stores the source of the current CREATE.
func (b *binder) define(s *source) {
	b.draft.redefine(s)
	b.draft.put(b.asCreated(s))
}

// knowLabels returns an error while a node would ignore labels and schemas.
func (b *binder) knowLabels() error {
	if b.before != nil {
		return withState(notSupported, errors.New("the file of a headless node has only the schema public, and no ALTER or COMMENT"))
	}
	return withState(notSupported, b.ports.KnowDatabaseTypes())
}
