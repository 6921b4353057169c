package pgcatalog

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// reference is a type such as regclass: an OID whose text is the name of its object.
type reference struct {
	noun, undefined string                        // for the error, and its SQLSTATE
	find            func(*Catalog, string) uint32 // 0: there is none
	name            func(*Catalog, uint32) string // "": there is none
}

var references = map[string]reference{
	"regclass":     {"relation", "42P01", (*Catalog).findClass, (*Catalog).className},
	"regtype":      {"type", "42704", (*Catalog).findType, (*Catalog).typeName},
	"regproc":      {"function", "42883", (*Catalog).findProcedure, func(c *Catalog, oid uint32) string { return c.procedure(oid).name }},
	"regnamespace": {"schema", "3F000", (*Catalog).findSchema, (*Catalog).schemaName},
	"regrole":      {"role", "42704", (*Catalog).findRole, func(c *Catalog, oid uint32) string { return nameOf(c.objects().roles, oid) }},
}

// IsReference reports whether t is regclass or a similar type, whose text only a Catalog can write and read.
func IsReference(t row.Type) bool { return t.Kind == row.BigInt && references[t.Postgres].find != nil }

// FormatReference returns the text of an OID. IsReference(t) must hold.
func (c *Catalog) FormatReference(t row.Type, oid uint32) string {
	if oid == 0 {
		return "-"
	}
	return cmp.Or(references[t.Postgres].name(c, oid), strconv.FormatUint(uint64(oid), 10))
}

// ParseReference returns the OID for a name or a number. IsReference(t) must hold. The error is a *syntax.Error.
func (c *Catalog) ParseReference(t row.Type, text string) (uint32, error) {
	if oid, err := strconv.ParseUint(text, 10, 32); err == nil || text == "-" {
		return uint32(oid), nil
	}
	r := references[t.Postgres]
	if oid := r.find(c, text); oid != 0 {
		return oid, nil
	}
	return 0, syntax.Codef(r.undefined, syntax.Pos{}, "%s %.100q does not exist", r.noun, text)
}

// namePart matches one part of a name with dots, and the white space around it.
const namePart = `\s*("(?:[^"]|"")+"|[^".\s]+)\s*`

var (
	qualifiedName = regexp.MustCompile(`^(?:` + namePart + `\.)?` + namePart + `$`)
	withDatabase  = regexp.MustCompile(`^` + namePart + `\.(` + namePart + `\.` + namePart + `)$`)
)

// splitName reads [schema.]name. Both are zero if the text has another form.
func splitName(text string) (schema, name syntax.Name) {
	parts := qualifiedName.FindStringSubmatch(text)
	if parts == nil {
		return schema, name
	}
	return unquote(parts[1]), unquote(parts[2])
}

func unquote(text string) syntax.Name {
	if !strings.HasPrefix(text, `"`) {
		return syntax.Name{Text: text}
	}
	return syntax.Name{Text: strings.ReplaceAll(text[1:len(text)-1], `""`, `"`), Quoted: true}
}

// findClass reads [[database.]schema.]name.
func (c *Catalog) findClass(text string) uint32 {
	if parts := withDatabase.FindStringSubmatch(text); parts != nil && unquote(parts[1]).Matches(c.session.Database) {
		text = parts[2]
	}
	return c.classNamed(splitName(text))
}

func (c *Catalog) classNamed(schema, name syntax.Name) uint32 {
	return c.firstClass(name, func(r *class) bool { return schema.Matches(r.schema) || schema.Text == "" && r.visible })
}

// firstClass prefers the exact spelling, as the binder does.
func (c *Catalog) firstClass(name syntax.Name, fits func(*class) bool) (oid uint32) {
	for _, r := range c.objects().classes {
		if fits(r) && name.Matches(r.Name) && (oid == 0 || name.Text == r.Name) {
			oid = r.oid
		}
	}
	return oid
}

// bare reports whether its name alone means the relation where public is searched, and in a stored query.
func (c *class) bare() bool { return c.schema != standardSchema && !c.Qualified }

func (c *Catalog) className(oid uint32) string {
	switch r := c.objects().byOID[oid]; {
	case r == nil:
		return ""
	case r.visible:
		return quote(r.Name)
	default:
		return quote(r.schema) + "." + quote(r.Name)
	}
}

var (
	typeModifier = regexp.MustCompile(`\([\d\s,]+\)`)
	typeAliases  = map[string]string{"int": "int4", "float": "float8", "decimal": "numeric", "char": "bpchar"}
)

func (*Catalog) findType(text string) uint32 {
	text = strings.Join(strings.Fields(typeModifier.ReplaceAllString(strings.ToLower(text), "")), " ")
	text = strings.TrimPrefix(strings.TrimPrefix(text, systemSchema+"."), `"`+systemSchema+`".`)
	text, array := strings.CutSuffix(text, "[]")
	text = strings.Trim(cmp.Or(typeAliases[text], text), `"`)
	for _, p := range types {
		switch {
		case p.name != text && p.standardName != text:
		case array:
			return p.arrayOID
		default:
			return p.oid
		}
	}
	return 0
}

func (*Catalog) typeName(oid uint32) string {
	if p := typesByOID[oid]; p != nil {
		return p.standardName
	}
	return ""
}

func (c *Catalog) findProcedure(text string) uint32 {
	schema, name := splitName(text)
	for _, p := range c.procedures() {
		if name.Matches(p.name) && (schema.Text == "" || schema.Matches(nameOf(schemas, p.schema))) {
			return p.oid
		}
	}
	return 0
}

func (c *Catalog) findSchema(text string) uint32 { return findNamed(c.objects().schemas, text) }

func (c *Catalog) schemaName(oid uint32) string { return nameOf(c.objects().schemas, oid) }

func (c *Catalog) findRole(text string) uint32 { return findNamed(c.objects().roles, text) }

func findNamed(all []named, text string) uint32 {
	schema, name := splitName(text)
	for _, n := range all {
		if schema.Text == "" && name.Matches(n.name) {
			return n.oid
		}
	}
	return 0
}
