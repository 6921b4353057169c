//go:build integration

package connect

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// randomColumn has a name that no other column has, so a query's text shows whether it uses the column.
type randomColumn struct {
	name string
	kind *typed
}

// relation is a table or a query. Beside its columns, each has the integers id and n, which are never NULL. So any query can read any
// other.
type relation struct {
	name    string
	columns []randomColumn

	key     string // of a table; its first column is never NULL, and can be in the key
	altered bool   // a table, by DDL since the last remedies

	query        string
	properties   string
	inputs       []*relation
	anySpelling  bool
	typeWarnings []string // at CREATE
}

// reaches reports whether the relation, or one that it reads, has a property.
func (r *relation) reaches(has func(*relation) bool) bool {
	return has(r) || slices.ContainsFunc(r.inputs, func(in *relation) bool { return in.reaches(has) })
}

// onTables is the query with subqueries in place of views.
func (r *relation) onTables() string {
	text := r.query
	for _, in := range r.inputs {
		if in.query != "" {
			text = strings.ReplaceAll(text, " "+in.name+" ", " ("+in.onTables()+") ")
		}
	}
	return text
}

// In a shape, $A and $B are relations. The columns $x of $A and $y of $B have one type, with the literals $1 and $2. $z is any column
// of $A. The results $X and $Z have the types of $x and $z. A leading ~ means that $X may be any of several equal values.
var queryShapes = []string{
	"SELECT id, n, $x AS $X, $z AS $Z FROM $A a",
	"SELECT id, n, $x AS $X, $z AS $Z FROM $A a WHERE $x $op $1",
	"SELECT id, n, $x AS $X, $z AS $Z FROM $A a WHERE $x IN ($1, $2) OR $z IS NULL",
	"SELECT id, n, $x AS $X FROM $A a WHERE $x NOT BETWEEN $1 AND $2",
	"SELECT id, CASE WHEN $x $op $1 THEN 1 ELSE 0 END AS n, $z AS $Z FROM $A a",
	"~SELECT min(id) AS id, count(*) AS n, $x AS $X FROM $A a GROUP BY $x",
	"~SELECT max(id) AS id, sum(n) AS n, $x AS $X, $z AS $Z FROM $A a GROUP BY $x, $z",
	"~SELECT count(*) AS id, n, min($x) AS $X FROM $A a GROUP BY n",
	"~SELECT count(*) AS id, count($z) AS n, max($x) AS $X FROM $A a",
	"SELECT count(DISTINCT $x) AS id, n FROM $A a GROUP BY n",
	"~SELECT DISTINCT 0 AS id, n, $x AS $X FROM $A a",
	"SELECT a.id, b.id AS n, b.$y AS $X FROM $A a JOIN $B b ON a.$x = b.$y",
	"SELECT a.id, count(b.id) AS n FROM $A a LEFT JOIN $B b ON a.$x = b.$y GROUP BY a.id",
	"SELECT a.id, a.n, b.$y AS $X, a.$z AS $Z FROM $A a LEFT JOIN $B b ON a.n = b.id",
	"SELECT a.id, b.id AS n FROM $A a JOIN $B b ON a.n = b.n AND a.$x $op b.$y",
	"SELECT id, n, $x AS $X FROM $A a WHERE NOT EXISTS (SELECT 1 FROM $B b WHERE b.$y = a.$x AND b.n = 1)",
	"~SELECT id, n, $x AS $X FROM $A a WHERE $x IS NOT NULL ORDER BY $x $dir, id, n LIMIT 5",
	"SELECT * FROM (SELECT id, rank() OVER (PARTITION BY a.n ORDER BY $x $dir) AS n FROM $A a WHERE $x IS NOT NULL) q WHERE n <= 2",
}

func oneOf[T any](w *randomWorld, all ...T) T { return all[w.IntN(len(all))] }

func (w *randomWorld) newName(prefix string) string {
	w.names++
	return fmt.Sprintf("%s%05d", prefix, w.names)
}

var (
	hexLiteral    = regexp.MustCompile(`X'(\w*)'`)
	numberLiteral = regexp.MustCompile(`^-?\d`)
)

// literal is a value of a column's type. PostgreSQL compares money only with a quoted number.
func (w *randomWorld) literal(c randomColumn) string {
	v := oneOf(w, c.kind.values...)
	if w.postgres && numberLiteral.MatchString(v) && w.IntN(2) == 0 {
		return "'" + v + "'"
	}
	return v
}

// inOurDialect rewrites MariaDB's literals.
func (w *randomWorld) inOurDialect(query string) string {
	return w.either(query, hexLiteral.ReplaceAllString(strings.ReplaceAll(query, `\\`, `\`), `'\x$1'`))
}

// randomQuery returns a query that the database accepts, and prefers one with rows.
func (w *randomWorld) randomQuery() *relation {
	for {
		a := oneOf(w, w.tables...)
		if len(w.views) > 0 && w.IntN(3) == 0 {
			a = oneOf(w, w.views...)
		}
		if len(a.columns) == 0 {
			continue
		}
		q := w.queryOf(oneOf(w, queryShapes...), a, oneOf(w, a.columns...))
		rows, err := w.db.Try(q.onTables())
		if err == nil && (len(rows) > 0 || w.IntN(4) == 0) && len(rows) < 500 && strings.Count(q.onTables(), "JOIN") < 3 {
			return q
		}
	}
}

func (w *randomWorld) queryOf(shape string, a *relation, x randomColumn) *relation {
	b, y, z := a, x, oneOf(w, a.columns...)
	for _, other := range slices.Concat(w.tables, w.views) {
		for _, c := range other.columns {
			if c.kind == x.kind && strings.Contains(shape, "$B") && w.IntN(2) == 0 {
				b, y = other, c
			}
		}
	}
	q := &relation{name: w.newName("v"), inputs: []*relation{a, b}}
	shape, q.anySpelling = strings.CutPrefix(shape, "~")
	for i, mark := range []string{"$X", "$Z"} {
		if strings.Contains(shape, mark) {
			c := randomColumn{w.newName("o"), []*typed{x.kind, z.kind}[i]}
			q.columns, shape = append(q.columns, c), strings.Replace(shape, mark, c.name, 1)
		}
	}
	q.query = strings.NewReplacer("$A", a.name, "$B", b.name, "$x", x.name, "$y", y.name, "$z", z.name, "$1", w.literal(x), "$2", w.literal(x),
		"$op", oneOf(w, "=", "<>", "<", "<=", ">", ">="), "$dir", oneOf(w, "ASC", "DESC")).Replace(shape)
	return q
}

// readsOf returns a scan of a table or a view, and look-ups by what may be its key.
func (w *randomWorld) readsOf(r *relation) (all []*relation) {
	conditions := []string{"", fmt.Sprint(" WHERE id = ", w.IntN(randomIDs))}
	if len(r.columns) > 0 {
		first := r.columns[0].name + " = " + w.literal(r.columns[0])
		conditions = append(conditions, " WHERE "+first, conditions[1]+" AND "+first)
	}
	for _, condition := range conditions {
		all = append(all, &relation{query: "SELECT * FROM " + r.name + " a" + condition, inputs: []*relation{r}})
	}
	return all
}
