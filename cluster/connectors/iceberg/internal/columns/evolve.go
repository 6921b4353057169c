package columns

// Evolve merges the type that a row needs into the type that its column has:
//
//	column           row              result
//	none             string           a new optional column
//	int              long             long, with the same ID
//	long             int              long
//	decimal(9, 2)    decimal(12, 2)   decimal(12, 2)
//	long             plain JSON 9.5   double, with a new ID: Iceberg cannot widen that, so the table is rewritten
//	int              string           a Conflict, or a new column beside the renamed one
//
// A row with a schema needs the types of that schema, also for its nulls. A row of plain JSON changes only the columns that reject its
// values. It then needs the type of its hint if that takes the value, and otherwise an inferred one.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Options are the user's choices for evolution.
type Options struct {
	Rename          bool // a column whose declared type conflicts is renamed, and a new column gets its name
	NumericAsString bool // a new column for decimals without a scale has strings
	// IsUnused reports whether a column has no values and no other use, so that Rename replaces it. It may be nil.
	IsUnused func(iceberg.Field) bool
}

// Conflict is the error about a column that a schema or a hint gives an incompatible type. All later rows would fail too.
type Conflict struct {
	Column  string
	Has, Is iceberg.Type
}

// Error names the column and both types.
func (c *Conflict) Error() string {
	return fmt.Sprintf("the column %.200q has the type %s, and the record needs %s", c.Column, c.Has, c.Is)
}

// IsTextInUnbounded reports whether a column for decimals without a scale gets text.
func (c *Conflict) IsTextInUnbounded() bool {
	return c.Is.Kind == iceberg.String && c.Has.Precision == unbounded.Precision && c.Has.Scale == unbounded.Scale
}

// Evolved is the result of Evolve.
type Evolved struct {
	Fields  []iceberg.Field
	LastID  int
	Retyped bool // a long has become a double; see Retype
}

type evolution struct {
	Options
	plain   bool
	retyped bool
	budget  int
}

// Evolve returns the columns for the rows so far and for one more. The result may still reject that row. lastID is the highest field ID
// that the table has ever had. Error: a *Conflict, or another one if only this row is at fault.
func Evolve(fields []iceberg.Field, lastID int, r *Row, o Options) (Evolved, error) {
	e := evolution{Options: o, budget: 100 * maxFields}
	fields = slices.Clone(fields)
	vacateNames(fields, r)
	for i, m := range r.Members {
		var err error
		if fields, err = e.column(fields, r, i); err != nil {
			return Evolved{}, err
		}
		if m.Name == "" && (!r.Plain || revealsType(m.Value)) {
			return Evolved{}, errors.New("a field has an empty name: rename it with the transform ReplaceField")
		}
	}
	own := []iceberg.Field{
		{Name: Key, Type: iceberg.Type{Kind: iceberg.String}}, {Name: Partition, Type: iceberg.Type{Kind: iceberg.Int}},
		{Name: Offset, Type: iceberg.Type{Kind: iceberg.Long}}, {Name: Timestamp, Type: iceberg.Type{Kind: iceberg.TimestampTZ}},
	}
	for _, f := range own {
		if at := Index(fields, f.Name); at < 0 && (f.Name != Key || r.Key != nil) {
			fields = append(fields, f)
		} else if at >= 0 && fields[at].Type.Kind != f.Type.Kind {
			return Evolved{}, &Conflict{f.Name, fields[at].Type, f.Type}
		}
	}
	names := map[string]bool{}
	fields, err := numbered(fields, "", &lastID, names)
	if e.budget < 0 || len(names) > maxFields {
		err = errManyFields
	}
	return Evolved{fields, lastID, e.retyped}, err
}

// Index returns the position of the field with a name, or -1.
func Index(fields []iceberg.Field, name string) int {
	return slices.IndexFunc(fields, func(f iceberg.Field) bool { return f.Name == name })
}

// column evolves the column of one member. It changes fields.
func (e *evolution) column(fields []iceberg.Field, r *Row, i int) ([]iceberg.Field, error) {
	m := r.Members[i]
	at, schema := Index(fields, NameOf(m.Name)), memberSchema(r.Schema, i, m.Name)
	if r.Plain && at >= 0 && takes(fields[at], r, i) {
		return fields, nil
	}
	needed, isDeclared := e.declared(schema), true
	e.plain = false
	if r.Plain && (!isTyped(needed) || !takes(needed, r, i)) {
		_, isNumber := decimalOf(data.Value{Tree: m.Value})
		if at < 0 && isNumber && needed.Type.Kind == iceberg.Decimal { // a value that is too large says nothing about the others
			return append(fields, named(needed, NameOf(m.Name))), nil
		}
		e.plain = true
		needed, isDeclared = e.despiteHint(m, schema, r), schema != nil || r.typeOf(m.Name) == typeBytes
		e.plain = schema == nil || schema.Type == data.TypeStruct // a hint may only lack a field that has been dropped since
		if at >= 0 && r.isText(i) && hasBytes(fields[at]) {
			isDeclared, e.plain = true, false
		}
	}
	if needed = named(needed, NameOf(m.Name)); at < 0 {
		if isTyped(needed) {
			fields = append(fields, needed)
		}
		return fields, nil
	}
	wasRetyped := e.retyped
	merged, err := e.merge(fields[at], needed)
	if err == nil && e.plain && schema != nil && !takes(merged, r, i) && takes(needed, r, i) { // as for text in a date of an envelope's row
		if _, err = new(evolution).merge(fields[at], needed); err != nil {
			e.retyped = wasRetyped
		}
	}
	switch isRenamed := hasEarlier(fields, needed); {
	case err == nil:
		fields[at] = merged
	case !isDeclared:
		// %v: it is no Conflict.
		return nil, fmt.Errorf("%v, unlike an earlier record: cast the field to the column's type with a transform, or give it another "+
			"type that way and build the table again", err)
	case !e.Rename:
		return nil, err
	case e.IsUnused != nil && e.IsUnused(fields[at]):
		fields[at] = needed
	case isRenamed && fields[at].Type.Kind == iceberg.String && !r.Plain:
	case isRenamed && fields[at].Type.Kind == iceberg.String && fields[at].Doc == "":
		fields[at].Doc = docMixed
	default:
		if isRenamed { // two types take turns, and would add a column each time. A string holds the values of both
			if needed = named(primitive(iceberg.String), needed.Name); r.Plain {
				needed.Doc = docMixed
			}
		}
		fields[at] = asEarlier(fields[at], fields, r)
		fields = append(fields, needed)
	}
	return fields, nil
}

// hasBytes reports whether a column has bytes, or lists of them.
func hasBytes(f iceberg.Field) bool {
	return f.Type.Kind == iceberg.Binary || f.Type.Kind == iceberg.List && hasBytes(f.Type.Fields[0])
}

// takes reports whether a field holds a member of a plain row.
func takes(f iceberg.Field, r *Row, i int) bool {
	f.Name = NameOf(r.Members[i].Name)
	one := Row{
		Members: r.Members[i : i+1], Schema: r.Schema, Plain: true, Notes: r.Notes, Types: r.Types, Envelope: r.Envelope, Captured: r.Captured,
	}
	_, err := NewEncoder([]iceberg.Field{f}).appendColumns(nil, &one)
	return err == nil
}

// despiteHint returns the field for a member that has no hint, or does not fit it. An envelope's row keeps the hints that fit.
func (e *evolution) despiteHint(m data.Member, hint *data.Schema, r *Row) iceberg.Field {
	members, isObject := m.Value.(data.Object)
	if !isObject || hint == nil || hint.Type != data.TypeStruct {
		return e.inferred(withType(m.Value, r.typeOf(m.Name)))
	}
	row, fields := &Row{Members: members, Schema: hint, Types: r.Types}, make([]iceberg.Field, len(members))
	for i, part := range members {
		if fields[i] = e.declared(memberSchema(hint, i, part.Name)); !isTyped(fields[i]) || !takes(fields[i], row, i) {
			fields[i] = e.inferred(withType(part.Value, row.typeOf(part.Name)))
		}
		fields[i].Name = part.Name
	}
	return structOf(fields)
}

func named(f iceberg.Field, name string) iceberg.Field {
	f.Name = name
	return f
}

// withType returns a tree of the type that the header ms-types gives the strings of a field.
func withType(tree any, name string) any {
	example, known := map[string]any{typeBytes: []byte{}, "float": 0.0}[name]
	if _, isArray := tree.([]any); known && isArray {
		return []any{example}
	} else if known {
		return example
	}
	return tree
}

// merge returns a field that holds the values of both.
func (e *evolution) merge(has, needed iceberg.Field) (_ iceberg.Field, err error) {
	was, is := has.Type, needed.Type
	switch {
	case !isTyped(has):
		return needed, nil
	case !isTyped(needed), e.plain && has.Doc == docJSON && was.Kind == iceberg.String, e.absorbs(was, is):
	case was.Kind == iceberg.Int && is.Kind == iceberg.Long, was.Kind == iceberg.Float && is.Kind == iceberg.Double:
		has.Type = is
	case was.Kind == iceberg.Long && is.Kind == iceberg.Double && e.plain:
		e.retyped = e.retyped || has.ID != 0
		has.ID, has.Type = 0, is
	case was.Kind == iceberg.Decimal && is.Kind == iceberg.Decimal && is.Scale <= was.Scale:
		has.Type.Precision = min(max(was.Precision, is.Precision-is.Scale+was.Scale), iceberg.MaxPrecision)
	case was.Kind == is.Kind && was.IsNested():
		has.Type.Fields, err = e.mergeParts(was.Fields, is.Fields)
		if c, ok := errors.AsType[*Conflict](err); ok && has.Name != "" {
			c.Column = has.Name + "." + c.Column
		}
	default:
		err = &Conflict{has.Name, was, is}
	}
	return has, err
}

func (e *evolution) mergeParts(has, needed []iceberg.Field) (_ []iceberg.Field, err error) {
	has = slices.Clone(has)
	for i, f := range needed {
		if i >= len(has) || has[i].Name != f.Name {
			i = Index(has, f.Name)
		}
		if i < 0 {
			if has = append(has, f); len(has) > maxFields {
				e.budget = -1
				break
			}
		} else if has[i], err = e.merge(has[i], f); err != nil {
			return nil, err
		}
	}
	return has, nil
}

// absorbs reports whether a column stays as it is for the values of another type. The encoder rejects those that it cannot hold.
func (e *evolution) absorbs(column, of iceberg.Type) bool {
	is := func(kinds ...iceberg.Kind) bool { return slices.Contains(kinds, of.Kind) }
	isNumber := is(iceberg.Long, iceberg.Double, iceberg.Decimal)
	switch column.Kind {
	case iceberg.Long:
		return is(iceberg.Int, iceberg.Long)
	case iceberg.Float:
		return is(iceberg.Float) || e.plain && is(iceberg.String) // NaN
	case iceberg.Double:
		return is(iceberg.Int, iceberg.Float, iceberg.Double) || e.plain && (isNumber || is(iceberg.String))
	case iceberg.Decimal:
		return is(iceberg.Int, iceberg.Long) || e.plain && (isNumber || is(iceberg.String))
	case iceberg.Time, iceberg.UUID:
		return is(iceberg.String)
	case iceberg.Date, iceberg.Timestamp, iceberg.TimestampTZ:
		return is(column.Kind) || e.plain && is(iceberg.String)
	case iceberg.Fixed, iceberg.Binary:
		return is(iceberg.Binary) || e.plain && is(iceberg.String)
	case iceberg.Map:
		return e.plain && is(iceberg.Struct)
	}
	return is(column.Kind) && !column.IsNested()
}

// maxNameBytes bounds a field's name with the names above it, since each version of the schema is in the table's metadata.
const maxNameBytes = 512

// numbered gives new fields their IDs. names collects the full names of all, which readers compare without regard to case.
func numbered(fields []iceberg.Field, above string, lastID *int, names map[string]bool) (_ []iceberg.Field, err error) {
	fields = slices.Clone(fields)
	for i := 0; err == nil && i < len(fields); i++ {
		f := &fields[i]
		name := above + f.Name
		switch taken := names[strings.ToLower(name)]; {
		case f.ID != 0 && !taken:
		case len(name) > maxNameBytes:
			return nil, fmt.Errorf("the name of the field %.100q has more than %d bytes", name, maxNameBytes)
		case taken || f.Name == "":
			return nil, fmt.Errorf("readers cannot tell the field %.100q from another: rename it with the transform ReplaceField", name)
		default:
			*lastID++
			f.ID = *lastID
		}
		names[strings.ToLower(name)] = true
		f.Type.Fields, err = numbered(f.Type.Fields, name+".", lastID, names)
	}
	return fields, err
}

// memberSchema returns the schema of a struct's member, which is usually at the same index, or nil.
func memberSchema(s *data.Schema, i int, name string) *data.Schema {
	if s == nil {
		return nil
	}
	if i >= len(s.Fields) || s.Fields[i].Name != name {
		if i = s.Index(name); i < 0 {
			return nil
		}
	}
	return s.Fields[i].Schema
}
