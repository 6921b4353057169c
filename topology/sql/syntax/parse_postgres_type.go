package syntax

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// postgresTypes maps the type names that the full grammar adds or extends, in upper case, to their types.
var postgresTypes = func() map[string]row.Type {
	types := map[string]row.Type{
		"VARCHAR": row.Of(row.Varchar), "TIME": row.Of(row.Time), "TIMESTAMP": row.Of(row.Timestamp), "TIMESTAMPTZ": row.Of(row.Timestamp),
		"FLOAT": row.Of(row.Double), "INTERVAL": row.Of(row.Interval), "JSONB": row.Of(row.JSON),
	}
	for kind, names := range map[row.Kind]string{
		row.Int: "int2", row.Double: "float4", row.JSON: "json", row.Varchar: "name bpchar uuid citext money inet cidr pg_node_tree aclitem",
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
var missingTypes = setOf("SERIAL BIGSERIAL SMALLSERIAL MACADDR BIT VARBIT XML TIMETZ TSVECTOR TSQUERY POINT JSONPATH " +
	"INT4RANGE INT8RANGE NUMRANGE TSRANGE TSTZRANGE DATERANGE")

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
		t = p.withRules(p.typeSuffix(name, t))
	}
	return t, ok
}

// withRules adds PostgreSQL's rules to a type. A cast leaves a real or a uuid in its usual form, but a topic may hold any.
func (p *parser) withRules(t row.Type) row.Type {
	switch declared := p.postgres() && !p.casting; {
	case declared && t.Postgres == "float4":
		t.Rules = &dbtype.Rules{Class: dbtype.Real}
	case declared && t.Postgres == "uuid":
		t.Rules = &dbtype.Rules{Class: dbtype.UUID}
	case t.Rules == nil:
		t.Rules = dbtype.Named(t.Postgres)
	}
	return t
}

func isType(key string) bool {
	return kinds[key] != row.Unknown || postgresTypes[key].Kind != row.Unknown
}

// typeSuffix takes what may follow the first word of a type. A cast keeps a length in Type.Postgres. A
// declaration ignores it, because the topic decides what a column holds.
func (p *parser) typeSuffix(name token, t row.Type) row.Type {
	const float4Bits, maxLength = 24, 10 << 20
	switch {
	case t.Kind == row.Time, t.Kind == row.Timestamp:
		return p.timeSuffix(name, t)
	case t.Kind == row.Interval && p.tok.is(intervalFields...):
		p.refuse("a qualifier of the type INTERVAL", "leave it out, or write date_trunc")
	case t.Kind == row.Interval:
		t.RoundTo = p.timePrecision()
	case name.key == "FLOAT" && p.typeModifier(float4Bits+1) <= float4Bits:
		return postgresTypes["FLOAT4"]
	case name.is("CHAR", "CHARACTER", "BPCHAR", "VARCHAR"):
		length := int64(-1)
		if name.is("CHAR", "CHARACTER") && p.accept("VARYING") {
			t.Postgres = ""
		} else if name.is("CHAR", "CHARACTER") && p.tok.kind != stringToken {
			length = 1
		}
		if length = p.typeModifier(length); t.Postgres == "bpchar" && p.postgres() {
			t.Rules = &dbtype.Rules{Class: dbtype.Char, Length: int(max(length, 0))}
		}
		switch p.sized = p.sized || length > 0; {
		case length == 0 || length > maxLength:
			p.failCode(invalidValue, name.pos, "the length of %s is 1 to %d", name.text, maxLength)
		case p.casting && length > 0:
			t.Postgres = fmt.Sprintf("%s(%d)", cmp.Or(t.Postgres, "varchar"), length)
		case p.casting && p.postgres():
			t.Postgres = cmp.Or(t.Postgres, "varchar")
		}
	}
	return t
}

func (p *parser) timeSuffix(name token, t row.Type) row.Type {
	t.RoundTo = p.timePrecision()
	zoned := p.acceptBoth("WITH", "TIME")
	if zoned && t.Kind == row.Time {
		p.refuse("TIME WITH TIME ZONE", "write TIME or TIMESTAMP")
	}
	if zoned || p.acceptBoth("WITHOUT", "TIME") {
		p.expect("ZONE")
	}
	if name.key == "TIMESTAMP" && !zoned && p.postgres() {
		t.Postgres = "timestamp"
	}
	return t
}

// timePrecision takes the digits after the second, and returns them as a row.Type.RoundTo. The dialect ksql always has three.
func (p *parser) timePrecision() int32 {
	digits := min(max(p.typeModifier(6), 0), 6)
	if p.postgres() {
		return [...]int32{1e6, 1e5, 1e4, 1e3, 100, 10, 0}[digits]
	}
	if digits < 3 && p.casting {
		p.refuse("a cast that rounds a time", "leave the precision out, or write date_trunc")
	}
	return 0
}

// roundedTypeText is typeText for a time with a precision.
func roundedTypeText(t row.Type) string {
	digits := 6
	for ; t.RoundTo > 1; t.RoundTo /= 10 {
		digits--
	}
	t.RoundTo = 0
	return fmt.Sprintf("%s(%d)", typeText(t), digits)
}

// typeModifier takes a number in parentheses, if there is one.
func (p *parser) typeModifier(otherwise int64) int64 {
	if !p.accept("(") {
		return otherwise
	}
	defer p.close(p.last)
	return p.wholeNumber("the length or the precision")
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
	case next.key == "(" && p.postgres() && p.tok.is("TIME", "TIMESTAMP", "TIMESTAMPTZ"):
		return p.ahead(3).key == ")" && (p.ahead(4).kind == stringToken || p.ahead(4).is("WITH", "WITHOUT"))
	case next.is("PRECISION", "VARYING"):
		return p.ahead(2).kind == stringToken
	}
	return next.kind == stringToken
}

// castType takes the type of a cast or a typed literal.
func (p *parser) castType() row.Type {
	p.casting = true
	defer func() { p.casting = false }()
	t := p.dataType()
	if !p.postgres() && hasLength(t) {
		p.refuse("a cast with a length in the dialect ksql", "write VARCHAR and SUBSTRING")
	}
	return t
}

func hasLength(t row.Type) bool {
	return strings.HasSuffix(t.Postgres, ")") || t.Element != nil && hasLength(*t.Element)
}
