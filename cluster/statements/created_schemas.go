package statements

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxSchemas bounds the metadata that CREATE SCHEMA takes.
const maxSchemas = 1000

// namespace is a schema that a user has created, or public with its comment. It grants nothing, and all users see it. It is immutable.
type namespace struct {
	Name    string `json:"name"`
	Comment string `json:"comment,omitempty"`

	owner definition.Owner
}

func schemaDefinition(folded string) string {
	return fmt.Sprintf("schema/%.16x", sha256.Sum256([]byte(folded)))
}

// resource returns the ACL resource of a schema: the prefix of its topics.
func (n *namespace) resource() access.Resource {
	if n.Name == publicSchema {
		return theCluster
	}
	return topicNamed(n.Name + ".")
}

// schema returns nil unless a schema is stored.
func (c *catalog) schema(n syntax.Name) *namespace {
	if s := c.schemas[fold(n.Text)]; s != nil && n.Matches(s.Name) {
		return s
	}
	return nil
}

func (b *binder) schemaList() (all []pgcatalog.Schema) {
	for _, key := range slices.Sorted(maps.Keys(b.draft.schemas)) {
		s := b.draft.schemas[key]
		all = append(all, pgcatalog.Schema{Name: s.Name, Owner: s.owner.Name, Comment: s.Comment})
	}
	return all
}

// existingSchema returns the name of a schema that may have relations of users, or "". That of a captured table needs no CREATE SCHEMA.
func (b *binder) existingSchema(n syntax.Name) string {
	if n.Matches(publicSchema) {
		return publicSchema
	}
	if s := b.draft.schema(n); s != nil {
		return s.Name
	}
	if isReservedSchema(n.Text) || b.draft.schemas[fold(n.Text)] != nil {
		return ""
	}
	for _, r := range b.relations() {
		if n.Matches(r.Schema) {
			return r.Schema
		}
	}
	return ""
}

func isReservedSchema(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "pg_") || name == "information_schema" || name == publicSchema
}

func noSchema(n syntax.Name) error {
	return withState(undefinedSchema, fault.New(fault.ResourceNotFound, "there is no schema %s", syntax.QuoteName(n.Text)).
		WithHint("CREATE SCHEMA it; a name with a dot needs double quotes"))
}

// needSchema checks the permission to drop a schema or to comment on it.
func (b *binder) needSchema(s *namespace) error {
	if s.Name != publicSchema && b.owns(s.owner) {
		return nil
	}
	return b.need(access.Alter, s.resource())
}

// needSchemaOfUser checks the permission to give a name in a schema. One that is named after its owner comes first on that user's
// default search path, so a name in it could redirect the user's statements.
func (b *binder) needSchemaOfUser(name string) error {
	if s := b.draft.schemas[fold(name)]; s != nil && s.Name == s.owner.Name && !b.owns(s.owner) {
		return b.need(access.Alter, theCluster)
	}
	return nil
}

func (b *binder) createSchema(c *syntax.SchemaCommand) error {
	n := c.Names[0]
	s, name := &namespace{Name: n.Text, owner: b.owner}, syntax.QuoteName(n.Text)
	exists := n.Matches(publicSchema) || b.draft.schemas[fold(n.Text)] != nil
	switch {
	case exists && c.Conditional:
		b.say("schema %s is there already", name)
		return nil
	case exists:
		return syntax.Codef(duplicateSchema, n.Pos, "there is a schema %s already; write IF NOT EXISTS, or DROP it", name)
	case isReservedSchema(n.Text):
		return syntax.Codef(reservedName, n.Pos, "the name %s is reserved for a schema of the system; choose another", name)
	case config.CheckName(n.Text+".t") != nil || strings.Contains(n.Text, "."):
		return syntax.Codef(invalidName, n.Pos, "%s cannot begin the names of topics; use a-z, A-Z, 0-9, '_' and '-'", name)
	case len(b.draft.schemas) >= maxSchemas:
		return fault.New(fault.PolicyViolation, "there are %d schemas already", len(b.draft.schemas)).WithHint("DROP one")
	}
	b.step.change = change{operation: "create schema", resource: "schema", name: n.Text}
	if err := cmp.Or(b.knowLabels(), b.needCreate(s.resource().Name)); err != nil {
		return err
	}
	if c.Owner.Text != "" {
		if err := b.keepOwner(c.Owner, s.owner, "schema "+name); err != nil {
			return err
		}
	}
	// It would come first on the owner's search path, with the names that others have given.
	if s.Name == s.owner.Name && slices.ContainsFunc(b.draft.members(s), func(m *source) bool { return !b.owns(m.owner) }) {
		return withState(duplicateSchema, fault.New(fault.InvalidRequest, "the name %s is taken", name).WithHint("choose another"))
	}
	b.draft.schemas = with(b.draft.schemas, fold(n.Text), s)
	b.say("schema %s is made", name)
	return nil
}

// members lists what was created in a schema.
func (c *catalog) members(in *namespace) []*source {
	return slices.DeleteFunc(c.allSources(), func(s *source) bool { return fold(s.givenName().Schema) != fold(in.Name) })
}

func (b *binder) dropSchemas(c *syntax.SchemaCommand) error {
	var names, done []string
	for _, n := range c.Names {
		s, err := b.storedSchema(n)
		if sqlState(err) == undefinedSchema && c.Conditional {
			done = append(done, "there is no schema "+syntax.QuoteName(n.Text))
			continue
		}
		if err == nil {
			err = b.dropSchema(s, c.Cascade)
		}
		if err != nil {
			return b.refuse(n.Pos, err)
		}
		names, done = append(names, s.Name), append(done, "schema "+syntax.QuoteName(s.Name)+" is dropped")
	}
	if len(names) > 0 {
		b.step.change.operation, b.step.change.resource, b.step.change.name = "drop schema", "schema", strings.Join(names, ", ")
	}
	b.say("%s", strings.Join(done, "; "))
	return nil
}

// storedSchema returns a schema that can be changed, which may be public.
func (b *binder) storedSchema(n syntax.Name) (*namespace, error) {
	switch s := b.draft.schema(n); {
	case s != nil:
		return s, nil
	case n.Matches(publicSchema):
		return &namespace{Name: publicSchema}, nil
	case b.existingSchema(n) != "":
		return nil, withState(wrongKind, fault.New(fault.InvalidRequest, "schema %s is that of captured tables or of actors",
			syntax.QuoteName(n.Text)).WithHint("CREATE SCHEMA it first"))
	}
	return nil, noSchema(n)
}

func (b *binder) dropSchema(s *namespace, cascade bool) error {
	if s.Name == publicSchema {
		return withState(notSupported, fault.New(fault.InvalidRequest, "the schema public has the topics, and cannot be dropped").
			WithHint("DROP its tables and views"))
	}
	if err := b.needSchema(s); err != nil {
		return err
	}
	for _, member := range b.draft.members(s) {
		if b.draft.sources[fold(member.Name)] == nil { // it has depended on another
			continue
		}
		if !cascade || !b.seesSource(member) {
			return withState(hasDependents, fault.New(fault.PolicyViolation, "schema %s has %s", syntax.QuoteName(s.Name), b.shown(member)).
				WithHint("DROP that first, or write CASCADE if you may drop it"))
		}
		done, err := b.remove(member, true, false)
		if err != nil {
			return err
		}
		b.remark("%s", done)
	}
	b.draft.schemas = maps.Clone(b.draft.schemas)
	delete(b.draft.schemas, fold(s.Name))
	return nil
}
