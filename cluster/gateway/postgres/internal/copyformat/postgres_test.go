package copyformat

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var seeds = flag.Int("seeds", 1500, "how many random tables each test compares with PostgreSQL")

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

// reference is a real PostgreSQL with the table t.
type reference struct {
	t       *testing.T
	conn    *pgconn.PgConn
	current table
}

func newReference(t *testing.T) *reference {
	conn, err := pgconn.Connect(t.Context(), servers.Postgres(t).URL()+"?sslmode=disable&timezone="+zone.String())
	ok(t, err)
	t.Cleanup(func() { _ = conn.Close(t.Context()) })
	return &reference{t: t, conn: conn}
}

func (p *reference) exec(text string) {
	p.t.Helper()
	ok(p.t, p.conn.Exec(p.t.Context(), text).Close())
}

// create fills t by INSERT, so that the rows do not depend on the code under test.
func (p *reference) create(from table) {
	p.current = from
	p.exec("DROP TABLE IF EXISTS t; CREATE TEMP TABLE t (" + from.definition + ")")
	for _, r := range from.rows {
		texts, marks := make([][]byte, len(r)), make([]string, len(r))
		for i, v := range r {
			if marks[i] = fmt.Sprint("$", i+1); v.Set {
				texts[i] = values.AppendText([]byte{}, from.columns[i].Type, v)
			}
		}
		ok(p.t, p.conn.ExecParams(p.t.Context(), "INSERT INTO t VALUES ("+strings.Join(marks, ", ")+")", texts, nil, nil, nil).Read().Err)
	}
}

func (p *reference) write(options string) ([]byte, error) {
	var data bytes.Buffer
	_, err := p.conn.CopyTo(p.t.Context(), &data, "COPY t TO STDOUT "+options)
	return data.Bytes(), err
}

func (p *reference) read(options string, data []byte) (rows []row.Row, err error) {
	p.exec("TRUNCATE t")
	if _, err := p.conn.CopyFrom(p.t.Context(), bytes.NewReader(data), "COPY t FROM STDIN "+options); err != nil {
		return nil, err
	}
	result := p.conn.ExecParams(p.t.Context(), "TABLE t", nil, nil, nil, []int16{codec.Binary}).Read()
	ok(p.t, result.Err)
	for _, fields := range result.Rows {
		r := make(row.Row, len(fields))
		for i, field := range fields {
			r[i], err = values.Decode(p.current.columns[i].Type, field, codec.Binary)
			ok(p.t, err)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func sqlstate(err error) string {
	if theirs, ok := errors.AsType[*pgconn.PgError](err); ok {
		return theirs.Code
	}
	if ours, ok := errors.AsType[*Error](err); ok {
		return ours.Code
	}
	if all := syntax.Errors(err); len(all) > 0 {
		return all[0].Code
	}
	return fmt.Sprint(err)
}

// Goal: all types and formats are PostgreSQL's, in both directions. Method: for random tables and options, the bytes that both write
// are equal, and give the table again.
func TestTablesWithPostgres(t *testing.T) {
	p := newReference(t)
	for seed := range *seeds {
		g := seeded(seed)
		sample := g.table(t, sampleTypes)
		to, from := g.options()
		p.create(sample)
		theirs, err := p.write(to)
		ok(t, err)
		if ours, err := write(to, sample.columns, sample.rows); err != nil || !bytes.Equal(ours, theirs) {
			t.Fatalf("seed %d, (%s) %s: %v\nwrote %q\n want %q", seed, sample.definition, to, err, ours, theirs)
		}
		if rows, err := read(from, sample.columns, &chunks{g, theirs}); err != nil || !sameRows(rows, sample.rows) {
			t.Fatalf("seed %d, (%s) %s, %q: %v\nread %v\nwant %v", seed, sample.definition, from, theirs, err, rows, sample.rows)
		}
	}
}

// isStricter reports whether err refuses data of which PostgreSQL 15 drops a part.
func isStricter(err error) bool {
	return slices.ContainsFunc([]string{"the end marker", "ends with a backslash", "a single byte follows"}, func(cause string) bool {
		own, ok := errors.AsType[*Error](err)
		return ok && strings.Contains(own.Message, cause)
	})
}

// isOtherFault reports whether both refuse data with two faults, but name a different one: PostgreSQL checks the encoding before it
// looks for lines, and its limit for a binary field is higher.
func isOtherFault(ours, theirs error) bool {
	if sqlstate(ours) == programLimitExceeded {
		return sqlstate(theirs) == badCopyFileFormat
	}
	return strings.Contains(fmt.Sprint(ours), "the line ends with") &&
		(sqlstate(theirs) == characterNotInRepertoire || sqlstate(theirs) == untranslatableCharacter)
}

// Goal: any data gives PostgreSQL's rows or its SQLSTATE. Method: both read valid data with one random fault.
func TestDamagedDataWithPostgres(t *testing.T) {
	p := newReference(t)
	outcomes := map[string]int{}
	for seed := range *seeds {
		g := seeded(seed)
		sample := g.table(t, []sampleType{sampleTypes[0], sampleTypes[0], sampleTypes[1], sampleTypes[3]})
		to, from := g.options()
		valid, err := write(to, sample.columns, sample.rows)
		ok(t, err)
		if strings.Contains(from, "csv") {
			from = strings.TrimSuffix(from, ")") + g.pick("", ", FORCE_NULL (a)") + g.pick("", ", FORCE_NOT_NULL (a)") + ")"
		}
		from = strings.Replace(from, "HEADER", g.pick("HEADER", "HEADER match"), 1)
		p.create(table{sample.definition, sample.columns, nil})
		for range 4 {
			data := g.damaged(valid)
			want, theirs := p.read(from, data)
			got, ours := read(from, sample.columns, &chunks{g, data})
			outcomes[sqlstate(ours)]++
			if (sqlstate(ours) != sqlstate(theirs) || !sameRows(got, want)) && !isOtherFault(ours, theirs) && !isStricter(ours) {
				t.Errorf("seed %d, (%s) %s, %q:\nread %v, %v\nwant %v, %v", seed, sample.definition, from, data, got, ours, want, theirs)
			}
		}
	}
	for _, outcome := range []string{"<nil>", badCopyFileFormat, characterNotInRepertoire, untranslatableCharacter, "22P02"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no data gave %s: %v", outcome, outcomes)
		}
	}
}

// Goal: options are checked as by PostgreSQL. Method: each alone and with each format, in both directions and both syntaxes.
func TestOptionsWithPostgres(t *testing.T) {
	p := newReference(t)
	sample := table{"a text, b text", columnsOf(textType, textType), []row.Row{{row.FromText("x y"), {}}}}
	all := []string{
		"BINARY", "WITH CSV HEADER QUOTE AS '~' ESCAPE AS '!' FORCE QUOTE a, b", "CSV FORCE QUOTE *", "CSV FORCE NOT NULL a FORCE NULL b, a",
		"USING DELIMITERS '|' WITH NULL AS ''", "DELIMITER AS ';' ENCODING 'UTF-8'", "CSV FORCE a", "(FORMAT json)", "()",
	}
	for option := range strings.SplitSeq(`HEADER|HEADER 1|HEADER off|HEADER 2|HEADER match|DELIMITER ''|DELIMITER 'ab'|DELIMITER 'é'|`+
		`DELIMITER E'\n'|DELIMITER 'n'|DELIMITER 'N'|DELIMITER '"'|DELIMITER '\'|NULL E'\r'|NULL ','|NULL ''|QUOTE ','|QUOTE ''|QUOTE 'x'|`+
		`ESCAPE 'ab'|ESCAPE ' '|FORCE_QUOTE (b, A)|FORCE_QUOTE ("A")|FORCE_QUOTE ('a')|FORCE_QUOTE (a, a)|FORCE_QUOTE a|FORCE_QUOTE *|`+
		`FORCE_QUOTE (a), FORCE_QUOTE (b)|FORCE_NULL (z)|FORCE_NOT_NULL (b)|FREEZE false|FREEZE 'x'|ENCODING 'ISO-8859-15'|`+
		`ENCODING 'windows-1252'|ENCODING 'sql_ascii'|ENCODING 'UTF16'|OIDS`, "|") {
		all = append(all, "("+option+")", "(FORMAT csv, "+option+")", "(FORMAT binary, "+option+")")
	}
	for _, options := range all {
		p.create(sample)
		want, theirs := p.write(options)
		if got, ours := write(options, sample.columns, sample.rows); sqlstate(ours) != sqlstate(theirs) || !bytes.Equal(got, want) {
			t.Errorf("TO %s: %q, %v; want %q, %v", options, got, ours, want, theirs)
		}
		_, theirs = p.read(options, nil)
		if _, ours := read(options, sample.columns, bytes.NewReader(nil)); sqlstate(ours) != sqlstate(theirs) {
			t.Errorf("FROM %s: %v; want %v", options, ours, theirs)
		}
	}
}

// Goal: each encoding has PostgreSQL's characters. Method: both read each byte above ASCII, and what is read is written as that byte.
func TestEncodingsWithPostgres(t *testing.T) {
	p := newReference(t)
	columns := columnsOf(textType)
	for name := range charmaps {
		options := "(ENCODING '" + name + "')"
		for b := 0x80; b <= 0xff; b++ {
			data := []byte{byte(b), '\n'}
			want := p.conn.ExecParams(t.Context(), fmt.Sprintf(`SELECT convert_from('\x%x', '%s')`, b, name), nil, nil, nil, nil).Read()
			rows, err := read(options, columns, bytes.NewReader(data))
			if sqlstate(err) != sqlstate(want.Err) || err == nil && rows[0][0].Text != string(want.Rows[0][0]) {
				t.Errorf("%s 0x%x: %v, %v; want %q, %v", name, b, rows, err, want.Rows, want.Err)
			} else if again, _ := write(options, columns, rows); err == nil && !bytes.Equal(again, data) {
				t.Errorf("%s 0x%x is written as %q", name, b, again)
			}
		}
	}
}
