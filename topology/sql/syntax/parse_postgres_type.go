package syntax

import (
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// postgresTypes maps the type names that the full grammar adds or extends, in upper case, to their types.
var postgresTypes = func() map[string]row.Type {
	types := map[string]row.Type{
		"VARCHAR": row.Of(row.Varchar), "TIME": row.Of(row.Time), "TIMESTAMP": row.Of(row.Timestamp), "TIMESTAMPTZ": row.Of(row.Timestamp),
		"FLOAT": row.Of(row.Double), "INTERVAL": row.Of(row.Interval), "JSONB": row.Of(row.JSON),
	}
	for kind, names := range map[row.Kind]string{
		row.Int: "int2", row.Double: "float4", row.JSON: "json", row.Varchar: "name bpchar uuid pg_node_tree aclitem",
		row.BigInt: "oid xid cid regclass regtype regproc regprocedure regnamespace regrole regoper regoperator regcollation regconfig",
	} {
		for name := range strings.FieldsSeq(names) {
			types[capitals(name)] = row.Type{Kind: kind, Postgres: name}
		}
	}
	for synonym, name := range map[string]string{
		"SMALLINT": "INT2", "REAL": "FLOAT4", "CHAR": "BPCHAR", "CHARACTER": "BPCHAR", "TIMESTAMP_LTZ": "TIMESTAMP",
		"SQL_IDENTIFIER": "NAME", "CHARACTER_DATA": "VARCHAR",
	} {
		types[synonym] = types[name]
	}
	types["INT2VECTOR"] = row.Type{Kind: row.Array, Element: new(types["INT2"]), Postgres: "int2vector"}
	types["OIDVECTOR"] = row.Type{Kind: row.Array, Element: new(types["OID"]), Postgres: "oidvector"}
	return types
}()

// missingTypes are PostgreSQL's types that have no kind here.
var missingTypes = setOf("SERIAL BIGSERIAL SMALLSERIAL MONEY INET CIDR MACADDR BIT VARBIT XML TIMETZ TSVECTOR TSQUERY POINT JSONPATH " +
	"INT4RANGE INT8RANGE NUMRANGE TSRANGE TSTZRANGE DATERANGE")

// typeModifier is the length or the precision of a type, where it changes values. A cast applies it. A declaration ignores it,
// because the topic decides what a column holds.
type typeModifier struct {
	length  int32 // of text; 0: any
	rounded bool  // a time has fewer than three digits after the point
}

// postgresType takes a type that only the full grammar has in this form. Otherwise it consumes at most a schema.
func (p *parser) postgresType() (t row.Type, ok bool) {
	p.skipSchema()
	if p.tok.kind == quotedToken {
		if p.tok.text == "char" {
			p.advance()
			return row.Type{Kind: row.Varchar, Postgres: "char"}, true
		}
		if key := capitals(p.tok.text); isType(key) {
			p.tok.key = key
		}
	}
	name := p.tok
	switch t, ok = postgresTypes[name.key]; {
	case missingTypes[name.key]:
		p.refuse("the type "+name.text, "")
	case (name.key == "NUMERIC" || name.key == "DECIMAL" && p.postgres()) && p.peek().key != "(":
		p.advance()
		return row.Of(row.Numeric), true
	case strings.HasPrefix(name.key, "_") && isType(name.key[1:]) && !row.Of(kinds[name.key[1:]]).Nested(): // as pg_type names arrays
		p.tok.key = name.key[1:]
		t, _ = p.namedType(1)
		return row.ArrayOf(t), true
	case ok:
		p.advance()
		t = p.typeSuffix(name, t)
	}
	return t, ok
}

func isType(key string) bool {
	return kinds[key] != row.Unknown || postgresTypes[key].Kind != row.Unknown
}

// typeSuffix takes what may follow the first word of a type.
func (p *parser) typeSuffix(name token, t row.Type) row.Type {
	if name.is("CHAR", "CHARACTER") {
		if p.accept("VARYING") {
			t.Postgres = ""
		} else {
			p.modifier.length = 1
		}
	}
	timed := t.Kind == row.Time || t.Kind == row.Timestamp
	if open := p.tok; (timed || name.is("CHAR", "CHARACTER", "BPCHAR", "VARCHAR", "FLOAT")) && p.accept("(") {
		const float4Bits, millisecondDigits = 24, 3
		switch n := p.wholeNumber("the length or the precision"); {
		case timed:
			p.modifier.rounded = n < millisecondDigits
		case n == 0:
			p.failCode(invalidValue, name.pos, "the length of %s must be at least 1", name.text)
		case t.Kind == row.Varchar:
			p.modifier.length = int32(min(n, math.MaxInt32-1))
		case n <= float4Bits:
			t = postgresTypes["FLOAT4"]
		}
		p.close(open)
	}
	switch {
	case t.Kind == row.Time && p.tok.key == "WITH" && p.peek().key == "TIME":
		p.refuse("TIME WITH TIME ZONE", "write TIME or TIMESTAMP")
	case t.Kind == row.Interval && p.tok.is(intervalFields...):
		p.refuse("a qualifier of the type INTERVAL", "leave it out, or write date_trunc")
	case timed && (p.acceptBoth("WITH", "TIME") || p.acceptBoth("WITHOUT", "TIME")):
		p.expect("ZONE")
	}
	return t
}

// arraySuffix takes [], or PostgreSQL's [3] or ARRAY, whose size means nothing.
func (p *parser) arraySuffix() bool {
	word := p.postgres() && p.accept("ARRAY")
	if p.postgres() && p.tok.key == "[" && p.peek().kind == numberToken && p.last.key != ">" {
		open := p.advance()
		p.advance()
		p.close(open)
		return true
	}
	return word || p.acceptBoth("[", "]")
}

// atTypedLiteral reports whether a type and a string come next, as in TIMESTAMP WITH TIME ZONE '…'.
func (p *parser) atTypedLiteral(next token) bool {
	switch {
	case !isType(p.tok.key):
		return false
	case next.is("WITH", "WITHOUT"):
		return p.ahead(2).key == "TIME"
	case next.is("PRECISION", "VARYING"):
		return p.ahead(2).kind == stringToken
	}
	return next.kind == stringToken
}

// cast takes the type that x is cast to, and applies its modifier.
func (p *parser) cast(at Pos, x Expr) Expr {
	p.modifier = typeModifier{}
	c := &Cast{at, x, p.dataType()}
	switch m := p.modifier; {
	case m.rounded:
		p.failCode(notSupported, c.Pos, "a cast that rounds a time"+notThereYet+"; leave the precision out, or write date_trunc")
	case m.length > 0 && c.Type.Nested():
		p.failCode(notSupported, c.Pos, "a cast that shortens nested text"+notThereYet+"; leave the length out")
	case m.length > 0:
		c.X = callOf(c.Pos, "substring", &Cast{c.Pos, c.X, row.Of(row.Varchar)}, intLiteral(c.Pos, 1), intLiteral(c.Pos, m.length))
	}
	return c
}
