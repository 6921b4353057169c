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

// Inference keeps a tree of guesses, one for each path in the records, and widens a guess with each value that it sees
// there. NULL changes nothing. Numbers widen from BIGINT over DECIMAL to DOUBLE, and any other mixture becomes VARCHAR,
// which can hold any JSON as text.
//
//	{"id": 1, "tags": ["a"], "x": true}                 id BIGINT, tags ARRAY<VARCHAR>, x BOOLEAN
//	{"ID": 2.5, "tags": null, "x": 7, "geo": {}}        id DOUBLE, tags ARRAY<VARCHAR>, x VARCHAR, geo a MAP of VARCHAR
//
// Special cases:
//   - ID goes to the column id, because the reader ignores case if no name is exact. An object that has both gives two
//     columns.
//   - An object that never has a field cannot be a STRUCT, and one with more than maxFields has data in its names. Both
//     are a MAP.
//   - A field with an empty name is left out, since no statement could name it.
//   - A few records that are no objects are skipped, so that one bad record does not hide a topic's columns.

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
			others++
			firstFault = cmp.Or(firstFault, err)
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

// objectOf returns the text of a value that is one valid JSON object.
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

// see widens g so that it fits a further value, which is valid JSON.
func (g *guess) see(raw string, depth int) {
	kind := kindIn(raw)
	if kind == row.Unknown {
		return
	}
	numbers := []row.Kind{row.BigInt, row.Decimal, row.Double}
	rankSoFar := slices.Index(numbers, g.kind)
	rank := slices.Index(numbers, kind)
	mixed := g.kind != row.Unknown && g.kind != kind
	tooDeep := depth >= maxInferLevels && (kind == row.Array || kind == row.Struct)
	switch {
	case rankSoFar >= 0 && rank >= 0:
		g.kind = numbers[max(rankSoFar, rank)]
	case mixed, tooDeep:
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
	inObject := map[string]bool{} // a first pass, since the other spelling of a name may come later
	p := jsonscan.New(raw)
	for more := p.Open('}'); more; more = p.More('}') {
		inObject[p.Name()] = true
		p.Value(0)
	}
	p = jsonscan.New(raw)
	for more := p.Open('}'); more && len(g.fields) <= maxColumns; more = p.More('}') {
		name := p.Name()
		value := p.Value(0)
		if name == "" {
			continue
		}
		lower := strings.ToLower(name)
		alike := g.byName[lower]
		i := slices.IndexFunc(alike, func(f *guess) bool { return f.name == name })
		if isOtherSpelling := i < 0 && len(alike) > 0 && !inObject[alike[0].name]; isOtherSpelling {
			i = 0 // a reader takes it for the first of them too
		}
		if i < 0 {
			f := &guess{name: strings.Clone(name)}
			i = len(alike)
			g.byName[lower] = append(alike, f)
			g.fields = append(g.fields, f)
		}
		g.byName[lower][i].see(value, depth+1)
	}
}

var wholeDecimal = row.Type{Kind: row.Decimal, Precision: row.MaxPrecision}

// kindIn returns the narrowest kind for a JSON value, or Unknown for null.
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
		types = types[2:] // 1.0 is a DOUBLE too: later records may have a fraction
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
	fieldsFitStruct := len(g.fields) > 0 && len(g.fields) <= maxFields
	switch {
	case g.kind == row.Decimal:
		return wholeDecimal
	case g.kind == row.Array:
		return row.ArrayOf(g.element.typeOf())
	case g.kind == row.Struct && !fieldsFitStruct:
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
