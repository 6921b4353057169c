package capturing

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/servers"
)

// keySpace is a prime far above the number of rows. Keys are scattered over it, so new ones lie on both sides of any cursor.
const keySpace = 1_000_000_007

// Load changes a table (id, version, …) from several connections, each with rows and an open transaction of its own. A key is used
// once, and its versions count up from 0.
type Load struct {
	table   string
	key     func(int) string
	random  *rand.Rand
	writers []*writer
	used    int
}

type writer struct {
	session     *servers.Session
	rows, began []int // began is nil between transactions
}

// NumberKey makes keys of whole numbers, half of them negative.
func NumberKey(n int) string { return strconv.Itoa(n - keySpace/2) }

// TextKey makes keys whose linguistic collation order differs from their byte order.
func TextKey(n int) string { return fmt.Sprintf("'%c %d'", []rune("aBäZéc")[n%6], n) }

// NewLoad puts rows into the table. key writes a number as SQL.
func NewLoad(t testing.TB, db *servers.Database, table string, key func(int) string, rows int, seed uint64) *Load {
	t.Helper()
	l := &Load{table: table, key: key, random: rand.New(rand.NewPCG(seed, 1))}
	for range 4 {
		w := &writer{session: db.Session(t)}
		w.session.Rows(t, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED") // or InnoDB locks the gaps between writers
		var values []string
		for range rows / 4 {
			w.rows = append(w.rows, l.fresh())
			values = append(values, "("+key(w.rows[len(w.rows)-1])+", 0)")
		}
		w.session.Rows(t, "INSERT INTO "+table+" (id, version) VALUES "+strings.Join(values, ", "))
		l.writers = append(l.writers, w)
	}
	return l
}

func (l *Load) fresh() int {
	l.used++
	return l.used * 618_033_989 % keySpace
}

// Step makes one writer change eight rows, and perhaps end its transaction.
func (l *Load) Step() error {
	w := l.writers[l.random.IntN(len(l.writers))]
	var sql []string
	if w.began == nil {
		sql, w.began = append(sql, "BEGIN"), slices.Clone(w.rows)
	}
	for range 8 {
		sql = append(sql, l.change(w))
	}
	switch n := l.random.IntN(10); {
	case n == 0:
		sql, w.rows, w.began = append(sql, "ROLLBACK"), w.began, nil
	case n < 6:
		sql, w.began = append(sql, "COMMIT"), nil
	}
	_, err := w.session.Try(strings.Join(sql, "; "))
	return err
}

func (l *Load) change(w *writer) string {
	i := l.random.IntN(len(w.rows))
	where := " WHERE id = " + l.key(w.rows[i])
	switch n := l.random.IntN(10); {
	case n < 2 || len(w.rows) == 1:
		w.rows = append(w.rows, l.fresh())
		return fmt.Sprintf("INSERT INTO %s (id, version) VALUES (%s, 0)", l.table, l.key(w.rows[len(w.rows)-1]))
	case n < 4:
		w.rows = slices.Delete(w.rows, i, i+1)
		return "DELETE FROM " + l.table + where
	case n < 5:
		w.rows[i] = l.fresh()
		return "UPDATE " + l.table + " SET version = 0, id = " + l.key(w.rows[i]) + where
	}
	return "UPDATE " + l.table + " SET version = version + 1" + where
}

// burst makes steps, and leaves no transaction open.
func (l *Load) burst(steps int) (err error) {
	for tick := time.Tick(time.Millisecond); steps > 0 && err == nil; steps-- {
		<-tick
		err = l.Step()
	}
	for _, w := range l.writers {
		_, failed := w.session.Try("COMMIT")
		w.began, err = nil, cmp.Or(err, failed)
	}
	return err
}

// End commits, adds a last row whose version is Last, and returns the table.
func (l *Load) End(t testing.TB) map[string]int {
	t.Helper()
	if err := l.burst(0); err != nil {
		t.Fatal(err)
	}
	s, rows := l.writers[0].session, map[string]int{}
	s.Rows(t, fmt.Sprintf("INSERT INTO %s (id, version) VALUES (%s, %d)", l.table, l.key(l.fresh()), Last))
	for _, row := range s.Rows(t, "SELECT id, version FROM "+l.table) {
		rows[row[0]], _ = strconv.Atoi(row[1]) // a column of numbers
	}
	return rows
}

// Last is the version of the last row.
const Last = -1

// Change is a record of a Load's table. A tombstone has no Op.
type Change struct {
	Key, Op string
	Version int
}

// Faults returns no faults if the records of each key, in order, describe the row from some point on, have each change once, and
// end in the table's state. lacking counts the rows that differ from the table; their records may still arrive.
func Faults(records []Change, table map[string]int) (faults []string, lacking int) {
	last := map[string]Change{}
	for _, r := range records {
		before, known := last[r.Key]
		alive := known && before.Op != "d" && before.Op != ""
		fits := map[string]bool{
			"r": !known, "c": !known && r.Version <= 0, "u": alive && r.Version == before.Version+1, "d": alive, "": before.Op == "d",
		}
		if last[r.Key] = r; !fits[r.Op] {
			faults = append(faults, fmt.Sprintf("%+v follows %+v", r, before))
		}
	}
	for key, r := range last {
		if _, there := table[key]; !there && r.Op != "" {
			lacking++
		}
	}
	for key, version := range table {
		if r := last[key]; r.Op == "" || r.Op == "d" || r.Version != version {
			lacking++
		}
	}
	return faults[:min(len(faults), 10)], lacking
}
