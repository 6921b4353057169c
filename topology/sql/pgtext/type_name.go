package pgtext

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var kindNames = map[row.Kind]string{
	row.Unknown: "unknown", row.Boolean: "boolean", row.Int: "integer", row.BigInt: "bigint", row.Double: "double precision",
	row.Decimal: "numeric", row.Numeric: "numeric", row.Varchar: "text", row.Bytes: "bytea", row.Date: "date",
	row.Time: "time without time zone", row.Timestamp: "timestamp with time zone", row.Interval: "interval",
	row.JSON: "jsonb", row.Map: "jsonb", row.Struct: "jsonb",
}

var longNames = map[string]string{
	"int2": "smallint", "float4": "real", "varchar": "character varying", "bpchar": "character", "char": `"char"`,
	"timestamp": "timestamp without time zone",
}

// TypeName returns the name that pg_typeof gives.
func TypeName(t row.Type) string {
	if t.Kind == row.Array && t.Postgres == "" {
		return strings.TrimSuffix(TypeName(*t.Element), "[]") + "[]"
	}
	if t.Rules.Is(dbtype.Enum, dbtype.Opaque) {
		return t.Rules.Name
	}
	return cmp.Or(longNames[t.Postgres], t.Postgres, kindNames[t.Kind])
}

// IsVector reports whether t is one of the catalog's arrays that count from 0 and are written without braces.
func IsVector(t row.Type) bool { return t.Postgres == "int2vector" || t.Postgres == "oidvector" }
