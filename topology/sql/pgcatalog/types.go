package pgcatalog

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// WireType is a type as the protocol and pg_attribute describe it.
type WireType struct {
	OID      uint32
	Size     int16 // in bytes; -1: variable
	Modifier int32 // -1: none
}

// Describe returns the PostgreSQL type that carries values of t. That is jsonb for a STRUCT, a MAP and an ARRAY of ARRAYs, whose
// elements may differ in length.
func Describe(t row.Type) WireType {
	p := postgresType(t)
	w := WireType{OID: p.oid, Size: int16(p.size), Modifier: -1}
	if t.Kind == row.Array {
		t = *t.Element
	}
	if t.Kind == row.Decimal {
		w.Modifier = int32(t.Precision<<16|t.Scale) + modifierBase
	}
	if t.Rules != nil && t.Rules.Length > 0 {
		w.Modifier = int32(t.Rules.Length) + modifierBase
	}
	return w
}

// TypeOf returns the type with an OID, or false if Millstream has none.
func TypeOf(oid uint32) (row.Type, bool) {
	p := typesByOID[oid]
	if p == nil {
		return row.Type{}, false
	}
	return p.sql, true
}

// modifierBase is added to the modifiers of numeric and character types: PostgreSQL's VARHDRSZ.
const modifierBase = 4

// The OIDs of collations.
const (
	defaultCollation = 100
	cCollation       = 950
)

// pgType is a row of pg_type.
type pgType struct {
	name, standardName string
	oid, arrayOID      uint32
	size               int
	category           string
	io                 string // the prefix of its input and output functions
	sql                row.Type
	element            *pgType
}

// usualTypes names the type of each kind without Type.Postgres.
var usualTypes = map[row.Kind]string{
	row.Unknown: "text", row.Boolean: "bool", row.Int: "int4", row.BigInt: "int8", row.Double: "float8", row.Decimal: "numeric",
	row.Numeric: "numeric", row.Varchar: "text", row.Bytes: "bytea", row.Date: "date", row.Time: "time", row.Timestamp: "timestamptz",
	row.Interval: "interval", row.JSON: "jsonb", row.Map: "jsonb", row.Struct: "jsonb", row.Array: "jsonb",
}

var baseTypes = []struct {
	name          string
	oid, arrayOID uint32
	size          int
	category, io  string
	kind          row.Kind
	standardName  string
}{
	{"bool", 16, 1000, 1, "B", "bool", row.Boolean, "boolean"},
	{"bytea", 17, 1001, -1, "U", "bytea", row.Bytes, ""},
	{"char", 18, 1002, 1, "Z", "char", row.Varchar, `"char"`},
	{"name", 19, 1003, 64, "S", "name", row.Varchar, ""},
	{"int8", 20, 1016, 8, "N", "int8", row.BigInt, "bigint"},
	{"int2", 21, 1005, 2, "N", "int2", row.Int, "smallint"},
	{"int2vector", 22, 0, -1, "A", "int2vector", row.Array, ""},
	{"int4", 23, 1007, 4, "N", "int4", row.Int, "integer"},
	{"regproc", 24, 1008, 4, "N", "regproc", row.BigInt, ""},
	{"text", 25, 1009, -1, "S", "text", row.Varchar, ""},
	{"oid", 26, 1028, 4, "N", "oid", row.BigInt, ""},
	{"xid", 28, 1011, 4, "U", "xid", row.BigInt, ""},
	{"oidvector", 30, 0, -1, "A", "oidvector", row.Array, ""},
	{"json", 114, 199, -1, "U", "json_", row.JSON, ""},
	{"pg_node_tree", 194, 0, -1, "Z", "pg_node_tree_", row.Varchar, ""},
	{"cidr", 650, 651, -1, "I", "cidr_", row.Varchar, ""},
	{"float4", 700, 1021, 4, "N", "float4", row.Double, "real"},
	{"float8", 701, 1022, 8, "N", "float8", row.Double, "double precision"},
	{"money", 790, 791, 8, "N", "cash_", row.Varchar, ""},
	{"inet", 869, 1041, -1, "I", "inet_", row.Varchar, ""},
	{"aclitem", 1033, 1034, 12, "U", "aclitem", row.Varchar, ""},
	{"bpchar", 1042, 1014, -1, "S", "bpchar", row.Varchar, "character"},
	{"varchar", 1043, 1015, -1, "S", "varchar", row.Varchar, "character varying"},
	{"date", 1082, 1182, 4, "D", "date_", row.Date, ""},
	{"time", 1083, 1183, 8, "D", "time_", row.Time, "time without time zone"},
	{"timestamp", 1114, 1115, 8, "D", "timestamp_", row.Timestamp, "timestamp without time zone"},
	{"timestamptz", 1184, 1185, 8, "D", "timestamptz_", row.Timestamp, "timestamp with time zone"},
	{"interval", 1186, 1187, 16, "T", "interval_", row.Interval, ""},
	{"numeric", 1700, 1231, -1, "N", "numeric_", row.Numeric, ""},
	{"regclass", 2205, 2210, 4, "N", "regclass", row.BigInt, ""},
	{"regtype", 2206, 2211, 4, "N", "regtype", row.BigInt, ""},
	{"record", 2249, 2287, -1, "P", "record_", row.Struct, ""},
	{"trigger", 2279, 0, 4, "P", "trigger_", row.Varchar, ""},
	{"uuid", 2950, 2951, 16, "U", "uuid_", row.Varchar, ""},
	{"jsonb", 3802, 3807, -1, "U", "jsonb_", row.JSON, ""},
	{"regnamespace", 4089, 4090, 4, "N", "regnamespace", row.BigInt, ""},
	{"regrole", 4096, 4097, 4, "N", "regrole", row.BigInt, ""},
}

// types has the base types and their arrays.
var types, typesByName, typesByOID = func() (all []*pgType, byName map[string]*pgType, byOID map[uint32]*pgType) {
	byName, byOID = map[string]*pgType{}, map[uint32]*pgType{}
	add := func(p *pgType) { all, byName[p.name], byOID[p.oid] = append(all, p), p, p }
	for _, b := range baseTypes {
		p := &pgType{
			name: b.name, standardName: cmp.Or(b.standardName, b.name), oid: b.oid, arrayOID: b.arrayOID, size: b.size,
			category: b.category, io: b.io, sql: row.Of(b.kind),
		}
		if usualTypes[b.kind] != b.name {
			p.sql.Postgres, p.sql.Rules = b.name, dbtype.Named(b.name)
		}
		if element, ok := strings.CutSuffix(b.name, "vector"); ok {
			p.element, p.sql.Element = byName[element], &byName[element].sql
		}
		add(p)
		if p.arrayOID != 0 {
			add(&pgType{
				name: "_" + p.name, standardName: p.standardName + "[]", oid: p.arrayOID, size: -1, category: "A", io: "array_",
				sql: row.ArrayOf(p.sql), element: p,
			})
		}
	}
	return all, byName, byOID
}()

func postgresType(t row.Type) *pgType {
	name, _, _ := strings.Cut(t.Postgres, "(")
	if p := typesByName[name]; p != nil && p.sql.Kind == t.Kind {
		return p
	}
	if t.Kind == row.Array && t.Element.Kind != row.Array {
		return cmp.Or(typesByOID[postgresType(*t.Element).arrayOID], typesByName["_text"])
	}
	return typesByName[usualTypes[t.Kind]]
}

// format is format_type.
func (p *pgType) format(modifier int64) string {
	switch n := modifier - modifierBase; {
	case n < 0:
	case p.io == "array_":
		return p.element.format(modifier) + "[]"
	case p.name == "numeric":
		return fmt.Sprintf("numeric(%d,%d)", n>>16, n&0xffff)
	case p.name == "varchar", p.name == "bpchar":
		return fmt.Sprintf("%s(%d)", p.standardName, n)
	}
	return p.standardName
}

func (p *pgType) collation() int {
	switch {
	case p.element != nil:
		return p.element.collation()
	case p.name == "name":
		return cCollation
	case p.category == "S", p.name == "pg_node_tree":
		return defaultCollation
	}
	return 0
}

func (p *pgType) storage() string {
	switch {
	case p.size > 0, strings.HasSuffix(p.name, "vector"):
		return "p"
	case p.name == "numeric", p.category == "I":
		return "m"
	}
	return "x"
}

func (p *pgType) byValue() bool { return p.size > 0 && p.size <= 8 }

func (p *pgType) alignment() string {
	switch {
	case p.size == 8, p.name == "interval", p.name == "record", p.element != nil && p.element.alignment() == "d":
		return "d"
	case p.size == 1, p.size >= 16:
		return "c"
	case p.size == 2:
		return "s"
	}
	return "i"
}

func (c *Catalog) pgType() (rows []fields) {
	for _, p := range types {
		f := fields{
			"oid": p.oid, "typname": p.name, "typnamespace": systemOID, "typowner": hashOID(c.session.User), "typlen": p.size,
			"typbyval": p.byValue(), "typtype": "b", "typcategory": p.category, "typisdefined": true, "typdelim": ",",
			"typarray": p.arrayOID, "typinput": hashOID(p.io + "in"), "typoutput": hashOID(p.io + "out"),
			"typreceive": hashOID(p.io + "recv"), "typsend": hashOID(p.io + "send"), "typalign": p.alignment(),
			"typstorage": p.storage(), "typtypmod": -1, "typcollation": p.collation(),
		}
		if p.element != nil {
			f["typelem"] = p.element.oid
		} else if p.name == "name" {
			f["typelem"] = typesByName["char"].oid
		}
		if p.category == "P" || p.name == "_record" {
			f["typtype"], f["typcategory"] = "p", "P"
		}
		rows = append(rows, f)
	}
	return rows
}
