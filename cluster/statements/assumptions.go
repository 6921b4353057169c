package statements

// Debezium writes citext like text, never tells a collation, and without a schema writes a time as a bare number. No record can show that
// a declaration has these wrong. So its author is told what is assumed, and so is the creator of each query that compares such text.
// These are notices, since nothing is known to be wrong, and a declaration that is right could not end a warning.

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// assumedBytes follows "the order of column c of table t".
	assumedBytes = " is that of its bytes, since no record tells its type or collation; list it as citext or char(n) if it is one, " +
		`or write COLLATE "C"`
	schemaRemedy = "set value.converter.schemas.enable=true in Debezium"
)

// assumedText returns the listed text columns of an external Debezium's table about which there is no doubt, and no proof either.
func assumedText(s *source) doubts {
	if s.Doubts != nil || s.MySQL || !s.listsColumns() {
		return nil
	}
	all := undescribedText(s)
	maps.DeleteFunc(all, func(name string, _ debezium.Doubt) bool { return s.SchemaDoubts[name].Lacks != "" })
	return all
}

// noteAssumptions is for a new declaration that no connector describes, after compareWithRecords.
func (b *binder) noteAssumptions(s *source, hasSchema bool) {
	if !s.listsColumns() { // see inferCaptured
		return
	}
	if len(undescribedText(s)) > 0 {
		b.remark("no connector describes %s, so the columns that it lists as text are compared by their bytes; "+
			"list them as char(n), citext or uuid if the database has that type", s.called())
	}
	var units []string
	for _, c := range s.Columns {
		unit, seen := "milliseconds", s.Seen[c.Name]
		if c.Type.Kind == row.Date {
			unit = "days"
		}
		mayBeNumber := !hasSchema && seen != "string" || seen == describedType(row.Of(row.BigInt))
		if mayBeNumber && slices.Contains([]row.Kind{row.Timestamp, row.Time, row.Date}, c.Type.Kind) {
			units = append(units, syntax.QuoteName(c.Name)+" as "+unit)
		}
	}
	if len(units) > 0 {
		b.remark("no record of %s tells the unit of a time that is a number, so it reads %s; Debezium writes most times in microseconds: "+
			"%s, or time.precision.mode=connect, or list such a column as bigint", s.called(), strings.Join(units, ", "), schemaRemedy)
	}
}

// noteAssumedText is warnOfDoubts for assumedText.
func (r *resolver) noteAssumedText(st syntax.Statement, p *rel.Plan, byKeys bool) {
	d := doubter{resolver: r, doubtCache: &doubtCache{of: r.draft}, assumes: true}
	if r.rebuilds == nil && r.before == nil && d.scansDoubted(p, false) {
		notes, _ := d.markedUses(st, byKeys, assumedBytes) // the declaration has had its notice
		r.remarkAll(notes)
	}
}
