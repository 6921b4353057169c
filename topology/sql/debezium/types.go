package debezium

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// fieldType is typeOf with the rules of the column's type in its database, as far as the schema tells.
func fieldType(s *data.Schema) row.Type {
	t := typeOf(s)
	if described, ok := change.ColumnTypeOf(s); ok {
		return expr.MapScalars(t, func(t row.Type) row.Type { return withRules(t, described) })
	}
	switch { // an external Debezium
	case s == nil:
	case s.Type == data.TypeArray:
		if t = fieldType(s.Element); t.Kind == row.Varchar && IsPlainText(t) {
			t = withSourceType(t, s.Parameters)
		}
		return row.ArrayOf(t)
	case s.Type == data.TypeFloat32:
		t.Postgres, t.Rules = "float4", &dbtype.Rules{Class: dbtype.Real}
	case t.Kind == row.JSON:
		t.Rules = &dbtype.Rules{Class: dbtype.JSON}
	case s.Name == "io.debezium.time.Year":
		t.Rules = &dbtype.Rules{Class: dbtype.MySQLYear}
	case strings.HasPrefix(s.Name, "io.debezium.data.Enum"):
		t.Rules = &dbtype.Rules{Class: dbtype.Unordered, Name: s.Name}
	case strings.HasPrefix(s.Name, "io.debezium.") && logicalKinds[s.Name] == row.Unknown && !t.Nested():
		t.Rules = &dbtype.Rules{Class: dbtype.Opaque, Name: s.Name}
	case IsPlainText(t):
		return withSourceType(t, s.Parameters)
	}
	return t
}

// withSourceType marks text by the parameters of Debezium's column.propagate.source.type. They do not tell a collation.
func withSourceType(t row.Type, parameters map[string]string) row.Type {
	name := strings.ToLower(parameters["__debezium.source.column.type"])
	name = strings.Trim(name[strings.LastIndexByte(name, '.')+1:], `"_`) // without its schema, and the mark of an array
	if _, known := postgresClasses[name]; name == "" || name == "varchar" || name == "money" || !known && textTypes.MatchString(name) {
		return t
	}
	length, _ := strconv.Atoi(parameters["__debezium.source.column.length"]) // 0 if it is missing
	if length > maxCharLength {
		length = 0
	}
	return withPostgresRules(t, change.ColumnType{Name: name, Length: length, Collation: "that Debezium does not tell"})
}

// maxCharLength is PostgreSQL's. Debezium gives a larger number for no limit.
const maxCharLength = 10 << 20

var textTypes = regexp.MustCompile(`\b(n?(var)?char(acter|2)?|(tiny|medium|long|n)?text)\b`)

// withRules marks the type that a record's schema gives to a scalar.
func withRules(t row.Type, c change.ColumnType) row.Type {
	switch {
	case c.Setting != "":
		t.Rules = &dbtype.Rules{Class: dbtype.Opaque, Name: c.Name + " with " + c.Setting}
		return t
	case c.MySQL:
		return withMySQLRules(t, c)
	}
	return withPostgresRules(t, c)
}

var postgresClasses = map[string]dbtype.Class{
	"varchar": dbtype.Text, "name": dbtype.Text, "bpchar": dbtype.Char, "citext": dbtype.CIText, "money": dbtype.Money,
	"inet": dbtype.Inet, "cidr": dbtype.CIDR,
}

func withPostgresRules(t row.Type, c change.ColumnType) row.Type {
	rules := &dbtype.Rules{Collation: dbtype.PostgresCollation(c.Collation, c.Letters)}
	switch {
	case c.Nondeterministic, c.Name == "citext" && (strings.HasPrefix(c.Letters, "tr") || strings.HasPrefix(c.Letters, "az")): // I is not i
		rules.Collation.Equality, rules.Collation.Order = dbtype.Never, dbtype.Never
	case c.Encoding != "UTF8" && c.Encoding != "LATIN1":
		rules.Collation.Order = max(rules.Collation.Order, dbtype.Covered)
	}
	switch class, known := postgresClasses[c.Name]; {
	case t.Kind == row.Int && c.Name == "int2":
		t.Postgres, rules = c.Name, nil
	case t.Kind == row.Double && c.Name == "float4":
		t.Postgres, rules = c.Name, &dbtype.Rules{Class: dbtype.Real}
	case t.Kind == row.JSON:
		rules.Class = dbtype.JSON
	case t.Kind != row.Varchar || t.Postgres == "uuid":
		return t
	case c.Labels != nil:
		rules.Class, rules.Name, rules.Labels = dbtype.Enum, c.Name, c.Labels
	case c.Name == "interval":
		t.Kind, t.Micros, rules = row.Interval, true, &dbtype.Rules{Class: dbtype.Interval}
	case class == dbtype.CIText && rules.Collation.Equality == dbtype.Never:
		rules.Class, rules.Name = dbtype.Opaque, c.Name
	case known:
		if t.Postgres, rules.Class = c.Name, class; class == dbtype.Char {
			rules.Length = c.Length
		}
	case c.Name != "text":
		rules.Class, rules.Name, rules.Composite = dbtype.Opaque, c.Name, c.Composite
	}
	t.Rules = rules
	return t
}

func withMySQLRules(t row.Type, c change.ColumnType) row.Type {
	rules := &dbtype.Rules{Class: dbtype.Opaque, Name: c.Name, Collation: dbtype.MySQLCollation(c.Collation)}
	switch {
	case t.Kind == row.Double && c.Name == "float":
		t.Postgres, rules = "float4", &dbtype.Rules{Class: dbtype.MySQLFloat}
	case t.Kind == row.Int && c.Name == "year":
		rules = &dbtype.Rules{Class: dbtype.MySQLYear}
	case t.Kind == row.Int && c.Name == dbtype.TwoDigitYear:
		rules = &dbtype.Rules{Class: dbtype.Opaque, Name: c.Name}
	case t.Kind == row.JSON && c.Name == "text": // MariaDB compares the text, which SQL has normalized
		rules.Class, rules.Name = dbtype.Incomparable, "json"
	case t.Kind == row.JSON:
		rules.Class = dbtype.Unordered
	case t.Kind == row.Bytes && !strings.HasSuffix(c.Name, "binary") && !strings.HasSuffix(c.Name, "blob"):
	case t.Kind != row.Varchar:
		return t
	case c.Name == "text":
		rules.Class, rules.Name = dbtype.Text, ""
	case c.Name == "enum":
		rules.Class, rules.Labels = dbtype.MySQLEnum, c.Labels
	case c.Name == "set", c.Name == "uuid": // MariaDB sorts some UUIDs by their last group first
		rules.Class = dbtype.Unordered
	case c.Name == "inet4", c.Name == "inet6":
		t.Postgres, rules = "inet", &dbtype.Rules{Class: dbtype.Inet}
	}
	t.Rules = rules
	return t
}

// WithoutRules returns the type of a captured column without what release 0.3.0 does not know of its database's type.
func WithoutRules(t row.Type) row.Type {
	return expr.MapScalars(t, func(t row.Type) row.Type {
		if t.Rules.Is(dbtype.Interval) {
			return row.Of(row.Varchar)
		}
		if t.Rules = nil; t.Postgres != "uuid" && t.Postgres != "timestamp" {
			t.Postgres = ""
		}
		return t
	})
}

// TypeChanged reports whether a column has another type in its database than when it was declared. That a declaration has no rules or
// no microseconds, as those of release 0.3.0, is no change.
func TypeChanged(declared, described row.Type) bool {
	coarse := func(t row.Type) row.Type {
		t.Micros = false
		return t
	}
	declared, described = expr.MapScalars(declared, coarse), expr.MapScalars(described, coarse)
	return !declared.Identical(described) && !declared.Identical(WithoutRules(described))
}

// keepJSONNulls changes a decoded event so that the null of a JSON column with rules does not become NULL in plain JSON.
func keepJSONNulls(event data.Value, columns []row.Column) {
	for _, c := range columns {
		t := c.Type
		if t.Kind == row.Array {
			t = *t.Element
		}
		if t.Kind != row.JSON || t.Rules == nil || event.Schema == nil {
			continue
		}
		after, _ := change.Row(event)
		members, _ := after.Tree.(data.Object)
		for i, m := range members {
			if m.Name == c.Name {
				members[i].Value = withJSONNull(m.Value)
			}
		}
	}
}

func withJSONNull(tree any) any {
	switch v := tree.(type) {
	case string:
		if strings.TrimSpace(v) == "null" {
			return jsonb.NullInRecord
		}
	case []any:
		for i := range v {
			v[i] = withJSONNull(v[i])
		}
	}
	return tree
}
