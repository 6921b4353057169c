package pgcatalog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Schema is a schema that a user has created.
//
// Unstable: it is for the engine.
type Schema struct {
	Name    string
	Owner   string // "": the session's user
	Comment string
}

// maxSearchPath bounds the schemas in which each name of a statement is looked up.
const maxSearchPath = 100

var pathEntry = regexp.MustCompile(`"(?:[^"]|"")*"|[^",\s]+`)

// searchPath checks the setting. As in PostgreSQL, its schemas need not exist.
func searchPath(value string) (string, error) {
	entries := pathEntry.FindAllString(value, maxSearchPath+1)
	separators := strings.Join(strings.Fields(pathEntry.ReplaceAllString(value, "x")), "")
	if len(entries) > maxSearchPath || separators != strings.TrimSuffix(strings.Repeat("x,", len(entries)), ",") {
		return "", fmt.Errorf("write at most %d names of schemas, with commas between them", maxSearchPath)
	}
	return value, nil
}

// SearchPath returns the schemas of search_path, which need not exist. "$user" counts only if that user has created the schema with its
// name: it is on the default path, so anyone else could redirect the user's statements.
//
// Release 0.3.0 accepted any path with public, and searched only that. So such a path leaves out the schemas that no user has created,
// such as those of captured tables. skipped lists those of them that precede public.
//
// Unstable: it is for the engine.
func (s Session) SearchPath() (path, skipped []syntax.Name) {
	entries := []string{"$user", publicSchema}
	if value, changed := s.Settings["search_path"]; changed {
		entries = pathEntry.FindAllString(value, maxSearchPath)
	}
	for _, entry := range entries {
		switch name := unquote(entry); {
		case name.Text == "":
		case name.Text != "$user":
			path = append(path, name)
		case slices.ContainsFunc(s.Schemas, func(own Schema) bool { return own.Name == s.User && own.Owner == s.User }):
			path = append(path, syntax.Name{Text: s.User, Quoted: true})
		}
	}
	public := slices.IndexFunc(path, func(n syntax.Name) bool { return n.Matches(publicSchema) })
	if public < 0 {
		return path, nil
	}
	skipped = slices.DeleteFunc(slices.Clone(path[:public]), s.declares)
	return slices.DeleteFunc(path, func(n syntax.Name) bool { return !s.declares(n) }), skipped
}

// declares reports whether a schema is built in, or a user has created it.
func (s Session) declares(n syntax.Name) bool {
	return slices.ContainsFunc(schemas, func(builtIn named) bool { return n.Matches(builtIn.name) }) ||
		slices.ContainsFunc(s.Schemas, func(created Schema) bool { return n.Matches(created.Name) })
}

func (c *Catalog) searchesOnlyPublic() bool {
	return len(c.path()) == 1 && c.path()[0].Matches(publicSchema)
}

// markVisible finds, for each name, the relation that comes first on a search path.
func (o *objects) markVisible(path []syntax.Name) {
	first, places := map[string]*class{}, map[*class]int{}
	for _, r := range o.classes {
		r.visible = r.schema == systemSchema
		places[r] = slices.IndexFunc(path, func(s syntax.Name) bool { return s.Matches(r.schema) || s.Matches(publicSchema) && r.bare() })
		if other := first[r.Name]; !r.visible && places[r] >= 0 && (other == nil || places[r] < places[other]) {
			first[r.Name] = r
		}
	}
	for _, r := range first {
		r.visible = true
	}
}

// existingPath lists the schemas of the search path that exist.
func (c *Catalog) existingPath() (names []string) {
	if c.searchesOnlyPublic() { // drivers ask this when they connect, and it needs no list of relations
		return []string{publicSchema}
	}
	for _, entry := range c.path() {
		all := c.objects().schemas
		if i := slices.IndexFunc(all, func(s named) bool { return entry.Matches(s.name) }); i >= 0 && !slices.Contains(names, all[i].name) {
			names = append(names, all[i].name)
		}
	}
	return names
}

func currentSchema(c *Catalog, _ row.Row) any { return orNull(cmp.Or(c.existingPath()...)) }

func currentSchemas(c *Catalog, args row.Row) any {
	names := c.existingPath()
	if args[0].True() && !slices.Contains(names, systemSchema) {
		return slices.Insert(names, 0, systemSchema)
	}
	return names
}

// schema describes an existing schema.
func (c *Catalog) schema(name string) Schema {
	s := Schema{Name: name}
	if i := slices.IndexFunc(c.session.Schemas, func(s Schema) bool { return s.Name == name }); i >= 0 {
		s = c.session.Schemas[i]
	} else if name == publicSchema {
		s.Comment = publicDescription
	}
	s.Owner = cmp.Or(s.Owner, c.session.User)
	return s
}
