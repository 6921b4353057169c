package sql_test

import (
	"fmt"
	"testing"
)

// Goal: rows that are sent as arrays are stored like single ones. Method: awkward values and types, written both ways to equal tables, also
// after a column was altered.
func TestSinkArraysEqualSingleRows(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query("CREATE DOMAIN code AS varchar(3); CREATE TYPE mood AS ENUM ('NULL', 'so so'); CREATE TYPE pair AS (a int, b text)")
	d.query(`CREATE TABLE single (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, t text, c char(12), code code, b bytea, j jsonb, r real,
		n numeric(5,1), yes bool, mood mood, pair pair, at timestamptz, bits bit(3), span interval);
		CREATE TABLE date (LIKE single INCLUDING ALL); CREATE TABLE boxes (id int PRIMARY KEY, box box); CREATE TABLE seen (query text);
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen SELECT current_query(); RETURN NULL; END';
		CREATE TRIGGER see AFTER INSERT ON date EXECUTE FUNCTION see()`)
	texts := []string{`null`, `""`, `"NULL"`, `" a "`, `"{1,2}"`, `"\""`, `"\\"`, `"\\\",\n"`, `"ä😀"`}
	var rows, boxes, long []string
	for id := range 2 * len(texts) {
		rows = append(rows, fmt.Sprintf(`{"id":%d} {"t":%s,"c":%[2]s,"code":"ab","b":"AFwi","j":{"a":[%[2]s]},"r":0.1,"n":1.5,"yes":true,`+
			`"mood":"NULL","pair":"(1,\"x,y\")","at":"2024-01-31T10:15:00+02:00","bits":"101","span":"P1M"}`, id, texts[id%len(texts)]))
		boxes = append(boxes, fmt.Sprintf(`{"id":%d} {"box":"(1,1),(0,0)"}`, id))
		long = append(long, fmt.Sprintf(`{"id":%d} {"code":"abcd"}`, id))
	}
	d.query("ALTER DATABASE " + d.server.Name + " SET array_nulls = off")
	w := d.writer("", nil)
	for range 2 {
		w.write("date", rows...)
		for _, row := range rows {
			w.write("single", row)
		}
		d.has("SELECT count(*) FROM single s JOIN date d ON s::text = d::text", fmt.Sprint(len(rows)))
		d.query("ALTER TABLE single ALTER r TYPE float8; ALTER TABLE date ALTER r TYPE float8")
	}
	d.has("SELECT count(*) FROM seen WHERE query LIKE '%unnest%'", "2")
	w.write("boxes", boxes...)
	d.has("SELECT count(box) FROM boxes", fmt.Sprint(len(boxes)))
	says(t, w.try(w.parse("date", long...)...), "too long")
}

// Goal: rows that their source calls new are still upserts. Method: new rows, then some that exist, then a table that has lost its key.
func TestSinkNewRowsMayExist(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query(`CREATE TABLE t (id int PRIMARY KEY, batch int, query text DEFAULT current_query())`)
	created := func(batch, from, to int) (lines []string) {
		for id := from; id < to; id++ {
			lines = append(lines, fmt.Sprintf(`{"id":%d} {"op":"c","after":{"id":%[1]d,"batch":%d}}`, id, batch))
		}
		return lines
	}
	w := d.writer("", nil)
	w.write("t", created(1, 100, 300)...)
	w.write("t", created(2, 0, 150)...)
	w.write("t", created(3, 300, 500)...)
	d.has("SELECT batch, count(*) FROM t GROUP BY 1 ORDER BY 1", "1,150; 2,150; 3,200")
	d.has("SELECT count(*) FROM t WHERE query NOT LIKE '%CONFLICT%'", "199")

	w = d.writer("again", nil)
	w.write("t", created(4, 500, 700)...)
	d.query("ALTER TABLE t DROP CONSTRAINT t_pkey")
	says(t, w.try(w.parse("t", created(5, 0, 200)...)...), "ON CONFLICT")
	d.has("SELECT count(*) FROM t", "700")
}

// Goal: new rows that a foreign key accepts only in one statement are written. Method: a snapshot of pairs that refer to each other.
func TestSinkNewRowsReferToEachOther(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query(`CREATE TABLE t (id int PRIMARY KEY, partner int REFERENCES t)`)
	var lines []string
	for id := range 200 {
		lines = append(lines, fmt.Sprintf(`{"id":%d} {"op":"r","after":{"id":%[1]d,"partner":%d}}`, id, id^1))
	}
	d.writer("", nil).write("t", lines...)
	d.has("SELECT count(partner) FROM t", "200")
}
