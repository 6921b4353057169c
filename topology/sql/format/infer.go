package format

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// The bounds of what is inferred.
const (
	maxColumns     = 1000 // with the fields of all structs
	maxFields      = 200  // an object with more names has data in its names, and is a MAP
	maxInferLevels = 12   // deeper values are VARCHAR, as their JSON
)

// Infer infers the columns of JSON objects, in order of first appearance. Integers are BIGINT, or DECIMAL if they are too large;
// other numbers are DOUBLE, objects STRUCT and arrays ARRAY. A field with mixed types, or that is always null, is VARCHAR. Names
// that differ only in case are one column, unless one object has both. Nil values are ignored; more than half of the others must
// be objects.
func Infer(values [][]byte) ([]row.Column, error) {
	var all guess
	var objects, others int
	var firstFault error
	for _, b := range values {
		if b == nil {
			continue
		}
		raw, err := objectOf(b)
		if err != nil {
			others, firstFault = others+1, cmp.Or(firstFault, err)
			continue
		}
		objects++
		all.see(raw, 0)
	}
	switch {
	case objects+others == 0:
		return nil, errors.New("no record has a value")
	case objects <= others:
		return nil, fmt.Errorf("%d of %d records are no JSON objects; of the first: %w", others, objects+others, firstFault)
	case len(all.fields) == 0:
		return nil, errors.New("the records are JSON objects without fields")
	}
	columns := all.columns()
	if countColumns(columns) > maxColumns {
		return nil, fmt.Errorf("the records have more than %d different fields", maxColumns)
	}
	return columns, nil
}

func objectOf(b []byte) (string, error) {
	text, err := textOf(b)
	if err != nil {
		return "", err
	}
	p := jsonscan.New(text)
	raw := p.Value(0)
	if err := endOf(&p); err != nil {
		return "", err
	}
	if raw[0] != '{' {
		return "", errors.New("it is " + kindOf(raw))
	}
	return raw, nil
}

// guess is the type seen so far at one path of the records.
type guess struct {
	name    string
	kind    row.Kind
	element *guess
	fields  []*guess
	byName  map[string][]*guess // in lower case
}

func (g *guess) see(raw string, depth int) {
	kind := kindIn(raw)
	if kind == row.Unknown {
		return
	}
	numbers := []row.Kind{row.BigInt, row.Decimal, row.Double}
	switch a, b := slices.Index(numbers, g.kind), slices.Index(numbers, kind); {
	case a >= 0 && b >= 0:
		g.kind = numbers[max(a, b)]
	case g.kind != row.Unknown && g.kind != kind, depth >= maxInferLevels && (kind == row.Array || kind == row.Struct):
		g.kind = row.Varchar
	default:
		g.kind = kind
	}
	p := jsonscan.New(raw)
	switch g.kind {
	case row.Array:
		g.element = cmp.Or(g.element, &guess{})
		for more := p.Open(']'); more; more = p.More(']') {
			g.element.see(p.Value(0), depth+1)
		}
	case row.Struct:
		g.seeObject(raw, depth)
	}
}

func (g *guess) seeObject(raw string, depth int) {
	if g.byName == nil {
		g.byName = map[string][]*guess{}
	}
	here := map[string]bool{}
	p := jsonscan.New(raw)
	for more := p.Open('}'); more; more = p.More('}') {
		here[p.Name()] = true
		p.Value(0)
	}
	p = jsonscan.New(raw)
	for more := p.Open('}'); more && len(g.fields) <= maxColumns; more = p.More('}') {
		name, value := p.Name(), p.Value(0)
		if name == "" { // no statement could name it
			continue
		}
		lower := strings.ToLower(name)
		alike := g.byName[lower]
		i := slices.IndexFunc(alike, func(f *guess) bool { return f.name == name })
		if i < 0 && len(alike) > 0 && !here[alike[0].name] { // a reader takes it for the first of them too
			i = 0
		}
		if i < 0 {
			f := &guess{name: strings.Clone(name)}
			i, g.byName[lower], g.fields = len(alike), append(alike, f), append(g.fields, f)
		}
		g.byName[lower][i].see(value, depth+1)
	}
}

var wholeDecimal = row.Type{Kind: row.Decimal, Precision: row.MaxPrecision}

func kindIn(raw string) row.Kind {
	switch raw[0] {
	case 'n':
		return row.Unknown
	case '{':
		return row.Struct
	case '[':
		return row.Array
	case '"':
		return row.Varchar
	case 't', 'f':
		return row.Boolean
	}
	types := []row.Type{row.Of(row.BigInt), wholeDecimal, row.Of(row.Double)}
	if strings.ContainsAny(raw, ".eE") {
		types = types[2:]
	}
	for _, t := range types {
		if _, err := row.ParseText(t, raw); err == nil {
			return t.Kind
		}
	}
	return row.Varchar
}

func (g *guess) columns() []row.Column {
	columns := make([]row.Column, len(g.fields))
	for i, f := range g.fields {
		columns[i] = row.Column{Name: f.name, Type: f.typeOf()}
	}
	return columns
}

func (g *guess) typeOf() row.Type {
	switch {
	case g.kind == row.Decimal:
		return wholeDecimal
	case g.kind == row.Array:
		return row.ArrayOf(g.element.typeOf())
	case g.kind == row.Struct && (len(g.fields) == 0 || len(g.fields) > maxFields):
		return row.MapOf(row.Of(row.Varchar))
	case g.kind == row.Struct:
		return row.Type{Kind: row.Struct, Fields: g.columns()}
	}
	return row.Of(cmp.Or(g.kind, row.Varchar))
}

func countColumns(columns []row.Column) int {
	n := len(columns)
	for _, c := range columns {
		t := c.Type
		for t.Element != nil {
			t = *t.Element
		}
		n += countColumns(t.Fields)
	}
	return n
}
