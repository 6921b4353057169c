package columns

// A renamed column says in its Doc whose values it has, since its name could also be a source's own. It never takes another value: if a
// field comes with its name, it is renamed again.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// docEarlier begins the Doc of a renamed column. The quoted name that it had follows.
const docEarlier = "earlier values of "

// IsEarlier reports whether a column has the values that another one had before its type changed.
func IsEarlier(column iceberg.Field) bool { return strings.HasPrefix(column.Doc, docEarlier+`"`) }

// asEarlier returns a column under another name, so that a new one can have its own.
func asEarlier(column iceberg.Field, fields []iceberg.Field, r *Row) iceberg.Field {
	doc := docEarlier + strconv.Quote(column.Name)
	if column.Doc != "" {
		doc += ": " + column.Doc
	}
	column.Name, column.Required, column.Doc = freeName(column.Name, fields, r), false, doc
	return column
}

// hasEarlier reports whether a column was renamed when it had the type of a field with its name.
func hasEarlier(fields []iceberg.Field, f iceberg.Field) bool {
	doc := docEarlier + strconv.Quote(f.Name)
	return slices.ContainsFunc(fields, func(column iceberg.Field) bool {
		if !strings.HasPrefix(column.Doc, doc) || column.Type.String() != f.Type.String() {
			return false
		}
		_, conflict := new(evolution).merge(column, f) // the name of a struct's type does not show its fields
		return conflict == nil || !f.Type.IsNested()
	})
}

// vacateNames renames the earlier columns whose names a row has. It changes fields.
func vacateNames(fields []iceberg.Field, r *Row) {
	for i, f := range fields {
		if IsEarlier(f) && r.hasName(f.Name) {
			fields[i].Name = freeName(strings.TrimSuffix(strings.TrimRight(f.Name, "0123456789"), "_"), fields, r)
		}
	}
}

// hasName ignores case, as readers do.
func (r *Row) hasName(column string) bool {
	return slices.ContainsFunc(r.Members, func(m data.Member) bool { return strings.EqualFold(NameOf(m.Name), column) })
}

func freeName(name string, fields []iceberg.Field, r *Row) string {
	for n := 1; ; n++ {
		free := fmt.Sprintf("%s_%d", name, n)
		if !r.hasName(free) && !slices.ContainsFunc(fields, func(f iceberg.Field) bool { return strings.EqualFold(f.Name, free) }) {
			return free
		}
	}
}

// WithoutHistory returns the columns for a truncated table: without the renamed ones that isNeeded does not keep, and without a string
// that takes values of any type.
func WithoutHistory(fields []iceberg.Field, isNeeded func(iceberg.Field) bool) []iceberg.Field {
	fields = slices.DeleteFunc(slices.Clone(fields), func(f iceberg.Field) bool { return IsEarlier(f) && !isNeeded(f) })
	for i := range fields {
		if fields[i].Doc == docMixed {
			fields[i].Doc = ""
		}
	}
	return fields
}
