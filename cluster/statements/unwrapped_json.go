package statements

import (
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// warnOfUnwrappedJSON takes the sink of a new query, or nil.
func (r *resolver) warnOfUnwrappedJSON(s *sql.Source) {
	if s == nil || s.ValueFormat != "AVRO" || !s.ValueSpec().Lone() {
		return
	}
	if c := s.ValueSpec().Columns[0]; c.Type.Kind == row.JSON && c.Type.Rules != nil {
		r.remark(warningPrefix+"where %s is NULL or JSON's null, the record has no value, so readers lack its row; "+
			"leave out WRAP_SINGLE_VALUE = false", c.Name)
	}
}
