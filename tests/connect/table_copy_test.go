//go:build integration

package connect

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/servers"
)

// copiedColumn is a column of the table that is copied: its value in the row i, and what makes the same text of it in every database.
type copiedColumn struct {
	name, kind, value string
	same              func(string) string
}

var copiedColumns = []copiedColumn{
	{"id", "int PRIMARY KEY", "i", asNumber},
	{"small", "smallint", "-i", asNumber},
	{"big", "bigint", "9007199254740993 + i", asNumber},
	{"ratio", "double precision", "i / 7.0", asFloat},
	{"single", "real", "i + 0.25", asFloat},
	{"price", "numeric(12,2)", "i * 1.01", asNumber},
	{"flag", "boolean", "i % 2 = 0", func(s string) string { return fmt.Sprint(s == "t" || s == "1") }},
	{"word", "varchar(40)", `CASE WHEN i % 5 > 0 THEN 'ü😀 ''"\' || i END`, asItIs},
	{"story", "text", "CASE WHEN i <= 3 THEN (SELECT string_agg(md5(i || '-' || k), '') FROM generate_series(1, 300) k) ELSE '' END", asItIs},
	{"raw", "bytea", "'\\x00ff'::bytea || int4send(i)", asBytes},
	{"born", "date", "date '1969-12-01' + i", func(s string) string { return s[:min(len(s), len(time.DateOnly))] }},
	{"clock", "time", "time '00:00:00.000001' + i * interval '1 min'", asItIs},
	{"seen", "timestamp", "timestamp '2024-02-29 12:00:00.000001' + i * interval '1 s'", asMoment},
	{"zoned", "timestamptz", "timestamptz '2024-02-29 12:00:00.5+02' + i * interval '1 h'", asMoment},
	{"token", "uuid", "md5(i::text)::uuid", asItIs},
	{"doc", "jsonb", `jsonb_build_object('n', i, 'in', jsonb_build_array('a', null))`, asDocument},
	{"list", "int[]", "ARRAY[i, 0]", strings.NewReplacer("{", "[", "}", "]", " ", "").Replace},
	{"added", "text", "", asItIs},
}

func asItIs(s string) string { return s }

func asNumber(s string) string {
	if n, ok := new(big.Rat).SetString(s); ok {
		return n.String()
	}
	return s
}

func asFloat(s string) string {
	if n, ok := new(big.Rat).SetString(s); ok {
		f, _ := n.Float64()
		return fmt.Sprint(f)
	}
	return s
}

// asBytes also takes base64, which is what plain JSON has of bytes.
func asBytes(s string) string {
	if digits, ok := strings.CutPrefix(s, `\x`); ok {
		return digits
	} else if b, err := base64.StdEncoding.DecodeString(s); err == nil {
		s = string(b)
	}
	return hex.EncodeToString([]byte(s))
}

func asMoment(s string) string {
	for _, zone := range []string{"", "Z07", "Z07:00"} {
		if t, err := time.Parse(time.DateTime+zone, strings.Replace(s, "T", " ", 1)); err == nil {
			return t.UTC().String()
		}
	}
	return s
}

func asDocument(s string) string {
	var tree any
	if json.Unmarshal([]byte(s), &tree) != nil {
		return s
	}
	return fmt.Sprintf("%#v", tree)
}

// difference describes the first difference; "" where both have the same rows.
func difference(want, got [][]string) string {
	for i := range min(len(want), len(got)) {
		for j, c := range copiedColumns {
			a, b := want[i][j], got[i][j]
			if (a == servers.Null) != (b == servers.Null) || a != b && c.same(a) != c.same(b) {
				return fmt.Sprintf("%s of the row %s is %.60q, not %.60q", c.name, want[i][0], b, a)
			}
		}
	}
	if len(want) != len(got) {
		return fmt.Sprintf("%d rows, not %d", len(got), len(want))
	}
	return ""
}

// Goal: a table becomes a topic and a topic a table: both are equal at the end, with a column added and rows deleted on the way, and a
// transaction that spans the snapshot.
// Method: postgres-cdc and sql-sink on the real binary, with the default converters and with Avro, into three databases that make their
// tables themselves. A transaction is open from before the connectors until rows have come. Negative control: each copy is then spoiled.
func TestTableBecomesTopicAndTable(t *testing.T) {
	w, from := newWorld(t), servers.Postgres(t)
	targets, session := w.targets(t, "copy.db"), from.Session(t)
	var names, declared, values []string
	for _, c := range copiedColumns {
		names = append(names, c.name)
		if c.value != "" {
			declared, values = append(declared, c.name+" "+c.kind), append(values, c.value)
		}
	}
	insert := func(first, last int) string {
		return fmt.Sprintf("INSERT INTO t SELECT %s FROM generate_series(%d, %d) i; ", strings.Join(values, ", "), first, last)
	}
	session.Rows(t, "CREATE TABLE t ("+strings.Join(declared, ", ")+"); "+insert(1, 500))

	// A slot waits for the transactions that are open, so each is committed when the next has begun.
	open, next, step := from.Session(t), from.Session(t), 0
	relay := func() {
		step++
		next.Rows(t, "BEGIN; "+insert(1000+step, 1000+step)+fmt.Sprintf("UPDATE t SET big = big + 1 WHERE id = %d", 100+step%400))
		open.Rows(t, "COMMIT")
		open, next = next, open
	}
	relay()
	w.prepareCopies(t, from, targets)
	await(t, func() bool { relay(); return w.count("json.public.t") > 0 && w.count("avro.public.t") > 0 }, "the snapshots")
	open.Rows(t, "COMMIT")

	session.Rows(t, "DELETE FROM t WHERE id % 10 = 0; UPDATE t SET word = NULL, small = 1 WHERE id < 50") // story is not sent again
	session.Rows(t, "ALTER TABLE t ADD COLUMN added text; UPDATE t SET added = 'new ' || id WHERE id % 3 = 0")
	session.Rows(t, "UPDATE t SET id = -id WHERE id IN (2, 77); DELETE FROM t WHERE id = 11; "+insert(10, 11))

	query := "SELECT " + strings.Join(names, ", ") + " FROM %s ORDER BY id"
	want := session.Rows(t, fmt.Sprintf(query, "t"))
	equals := func(to target, table string) {
		var got [][]string
		var why lazy
		await(t, func() bool {
			var err error
			if got, err = to.rows(fmt.Sprintf(query, table)); err != nil {
				why.text = err.Error()
			} else {
				why.text = difference(want, got)
			}
			return why.text == ""
		}, "%s in %s: %v", table, to.kind, &why)
		findsEveryFault(t, want, got)
	}
	for _, to := range targets {
		equals(to, "json_public_t")
		equals(to, "avro_public_t")
	}

	// The offsets that a deleted connector has left in the target do not make the next connector of that name skip records.
	to := targets[0]
	if status, answer := w.call("DELETE", "/connectors/"+to.kind, nil); status/100 != 2 {
		t.Fatalf("%d %s", status, answer)
	} else if _, err := to.rows("DELETE FROM avro_public_t"); err != nil {
		t.Fatal(err)
	}
	w.create(t, to.copier())
	equals(to, "avro_public_t")
}

// lazy is text that is read when it is printed.
type lazy struct{ text string }

func (l *lazy) String() string { return l.text }

func (to target) copier() settings {
	return settings{
		"name": to.kind, "connector.class": "sql-sink", "connection.url": to.url, "topics": "json.public.t,avro.public.t",
		"tasks.max": "2", "errors.tolerance": "none",
	}
}

// prepareCopies makes the connectors.
func (w *world) prepareCopies(t *testing.T, from *servers.Database, targets []target) {
	t.Helper()
	host, port, _ := net.SplitHostPort(from.Address)
	for _, converter := range []string{"json", "avro"} {
		source := settings{
			"name": converter + "-" + from.Name, "connector.class": "postgres-cdc", "database.hostname": host, "database.port": port,
			"database.user": from.User, "database.password": servers.DatabasePassword, "database.dbname": from.Name, "topic.prefix": converter,
		}
		if converter == "avro" {
			source["key.converter"], source["value.converter"] = converter, converter
		}
		w.create(t, source)
	}
	for _, to := range targets {
		w.create(t, to.copier())
	}
}

// findsEveryFault is the negative control: in each column the value of another row, and a row that is missing.
func findsEveryFault(t *testing.T, want, got [][]string) {
	t.Helper()
	for j, c := range copiedColumns {
		other := slices.IndexFunc(got, func(row []string) bool { return row[j] != got[1][j] })
		spoiled := slices.Clone(got[:2])
		spoiled[1] = slices.Clone(got[1])
		if spoiled[1][j] = got[other][j]; difference(want[:2], spoiled) == "" {
			t.Errorf("a wrong %s is not found", c.name)
		}
	}
	if difference(want, got[:len(got)-1]) == "" {
		t.Error("a missing row is not found")
	}
}
