package sql

// PostgreSQL takes longer to parse a list of VALUES than to insert its rows. So many rows travel as one array for each column:
//
//	INSERT INTO t (id) SELECT unnest(coalesce($1, ARRAY(SELECT id FROM t WHERE false)))        $1 = {1,2,3}
//
// The subquery never runs. It makes the server infer the column's present type, as it does for VALUES. A cast would cut text that is too
// long, and would still round to the former type after someone has altered the table.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
)

// leastArrayRows is where arrays begin to pay for their subqueries.
const leastArrayRows = 16

// leastNewRows is where an INSERT begins to pay for a second statement.
const leastNewRows = 100

// takesArrays reports whether the first of some writes of the same columns are sent as arrays.
func (d *Dialect) takesArrays(edits []*edit) bool {
	e := edits[0]
	hasNoArray := func(name string) bool { return !e.target.table.columns[d.folded(name)].isElement }
	return len(edits) >= leastArrayRows && e.verb != remove && len(e.columns) > 0 && !slices.ContainsFunc(e.columns, hasNoArray)
}

// areNew reports whether upserts are first tried as an INSERT, which costs PostgreSQL much less, because their source calls all rows new.
// If one exists after all, the primary key rejects it, and the transaction is repeated with upserts.
func (s *sink) areNew(edits []*edit) bool {
	mayExist := func(e *edit) bool { return e.op != change.OpCreate && e.op != change.OpRead }
	return !s.upsertsNew && len(edits) >= leastNewRows && edits[0].verb == upsert && s.db.takesArrays(edits) &&
		!slices.ContainsFunc(edits, mayExist)
}

// addRows adds the part of an INSERT between its columns and its conflict clause.
func (d *Dialect) addRows(st *statement, table string, edits []*edit) {
	if !d.takesArrays(edits) {
		st.add(d.Values)
		for i, e := range edits {
			st.add(between(i, ", ")).list(e.cells)
		}
		return
	}
	st.add(strings.Replace(d.Values, "VALUES", "SELECT", 1))
	var array []byte
	for column, name := range edits[0].columns {
		array = append(array[:0], '{')
		for i, e := range edits {
			array = appendElement(append(array, between(i, ",")...), e.cells[column])
		}
		array = append(array, '}')
		st.add(between(column, ", "), "unnest(coalesce(").arg(string(array))
		st.add(", ARRAY(SELECT ", d.quote(name), " FROM ", table, " WHERE false)))")
	}
}
