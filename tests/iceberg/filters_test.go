//go:build integration

package iceberg

// A reader skips a file by its bounds and its partition, so a wrong one loses rows only in a filtered query. Each column has up to eight
// values. A commit adds two rows, so that each value is the lower or the upper bound of a file.

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/lakereaders"
	"github.com/millstream-io/millstream/tests/servers"
)

type filteredColumn struct {
	name, kind string
	cast       string   // the type for DuckDB and Spark
	values     []string // the last row has null
	transforms []string
}

var filteredColumns = []filteredColumn{
	{"flag", "boolean", "BOOLEAN", []string{"false", "false", "true"}, []string{"@"}},
	{"small", "int", "INT", []string{"-2147483640", "-11", "-1", "0", "9", "256", "2147483647"}, []string{"bucket(@,4)", "truncate(@,10)"}},
	{"big", "bigint", "BIGINT", []string{"-9223372036854775800", "-1", "0", "4294967296", "9223372036854775807"},
		[]string{"@", "bucket(@,5)", "truncate(@,100)"}},
	{"single", "real", "FLOAT", []string{"NaN", "-1.5", "0.25", "NaN", "NaN", "NaN", "1024"}, nil},
	{"wide", "float8", "DOUBLE", []string{"-1e300", "NaN", "-0.1", "0", "NaN", "5e-324", "1e300"}, nil},
	{"price", "numeric(9,2)", "DECIMAL(9,2)", []string{"-9999999.00", "-1.29", "-1.28", "-0.01", "0.00", "1.28", "9999999.99"},
		[]string{"@", "bucket(@,4)", "truncate(@,50)"}},
	{"amount", "numeric(38,4)", "DECIMAL(38,4)", []string{
		"-9999999999999999999999999999999999.9900", "-922337203685477.5809", "-0.0001", "0.0128", "922337203685477.5808",
		"9999999999999999999999999999999999.9999",
	}, []string{"@", "bucket(@,4)", "truncate(@,50)"}},
	{"word", "text", "STRING", []string{
		"", strings.Repeat("a", 300) + "b", "a/b c=%", strings.Repeat("é", 70), "z" + strings.Repeat("\U0010FFFF", 70),
		strings.Repeat("\uD7FF", 70), strings.Repeat("\U0010FFFF", 70),
	}, []string{"@", "bucket(@,4)", "truncate(@,2)"}},
	{"raw", "bytea", "", []string{"00", "01" + strings.Repeat("ff", 70), "7f", "80", "80", strings.Repeat("ff", 70)}, []string{"bucket(@,4)"}},
	{"born", "date", "DATE", []string{"0001-01-01", "1969-12-01", "1969-12-31", "1970-01-01", "2024-02-29", "2024-03-01", "9999-12-31"},
		[]string{"@", "year(@)", "month(@)", "day(@)", "bucket(@,4)"}},
	{"seen", "timestamp", "TIMESTAMP_NTZ", filteredTimes(""), []string{"@", "month(@)", "day(@)", "hour(@)"}},
	{"sent", "timestamptz", "TIMESTAMP", filteredTimes("+00:00"), []string{"year(@)", "day(@)", "hour(@)", "bucket(@,4)"}},
}

func filteredTimes(zone string) (all []string) {
	for _, at := range []string{
		"1900-01-01T00:00:00", "1969-12-31T23:00:00", "1969-12-31T23:59:59.999999", "1970-01-01T00:00:00", "2024-02-29T23:59:59.999999",
		"2024-03-01T00:00:00", "9999-12-31T23:59:59.999999",
	} {
		all = append(all, at+zone)
	}
	return all
}

const filteredRows = 8

// literal returns a value in the dialect of a reader, or with "" in PostgreSQL's.
func (c filteredColumn) literal(reader, value string) string {
	switch isBytes := c.kind == "bytea"; {
	case isBytes && reader == "":
		return `'\x` + value + "'"
	case reader == "" || reader == "PyIceberg":
		return "'" + value + "'"
	case isBytes:
		return "unhex('" + value + "')"
	case reader == "DuckDB" && strings.HasPrefix(c.kind, "timestamp"):
		return "'" + value + "'::" + c.kind
	}
	return "CAST('" + value + "' AS " + c.cast + ")"
}

// filters returns the same conditions for each dialect. Readers disagree on whether NaN is above all numbers, so no range includes it.
func (c filteredColumn) filters(reader string) []string {
	all := []string{c.name + " IS NULL", c.name + " IS NOT NULL"}
	numbers := slices.DeleteFunc(slices.Compact(slices.Clone(c.values)), func(v string) bool { return v == "NaN" })
	for _, value := range numbers {
		all = append(all, c.name+" = "+c.literal(reader, value))
	}
	middle := c.literal(reader, numbers[len(numbers)/2])
	all = append(all, c.name+" < "+middle)
	switch {
	case !slices.Contains(c.values, "NaN"):
		return append(all, c.name+" >= "+middle)
	case reader == "PyIceberg":
		return append(all, c.name+" IS NAN")
	}
	return append(all, c.name+" = "+c.literal(reader, "NaN"))
}

// filteredTables has the sink's settings for one table without partitions, and one for each transform.
func filteredTables() (columns map[string][]filteredColumn, s settings) {
	columns, s = map[string][]filteredColumn{"whole": filteredColumns}, settings{"iceberg.tables": "whole"}
	for _, c := range filteredColumns {
		for _, transform := range c.transforms {
			term := strings.ReplaceAll(transform, "@", c.name)
			name := "by_" + strings.Trim(notInName.ReplaceAllString(term, "_"), "_")
			columns[name], s["iceberg.table."+name+".partition-by"] = []filteredColumn{c}, term
			s["iceberg.tables"] += "," + name
		}
	}
	return columns, s
}

func insertFiltered(id int) string {
	values := []string{fmt.Sprint(id)}
	for _, c := range filteredColumns {
		if id%filteredRows == filteredRows-1 {
			values = append(values, servers.Null)
		} else {
			values = append(values, c.literal("", c.values[id%filteredRows%len(c.values)]))
		}
	}
	return "INSERT INTO filtered VALUES (" + strings.Join(values, ", ") + ");"
}

// misread are the tables that a release of DuckDB filters wrongly, in the order of their warnings: 2.0 the last, and 1.5 the others.
var misread = []string{"by_day_seen", "by_day_sent", "by_month_seen", "by_truncate_amount_50"}

// checkMisread expects a warning for exactly those tables, and that its remedy works.
func checkMisread(w *world, d *database, tables map[string][]filteredColumn) {
	w.awaitTask("does not warn of the tables that DuckDB misreads", func(task report.TaskState) bool {
		return slices.EqualFunc(task.Warnings, misread, func(warning, table string) bool { return strings.Contains(warning, table) })
	})
	duck, warning := lakereaders.DuckDB(w.t, w.catalog), w.task().Warnings[len(misread)-1]
	compare := func() (err error) {
		for _, table := range misread {
			c := tables[table][0]
			for _, condition := range []string{" = ", " >= "} {
				want := d.rows("filtered", c.name+condition+c.literal("", c.values[1]))
				err = errors.Join(err, w.compare(duck, table, c.name+condition+c.literal(duck.Name, c.values[1]), want, ownColumns...))
			}
		}
		return err
	}
	if compare() == nil {
		w.t.Error("DuckDB finds wide decimals now, so the warning should name the releases that do not")
	}
	_, err := duck.SQL(regexp.MustCompile(`SET [^;]+`).FindString(warning))
	if err = errors.Join(err, compare()); err != nil {
		w.t.Error(err)
	}
}

// canFilter leaves out the filters that a reader itself gets wrong.
func canFilter(reader, table, filter string) bool {
	switch reader {
	case "PyIceberg": // its parser has no binary literal
		return !strings.HasPrefix(filter, "raw ") || strings.HasSuffix(filter, "NULL")
	case "DuckDB":
		// 2.0 truncates a decimal as if it had 64 bits. That is an internal error for a narrower one, and loses rows of a wider one.
		return table != "by_truncate_price_50" && table != "by_truncate_amount_50" || strings.HasSuffix(filter, "NULL")
	}
	return true
}

// compareFilters has the readers run all filters, at the same time. want has the rows for PostgreSQL's filters.
func (w *world) compareFilters(readers []*lakereaders.Reader, tables map[string][]filteredColumn, want map[string][]row) error {
	var running sync.WaitGroup
	errs := make([]error, len(readers))
	for i, r := range readers {
		running.Go(func() {
			for table, columns := range tables {
				for _, c := range columns {
					theirs := c.filters("")
					for j, filter := range c.filters(r.Name) {
						if canFilter(r.Name, table, filter) {
							errs[i] = errors.Join(errs[i], w.compare(r, table, filter, want[theirs[j]], ownColumns...))
						}
					}
				}
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

func (d *database) filteredRows() map[string][]row {
	want := map[string][]row{}
	for _, c := range filteredColumns {
		for _, filter := range c.filters("") {
			want[filter] = d.rows("filtered", filter)
		}
	}
	return want
}

// checkFilters compares filtered queries with PostgreSQL's, after rows have moved between partitions.
func checkFilters(w *world) {
	create := "CREATE TABLE filtered (id int PRIMARY KEY"
	for _, c := range filteredColumns {
		create += ", " + c.name + " " + c.kind
	}
	d := w.capture(create+")", nil)
	tables, partitions := filteredTables()
	w.putSink(partitions, settings{"topics.regex": allCaptured, "maintenance": "false"})
	for id := 0; id < filteredRows; id += 2 {
		d.run(insertFiltered(id) + insertFiltered(id+1))
		want := d.rows("filtered", "true")
		w.await(func() error { return w.compare(w.readers[0], "whole", "", want, ownColumns...) })
	}
	checkSwappedFilesAreFound(w, d)
	d.run(insertFiltered(filteredRows+2) + "DELETE FROM filtered WHERE id = 2; UPDATE filtered SET id = 2 WHERE id = 5")
	want := d.rows("filtered", "true")
	for table := range tables {
		w.awaitRows(table, want, ownColumns...)
	}
	if err := w.compareFilters(w.readers, tables, d.filteredRows()); err != nil {
		w.t.Error(err)
	}
	checkMisread(w, d, tables)
}

// checkSwappedFilesAreFound is the negative control: two files that have swapped names have all rows, and wrong bounds.
func checkSwappedFilesAreFound(w *world, d *database) {
	python := lakereaders.PyIceberg(w.t, w.catalog)
	files, err := python.Files(w.sink, "whole")
	if err != nil {
		w.t.Fatal(err)
	}
	a, b := pathOf(files.Data[0]), pathOf(files.Data[1])
	swap := func() {
		if err := errors.Join(os.Rename(a, a+"~"), os.Rename(b, a), os.Rename(a+"~", b)); err != nil {
			w.t.Fatal(err)
		}
	}
	swap()
	defer swap()
	if err := w.compare(python, "whole", "", d.rows("filtered", "true"), ownColumns...); err != nil {
		w.t.Error(err)
	}
	if w.compareFilters([]*lakereaders.Reader{python}, map[string][]filteredColumn{"whole": filteredColumns[1:2]}, d.filteredRows()) == nil {
		w.t.Error("the filters do not find wrong bounds")
	}
}

// Goal: the bounds and partitions of files are right for every type and transform. Method: checkFilters.
func TestFilters(t *testing.T) {
	t.Parallel()
	checkFilters(newWorld(t, inFolder, 1))
}
