package syntax

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxTypeDepth bounds the nesting of types.
const maxTypeDepth = 100

var (
	typeNames = strings.Fields("BOOLEAN INT BIGINT DOUBLE DECIMAL VARCHAR BYTES DATE TIME TIMESTAMP ARRAY MAP STRUCT " +
		"STRING INTEGER TEXT NUMERIC TIMESTAMPTZ")

	kinds = map[string]row.Kind{
		"BOOLEAN": row.Boolean, "BOOL": row.Boolean, "INT": row.Int, "INTEGER": row.Int, "INT4": row.Int, "BIGINT": row.BigInt,
		"INT8": row.BigInt, "DOUBLE": row.Double, "FLOAT8": row.Double, "DECIMAL": row.Decimal, "NUMERIC": row.Decimal,
		"VARCHAR": row.Varchar, "STRING": row.Varchar, "TEXT": row.Varchar, "BYTES": row.Bytes, "BYTEA": row.Bytes, "DATE": row.Date,
		"TIME": row.Time, "TIMESTAMP": row.Timestamp, "TIMESTAMPTZ": row.Timestamp, "ARRAY": row.Array, "MAP": row.Map, "STRUCT": row.Struct,
	}

	// foreignKinds maps the types of other dialects to the closest type here.
	foreignKinds = map[string]row.Kind{
		"FLOAT": row.Double, "FLOAT4": row.Double, "REAL": row.Double, "LONG": row.BigInt, "SMALLINT": row.Int, "TINYINT": row.Int,
		"INT2": row.Int, "CHAR": row.Varchar, "CHARACTER": row.Varchar, "UUID": row.Varchar, "JSON": row.Varchar, "JSONB": row.Varchar,
		"DATETIME": row.Timestamp, "BLOB": row.Bytes, "BINARY": row.Bytes, "VARBINARY": row.Bytes, "ROW": row.Struct,
	}
)

func (p *parser) dataType() row.Type {
	t, _ := p.typeWithin(maxTypeDepth)
	return t
}

// typeWithin consumes a type of at most room levels, and returns how many it has.
func (p *parser) typeWithin(room int) (t row.Type, depth int) {
	at := p.tok.pos
	if room > 0 {
		t, depth = p.namedType(room)
	}
	for depth++; depth <= room && p.arraySuffix(); depth++ {
		t = row.ArrayOf(t)
	}
	if depth > room {
		p.fail(at, "this type has more than %d types inside each other", maxTypeDepth)
	}
	return t, depth
}

// namedType also returns the number of levels inside the type.
func (p *parser) namedType(room int) (t row.Type, inside int) {
	if p.full() {
		if t, ok := p.postgresType(); ok {
			return t, 0
		}
	}
	name := p.tok
	t.Kind = kinds[name.key]
	if t.Kind == row.Unknown {
		if near, ok := foreignKinds[name.key]; ok {
			p.fail(name.pos, "there is no type %s; write %s", name.text, near)
		}
		if p.postgres() && name.isName() {
			p.failCode(undefinedObject, name.pos, "there is no type %s%s", shown(name.text), DidYouMean(name.text, typeNames))
		}
		p.tried = append(p.tried[:0], typeNames...)
		p.unexpected("a type, such as BIGINT or VARCHAR")
	}
	p.advance()
	switch t.Kind {
	case row.Decimal:
		t.Precision, t.Scale = p.digits(name)
	case row.Array, row.Map:
		open := p.open("<")
		if at := p.tok.pos; t.Kind == row.Map {
			if key, _ := p.typeWithin(room - 1); key.Kind != row.Varchar {
				p.fail(at, "the keys of a MAP are text; write MAP<VARCHAR, …>")
			}
			p.expect(",")
		}
		t.Element = new(row.Type)
		*t.Element, inside = p.typeWithin(room - 1)
		p.close(open)
	case row.Struct:
		t.Fields, inside = p.fields(room - 1)
	case row.Double:
		p.accept("PRECISION")
	case row.Timestamp:
		if p.acceptBoth("WITH", "TIME") || p.acceptBoth("WITHOUT", "TIME") {
			p.expect("ZONE")
		}
	}
	if p.tok.key == "(" && t.Kind != row.Decimal {
		p.fail(p.tok.pos, "%s has no length or precision; write it without parentheses", name.text)
	}
	return t, inside
}

func (p *parser) digits(name token) (precision, scale int) {
	if p.tok.key != "(" {
		p.fail(name.pos, "%s says how many digits it has, and how many of them after the point; write %[1]s(18, 2) or the like", name.text)
	}
	open := p.advance()
	all, behind := p.wholeNumber("the number of digits"), int64(0)
	if p.accept(",") {
		behind = p.wholeNumber("the number of digits after the point")
	}
	if all < 1 || all > row.MaxPrecision || behind > all {
		p.fail(name.pos, "a %s has 1 to %d digits, and at most all of them after the point", name.text, row.MaxPrecision)
	}
	p.close(open)
	return int(all), int(behind)
}

func (p *parser) fields(room int) (fields []row.Column, depth int) {
	if p.accept("<>") {
		return nil, 0
	}
	open, seen := p.open("<"), map[string]bool{}
	p.list(func() {
		name := p.anyName("the name of a field")
		if seen[name.Text] || !name.Quoted && seen[capitals(name.Text)] {
			p.fail(name.Pos, "the STRUCT has the field %s twice", shown(name.Text))
		}
		seen[name.Text] = true
		if !name.Quoted {
			seen[capitals(name.Text)] = true
		}
		t, d := p.typeWithin(room)
		fields, depth = append(fields, row.Column{Name: name.Text, Type: t}), max(depth, d)
	})
	p.close(open)
	return fields, depth
}
