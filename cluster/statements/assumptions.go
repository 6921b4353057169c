package statements

// Debezium writes citext like text, never tells a collation, and without a schema writes a time as a bare number. No record can show that
// a declaration has these wrong:
//
//   - Listed text is text, since its author has said so. The author gets a notice, and so does the creator of a query that compares it.
//   - A listed timestamp says nothing about the unit of its numbers. The declaration and the statements that read the column are warned,
//     until the records show the unit or TIME_UNITS declares it.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// assumedBytes follows "the order of column c of table t".
	assumedBytes = " is that of its bytes, since no record tells its type or collation; list it as citext or char(n) if it is one, " +
		`or write COLLATE "C"`
	schemaRemedy = "set value.converter.schemas.enable=true in Debezium"
	// defaultUnit is that of a time without a sql.Column.TimeUnit.
	defaultUnit = "milliseconds"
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
func (b *binder) noteAssumptions(s *source) {
	if !s.listsColumns() { // see inferCaptured
		return
	}
	if len(undescribedText(s)) > 0 {
		b.remark("no connector describes %s, so the columns that it lists as text are compared by their bytes; "+
			"list them as char(n), citext or uuid if the database has that type", s.called())
	}
	b.warnOfTypes(s.unitWarnings(func(int) bool { return true }))
}

// isClockTime reports whether a column has a type that Debezium writes in several units. A date is always days.
func isClockTime(c sql.Column) bool {
	t := c.Type
	for t.Kind == row.Array {
		t = *t.Element
	}
	return t.Kind == row.Timestamp || t.Kind == row.Time
}

// guessesUnit reports whether a column may have numbers whose unit neither the declaration nor the records tell.
func (s *source) guessesUnit(c sql.Column) bool {
	if !isCaptured(s.Source) || s.Doubts != nil || !isClockTime(c) || c.TimeUnit != "" {
		return false
	}
	seen := s.Seen[c.Name]
	mayBeNumber := s.Seen[schemaEntry] == "" && seen != "string" || seen == describedType(row.Of(row.BigInt))
	return mayBeNumber && s.Seen[unitEntry+c.Name] != defaultUnit && s.listsColumns()
}

// unitWarnings is about the columns whose indexes pass a test.
func (s *source) unitWarnings(isRead func(column int) bool) (warnings []string) {
	for i, c := range s.Columns {
		if isRead(i) && s.guessesUnit(c) {
			warnings = append(warnings, fmt.Sprintf("column %s of %s%sno record tells the unit of its numbers, which are read as milliseconds; "+
				"Debezium writes microseconds for more than three decimals: declare the table WITH (TIME_UNITS = %s), or the right unit",
				syntax.QuoteName(c.Name), s.called(), doubtReason, syntax.QuoteString(c.Name+" microseconds")))
		}
	}
	return warnings
}

// warnOfUnits notes the columns of a plan whose units are guessed, and returns those warnings.
func (r *resolver) warnOfUnits(p *rel.Plan) (warnings []string) {
	if r.rebuilds != nil || r.before != nil || !slices.ContainsFunc(r.inputs, isCaptured) {
		return nil
	}
	d := r.doubter()
	rel.Walk(p.Root, func(n *rel.Node) bool {
		if scan, ok := n.Op.(*rel.Scan); ok && d.declaration(scan.Source) != nil {
			s := d.declaration(scan.Source)
			warnings = append(warnings, s.unitWarnings(func(column int) bool {
				return slices.Contains(scan.Fields, column) || strings.EqualFold(s.Columns[column].Name, s.Timestamp)
			})...)
		}
		return true
	})
	warnings = slices.Compact(slices.Sorted(slices.Values(warnings)))
	r.warnOfTypes(warnings)
	return warnings
}

// unwarnedUnit is for a query that had no warning at its creation, since release 0.3.0 or a headless file has made it.
func (d doubter) unwarnedUnit(q *query) string {
	if q.Times != expr.RoundedMillis && d.config.Headless == "" {
		return ""
	}
	uses := q.columnUses()
	for _, input := range q.Inputs {
		s := d.declaration(input)
		if s != nil && slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return s.guessesUnit(c) && uses(input.Name, c.Name) }) {
			return "a time whose numbers are read as milliseconds, though no record tells their unit; " +
				"declare the captured table again, WITH (TIME_UNITS = 'COLUMN microseconds') or with milliseconds"
		}
	}
	return ""
}

// sameUnit reports whether two declarations read the numbers of a column alike.
func sameUnit(a, b sql.Source, column string) bool {
	unitIn := func(s sql.Source) string {
		for _, c := range s.Columns {
			if c.Name == column {
				return cmp.Or(c.TimeUnit, defaultUnit)
			}
		}
		return defaultUnit
	}
	return unitIn(a) == unitIn(b)
}

// noteAssumedText is warnOfDoubts for assumedText.
func (r *resolver) noteAssumedText(st syntax.Statement, p *rel.Plan, byKeys bool) {
	d := doubter{resolver: r, doubtCache: &doubtCache{of: r.draft}, assumes: true}
	if r.rebuilds == nil && r.before == nil && d.scansDoubted(p, false) {
		notes, _ := d.markedUses(st, byKeys, assumedBytes) // the declaration has had its notice
		r.remarkAll(notes)
	}
}
