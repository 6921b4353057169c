package schemaformat

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// node is a type of a schema in any of the languages. Nodes may be recursive.
type node struct {
	t        row.Type // of an ARRAY, MAP or STRUCT only the Kind; Unknown for null, a union, and what is not supported
	fields   []member
	element  *node
	branches []*node // of a union

	// Of a scalar. A DECIMAL is read as any numeral, such as 150e-2, and written from the form of t.
	read  func(c *cursor) row.Value
	write encoder

	base   string         // Avro: the type without its logical type
	size   int            // Avro: of a fixed
	key    *node          // Protobuf: of a map
	wire   protowire.Type // Protobuf
	absent row.Value      // Protobuf: the value of an absent field without presence
	open   bool           // JSON Schema: an object that takes other properties, or with VARCHAR a place that takes anything
	null   bool           // JSON Schema: it takes null
}

type member struct {
	name string
	*node
	required   bool // it cannot be left out, or be null
	hasDefault bool // Avro
	fallback   any  // Avro: the default
	number     protowire.Number
	implicit   bool   // Protobuf: it has no presence
	packed     bool   // Protobuf
	oneof      string // Protobuf
}

type (
	decoder func(c *cursor) (row.Value, error)
	encoder func(dst []byte, v row.Value) ([]byte, error)
)

// With named types that refer to each other, the compiled size can double with every line of a schema.
const (
	maxNodes  = 20_000
	maxLevels = 16 // of the type that is inferred from a schema
)

var (
	errTooMany = fmt.Errorf("written out it has more than %d fields", maxNodes)
	errNoType  = errors.New("it is null, holds itself, or has no type in SQL")
	errNull    = errors.New("it is NULL, which the schema does not allow there")
)

// budget counts the nodes that are compiled.
type budget int

func (b *budget) spend() error {
	*b++
	if *b > maxNodes {
		return errTooMany
	}
	return nil
}

// natural returns the SQL type that is inferred from a node. Fields without one, such as recursive fields, are omitted.
func (n *node) natural() (row.Type, error) { return new(budget).natural(n, nil) }

func (b *budget) natural(n *node, within []*node) (row.Type, error) {
	if err := b.spend(); err != nil {
		return row.Type{}, err
	}
	if len(within) > 2*maxLevels || slices.Contains(within, n) { // a union with null is a level too
		return row.Type{}, errNoType
	}
	t, within := n.t, append(within, n)
	switch t.Kind {
	case row.Array, row.Map:
		element, err := b.natural(n.element, within)
		return row.Type{Kind: t.Kind, Element: &element}, err
	case row.Struct:
		for _, f := range n.fields {
			if inner, err := b.natural(f.node, within); err == nil && f.name != "" {
				t.Fields = append(t.Fields, row.Column{Name: f.name, Type: inner})
			} else if errors.Is(err, errTooMany) {
				return t, err
			}
		}
		if t.Fields == nil {
			return t, errNoColumns
		}
	case row.Unknown:
		return b.naturalUnion(n, within)
	}
	return t, nil
}

// naturalUnion returns the widest type for a union of numbers, and VARCHAR for any other mix of types.
func (b *budget) naturalUnion(n *node, within []*node) (t row.Type, err error) {
	numbers := []row.Kind{row.Int, row.BigInt, row.Double}
	for _, branch := range n.alternatives() {
		inner, err := b.natural(branch, within)
		switch x, y := slices.Index(numbers, t.Kind), slices.Index(numbers, inner.Kind); {
		case err != nil:
			return t, err
		case t.Kind == row.Unknown || t.Equal(inner):
			t = inner
		case x >= 0 && y >= 0:
			t = row.Of(numbers[max(x, y)])
		default:
			t = row.Of(row.Varchar)
		}
	}
	if t.Kind == row.Unknown {
		return t, errNoType
	}
	return t, nil
}

func (n *node) isNull() bool { return n.base == "null" }

// alternatives returns the branches that are not null.
func (n *node) alternatives() []*node {
	return slices.DeleteFunc(slices.Clone(n.branches), (*node).isNull)
}

// preferred returns the alternatives in the order in which a value of type t tries them.
func (n *node) preferred(t row.Type) []*node {
	var same, others []*node
	for _, branch := range n.alternatives() {
		if branch.t.Kind == t.Kind {
			same = append(same, branch)
		} else {
			others = append(others, branch)
		}
	}
	return append(same, others...)
}

// columnsOf returns the column of each field, or -1. Exact names have priority, and no column has two fields.
func columnsOf(fields []member, columns []row.Column) []int {
	found, taken := slices.Repeat([]int{-1}, len(fields)), make([]bool, len(columns))
	for _, spell := range []func(string) string{strings.Clone, strings.ToLower} {
		free := map[string]int{}
		for i, c := range slices.Backward(columns) {
			if !taken[i] {
				free[spell(c.Name)] = i
			}
		}
		for i, f := range fields {
			if column, ok := free[spell(f.name)]; ok && found[i] < 0 && !taken[column] {
				found[i], taken[column] = column, true
			}
		}
	}
	return found
}

// fitted is columnsOf for writing: every column needs a field, and every required field a column.
func fitted(fields []member, columns []row.Column) ([]int, error) {
	found := columnsOf(fields, columns)
	for i, c := range columns {
		if !slices.Contains(found, i) {
			return nil, fmt.Errorf("the schema has no field %s", c.Name)
		}
	}
	for i, f := range fields {
		if found[i] < 0 && f.required {
			return nil, fmt.Errorf("the field %s is required, and no column has its name", f.name)
		}
	}
	return found, nil
}

// standsAlone reports whether the single column of s is the whole of root, rather than a field of it. The schema overrides the
// declaration: one producer's key is a long, and another's is a record that contains a long.
func standsAlone(root *node, s format.Spec) bool {
	if len(s.Columns) != 1 {
		return false
	}
	if only := root.alternatives(); len(only) == 1 {
		root = only[0]
	}
	named := slices.Contains(columnsOf(root.fields, s.Columns), 0)
	switch root.t.Kind {
	case row.Struct:
		return s.Unwrapped && (s.Columns[0].Type.Kind == row.Struct || !named)
	case row.Map:
		return s.Unwrapped
	}
	return s.Unwrapped || !slices.ContainsFunc(root.branches, func(n *node) bool { return n.t.Kind == row.Struct })
}

// extended returns t with the fields of earlier in their positions, followed by its new fields. A field that keeps its position
// keeps its Protobuf number, and a closed JSON Schema object must still name everything that was written.
func extended(earlier, t row.Type) row.Type {
	switch {
	case earlier.Kind != t.Kind || !t.Nested():
		return t
	case t.Kind != row.Struct:
		return row.Type{Kind: t.Kind, Element: new(extended(*earlier.Element, *t.Element))}
	}
	old := make([]member, len(earlier.Fields))
	for i, f := range earlier.Fields {
		old[i].name = f.Name
	}
	fields, found := slices.Clone(earlier.Fields), columnsOf(old, t.Fields)
	for i, f := range t.Fields {
		if at := slices.Index(found, i); at >= 0 {
			fields[at].Type = extended(fields[at].Type, f.Type)
		} else {
			fields = append(fields, f)
		}
	}
	return row.Type{Kind: row.Struct, Fields: fields}
}

// typeOf returns the type of a whole record of s.
func typeOf(s format.Spec) row.Type {
	if s.Lone() {
		return s.Columns[0].Type
	}
	return row.Type{Kind: row.Struct, Fields: s.Columns}
}

// checkNames rejects names that are not identifiers, as Avro and Protobuf do.
func checkNames(t row.Type) error {
	if t.Element != nil {
		return checkNames(*t.Element)
	}
	for _, f := range t.Fields {
		plain := strings.Map(func(r rune) rune {
			if 'a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9' {
				return r
			}
			return '_'
		}, f.Name)
		if plain == "" || plain[0] <= '9' {
			plain = "_" + plain
		}
		if plain != f.Name {
			return fmt.Errorf("the name %q: it takes the letters A to Z, digits and _; select it AS %s", f.Name, plain)
		}
		if err := checkNames(f.Type); err != nil {
			return err
		}
	}
	return nil
}
