package columns

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Row is what a record has for a table.
type Row struct {
	Members data.Object
	// Schema describes Members. For a Plain row it is a hint: the types that the source has now, or nil.
	Schema *data.Schema
	Plain  bool // its trees have the types of JSON
	Change bool // it is a captured row, which may have placeholders for unchanged values
	// Envelope means that the captured rows, which Types describes, are among its members.
	Envelope bool

	Notes map[string]change.Note
	Types map[string]string // of change.HeaderTypes
	// Captured means that a connector of this project has written the record, and so Types.
	Captured bool

	Key    []byte          // for the column Key, or nil
	Record *connect.Record // for the other added columns; nil if the row only identifies another one
}

// typeOf returns what Types says about a member.
func (r *Row) typeOf(name string) string {
	if r.Envelope {
		return ""
	}
	return r.Types[name]
}

// isText reports whether a member has no hint, and Types would have said so if its strings were bytes.
func (r *Row) isText(i int) bool {
	name := r.Members[i].Name
	return r.Plain && r.Captured && !r.Envelope && r.Types[name] != typeBytes && memberSchema(r.Schema, i, name) == nil
}

// Loss is a value that its column does not hold exactly.
type Loss struct {
	Column string // which the table may lack after LostEmpty
	What   string // what has happened to it
}

// LostEmpty is the kind of Loss of an array or an object that has no value to give it a type.
const LostEmpty = "written null in place of an empty array or object"

// LostBytes is the kind of Loss of a string that is stored as it is, and may stand for bytes.
const LostBytes = "written text that may be base64, because the database has or had bytes there"

// LostDouble is the kind of Loss of a number whose digits a double does not keep.
const LostDouble = "rounded a number to a double"

// The other kinds of Loss.
const (
	lostSpecial = "written null in place of NaN, an infinity or a zero date"
	lostDigits  = "rounded a number to 18 decimal places"
	lostNanos   = "cut a time to microseconds"
	lostRange   = "written null in place of a time after the year 290000"
	lostShape   = "flattened an array that has several dimensions or does not start at 1"
)

// Encoder encodes rows for one version of a table's columns.
type Encoder struct {
	// These describe the last row.
	Losses  []Loss
	Untyped []string // its members without a column, which have no value for one; also those of a hinted struct
	Guessed []string // its fields whose strings were decoded as base64 although Types does not name them
	Unsent  bool     // it has a cell.Value that is Unsent
	Values  int      // how many it has in a file, where a null struct is a null in each of its columns

	root     node
	plain    bool
	column   int
	types    map[string]string // Row.Types
	isBase64 bool              // they say that the strings of the present member are bytes
	isText   bool              // see Row.isText
	member   string            // the present field of the captured row; "" in a struct below that
	envelope bool              // Row.Envelope
	text     []byte
}

// node is a field with the state to encode it.
type node struct {
	field     *iceberg.Field
	isJSON    bool
	isOwn     bool // the sink adds this column
	isEarlier bool // see IsEarlier
	leaves    int  // its primitive parts, or 1
	parts     []node

	// Of a struct.
	byName  map[string]int
	members []int // for each field, the index of its member in the present object, or -1
}

// typeBytes is a value of change.HeaderTypes.
const typeBytes = "bytes"

// maxValues bounds Encoder.Values. A short array of empty objects would otherwise take the memory of all fields that its column has.
const maxValues = 1 << 20

var (
	errNoColumn   = errors.New("the table has no column for it")
	errManyValues = fmt.Errorf("with the nulls for the fields that it lacks, the record has more than %d values: split it", maxValues)
)

// NewEncoder returns an encoder for these columns.
func NewEncoder(fields []iceberg.Field) *Encoder {
	e := &Encoder{root: newNode(&iceberg.Field{Type: iceberg.Type{Kind: iceberg.Struct, Fields: fields}}, false)}
	for _, name := range []string{Key, Partition, Offset, Timestamp} {
		if i, ok := e.root.byName[name]; ok {
			e.root.parts[i].isOwn = true
			delete(e.root.byName, name)
		}
	}
	return e
}

func newNode(f *iceberg.Field, inJSON bool) node {
	n := node{field: f, isJSON: inJSON || f.Doc == docJSON, byName: map[string]int{}, members: make([]int, len(f.Type.Fields))}
	for i := range f.Type.Fields {
		part := &f.Type.Fields[i]
		isLast := i == len(f.Type.Fields)-1 // an element or a value
		n.parts, n.byName[part.Name] = append(n.parts, newNode(part, n.isJSON && f.Type.Kind != iceberg.Struct && isLast)), i
		n.leaves += n.parts[i].leaves
		n.parts[i].isEarlier = IsEarlier(*part)
	}
	n.leaves = max(n.leaves, 1)
	return n
}

// Append appends a row in the encoding of package cell. After an error, Evolve may find columns that take the row.
func (e *Encoder) Append(dst []byte, r *Row) ([]byte, error) {
	if r.Key != nil && !slices.ContainsFunc(e.root.parts, func(n node) bool { return n.isOwn && n.field.Name == Key }) {
		return dst, typed.In(Key, errNoColumn)
	}
	return e.appendColumns(dst, r)
}

func (e *Encoder) appendColumns(dst []byte, r *Row) (_ []byte, err error) {
	e.Losses, e.Untyped, e.Unsent, e.Values, e.plain = e.Losses[:0], e.Untyped[:0], false, 0, r.Plain
	e.types, e.envelope, e.Guessed = r.Types, r.Envelope, e.Guessed[:0]
	if err := e.match(&e.root, r.Members, r.Schema); err != nil {
		return dst, err
	}
	dst = cell.Open(dst)
	for i := range e.root.parts {
		n, at := &e.root.parts[i], e.root.members[i]
		switch e.column = i; {
		case n.isOwn:
			dst = appendOwn(dst, n.field.Name, r)
		case at < 0 && r.Record == nil:
			dst = cell.AppendNull(dst)
		case at < 0:
			dst, err = appendNull(dst, n)
		default:
			m := &r.Members[at]
			e.isBase64, e.isText, e.member = r.Plain && r.typeOf(m.Name) == typeBytes, r.Captured && r.isText(at), m.Name
			dst, err = e.appendColumn(dst, n, data.Value{Schema: memberSchema(r.Schema, at, m.Name), Tree: m.Value}, r, m.Name)
		}
		if err != nil {
			return dst, typed.In(n.field.Name, err)
		}
	}
	return cell.Close(dst), nil
}

func appendOwn(dst []byte, column string, r *Row) []byte {
	switch {
	case column == Key && r.Key != nil:
		return cell.AppendBytes(dst, r.Key)
	case r.Record == nil:
	case column == Partition:
		return cell.AppendInt(dst, int64(r.Record.Place.Number))
	case column == Offset:
		return cell.AppendInt(dst, int64(r.Record.Place.Offset))
	case column == Timestamp && !r.Record.Time.IsZero() && isRepresentable(r.Record.Time):
		return cell.AppendInt(dst, r.Record.Time.UnixMicro())
	}
	return cell.AppendNull(dst)
}

// match finds the member of each field of a struct.
func (e *Encoder) match(n *node, o data.Object, s *data.Schema) error {
	for i := range n.members {
		n.members[i] = -1
	}
	for i := range o {
		name, at, found := o[i].Name, i, true
		if inPlace := i < len(n.parts) && n.parts[i].field.Name == name && !n.parts[i].isOwn; !inPlace {
			if n == &e.root {
				name = NameOf(name)
			}
			at, found = n.byName[name]
		}
		switch {
		case found && n == &e.root && n.parts[at].isEarlier:
			return typed.In(name, errNoColumn)
		case found && n.members[at] >= 0:
			return typed.In(name, errors.New("two fields lead to this column: rename one with the transform ReplaceField"))
		case found:
			n.members[at] = i
		case revealsType(o[i].Value), e.plain && memberSchema(s, i, o[i].Name) != nil:
			return typed.In(o[i].Name, errNoColumn)
		case n == &e.root:
			if e.Untyped = append(e.Untyped, o[i].Name); o[i].Value != nil && len(e.Losses) == 0 { // a record may have many names
				e.Losses = append(e.Losses, Loss{name, LostEmpty})
			}
		default:
			if e.plain && s != nil {
				e.Untyped = append(e.Untyped, o[i].Name)
			}
			if o[i].Value != nil {
				e.lose(LostEmpty)
			}
		}
	}
	return nil
}

// appendColumn applies what change data capture says about a value beside its tree.
func (e *Encoder) appendColumn(dst []byte, n *node, v data.Value, r *Row, name string) ([]byte, error) {
	if !r.Change && r.Notes == nil {
		return e.appendValue(dst, n, v)
	}
	note := r.Notes[name]
	if note.Text == change.Unavailable || isPlaceholder(v.Tree) {
		e.Unsent = true
		return cell.AppendUnsent(dst), nil
	}
	elements, isArray := v.Tree.([]any)
	if !isArray || n.field.Type.Kind != iceberg.List || note.Bounds == nil && note.Elements == nil {
		return e.appendNoted(dst, n, v, note.Text)
	}
	if note.Bounds != nil {
		e.lose(lostShape)
		for range len(note.Bounds) - 1 {
			elements = flattened(elements)
		}
	}
	dst = cell.Open(dst)
	for i, element := range elements {
		var err error
		if dst, err = e.appendNoted(dst, &n.parts[0], v.Element(element), note.Elements[i]); err != nil {
			return dst, err
		}
	}
	return cell.Close(dst), nil
}

func isPlaceholder(tree any) bool {
	switch tree.(type) {
	case string, []byte, []any:
		_, is := change.Available(data.Value{Tree: data.Object{{Value: tree}}})
		return is
	}
	return false
}

// flattened removes one level of nesting, if all elements have it.
func flattened(elements []any) (flat []any) {
	for _, element := range elements {
		inner, ok := element.([]any)
		if !ok {
			return elements
		}
		flat = append(flat, inner...)
	}
	return flat
}

func (e *Encoder) appendNoted(dst []byte, n *node, v data.Value, note string) ([]byte, error) {
	switch {
	case v.Tree != nil || note == "" || note == change.JSONString:
	case note == change.JSONNull && n.field.Type.Kind == iceberg.String:
		return cell.AppendBytes(dst, "null"), nil
	default:
		e.lose(lostSpecial)
	}
	return e.appendValue(dst, n, v)
}

func (e *Encoder) lose(what string) {
	if l := (Loss{e.root.parts[e.column].field.Name, what}); !slices.Contains(e.Losses, l) {
		e.Losses = append(e.Losses, l)
	}
}

func appendNull(dst []byte, n *node) ([]byte, error) {
	if n.field.Required {
		return dst, errors.New("it is null, and the table requires a value")
	}
	return cell.AppendNull(dst), nil
}

func (e *Encoder) appendValue(dst []byte, n *node, v data.Value) (_ []byte, err error) {
	kind := n.field.Type.Kind
	if v.Tree == nil || kind != iceberg.Struct { // a list counts too, since it may be empty
		if e.Values += n.leaves; e.Values > maxValues {
			return dst, errManyValues
		}
	}
	if v.Tree == nil {
		return appendNull(dst, n)
	}
	if kind < iceberg.Struct {
		return e.appendPrimitive(dst, n, v)
	}
	dst = cell.Open(dst)
	switch tree := v.Tree.(type) {
	case []any:
		for i := 0; kind == iceberg.List && err == nil && i < len(tree); i++ {
			dst, err = e.appendValue(dst, &n.parts[0], v.Element(tree[i]))
		}
		if kind == iceberg.List {
			return cell.Close(dst), err
		}
	case data.Map:
		if kind == iceberg.Map {
			return e.appendEntries(dst, n, v, tree)
		}
	case data.Object:
		if kind == iceberg.Struct {
			return e.appendMembers(dst, n, v.Schema, tree)
		}
		if kind == iceberg.Map {
			entries := make(data.Map, len(tree))
			for i, m := range tree {
				entries[i] = data.Entry{Key: m.Name, Value: m.Value}
			}
			return e.appendEntries(dst, n, data.Value{}, entries)
		}
	}
	return dst, misfit(n, v)
}

func (e *Encoder) appendMembers(dst []byte, n *node, s *data.Schema, o data.Object) (_ []byte, err error) {
	if err := e.match(n, o, s); err != nil {
		return dst, err
	}
	isRow := e.envelope && n == &e.root.parts[e.column]
	for i, at := range n.members {
		var v data.Value
		if e.isText, e.member = false, ""; at >= 0 {
			if v = (data.Value{Schema: memberSchema(s, at, o[at].Name), Tree: o[at].Value}); isRow {
				e.member = o[at].Name
			}
		} else if isEmptyStruct(s) && n.parts[i].field.Name == fieldEmpty {
			v.Tree = true
		}
		e.isBase64 = at >= 0 && e.plain && s != nil && e.types[o[at].Name] == typeBytes // a hinted struct is the row of an envelope
		if dst, err = e.appendValue(dst, &n.parts[i], v); err != nil {
			return dst, typed.In(n.parts[i].field.Name, err)
		}
	}
	return cell.Close(dst), nil
}

func (e *Encoder) appendEntries(dst []byte, n *node, v data.Value, entries data.Map) (_ []byte, err error) {
	var keySchema *data.Schema
	if v.Schema != nil {
		keySchema = v.Schema.Key
	}
	for _, entry := range entries {
		if dst, err = e.appendValue(dst, &n.parts[0], data.Value{Schema: keySchema, Tree: entry.Key}); err == nil {
			dst, err = e.appendValue(dst, &n.parts[1], v.Element(entry.Value))
		}
		if err != nil {
			return dst, err
		}
	}
	return cell.Close(dst), nil
}

func misfit(n *node, v data.Value) error {
	return fmt.Errorf("%s does not fit the type %s", typed.Kind(v.Tree), n.field.Type)
}
