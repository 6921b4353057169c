//go:build integration

package lakereaders

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

type row = map[string]any

// sampleRows returns the rows of python/write_sample.py.
func sampleRows() []row {
	var doubles []any
	for _, v := range []float64{0.1, math.Copysign(0, -1), 100000, 1234567, 0.0001, 0.00001, 5e-324, math.NaN(), math.Inf(1), math.Inf(-1)} {
		doubles = append(doubles, strconv.FormatFloat(v, 'g', -1, 64))
	}
	full := row{
		"id": "1", "flag": true, "big": "-9223372036854775808", "single": "0.1", "doubles": append(doubles, nil),
		"amount": "-99999999999999999999.999999999999999999", "day": "-719162", "local": "-1", "instant": "253402300799999999",
		"text": "Zoë\n😀", "token": "f79c3e09-677c-4bbd-a479-3f349cb785e7", "four": "0001feff", "bytes": "ff00",
		"pairs": row{"1": nil, "2": "b"}, "nested": row{"price": "1.50", "days": []any{"1", nil}},
	}
	with := func(values row) row {
		r := row{}
		for name := range full {
			r[name] = values[name]
		}
		return r
	}
	return []row{full, with(row{"id": "2"}), with(row{
		"id": "3", "flag": false, "doubles": []any{}, "amount": "0.000000000000000000", "text": "", "bytes": "", "pairs": row{},
		"nested": row{"price": nil, "days": []any{}},
	})}
}

type sample struct {
	t         *testing.T
	catalog   Catalog
	namespace string
}

func newSample(t *testing.T) sample {
	c := seaweedfs.SharedCatalog(t)
	return sample{t, Catalog{URI: c.URI, S3Endpoint: c.Endpoint, S3AccessKey: seaweedfs.S3AccessKey, S3SecretKey: seaweedfs.S3SecretKey},
		c.NewNamespace()}
}

// write has PyIceberg append rows, and returns the table's metadata file.
func (s sample) write(ids ...string) string {
	s.t.Helper()
	cmd, printed := command(s.t, "python/lakereaders", "write_sample.py"), &bytes.Buffer{}
	catalog, _ := json.Marshal(s.catalog)
	cmd.Args, cmd.Stdin, cmd.Stderr = slices.Concat(cmd.Args, []string{s.namespace}, ids), bytes.NewReader(catalog), printed
	file, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, printed)
	}
	return strings.TrimSpace(string(file))
}

// behindLogin returns the catalog behind a proxy that takes one token and one user.
func (s sample) behindLogin(token, user, password string) Catalog {
	target, _ := url.Parse(s.catalog.URI)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if u, p, _ := r.BasicAuth(); r.Header.Get("Authorization") != "Bearer right" && (u != "ann" || p != "right") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.Header.Del("Authorization")
		proxy.ServeHTTP(w, r)
	}))
	s.t.Cleanup(server.Close)
	c := s.catalog
	c.URI, c.Token, c.User, c.Password = server.URL, token, user, password
	return c
}

// difference returns "" for the same rows in any order.
func difference(got, want []row) string {
	byID := func(a, b row) int { return strings.Compare(fmt.Sprint(a["id"]), fmt.Sprint(b["id"])) }
	if got = slices.SortedFunc(slices.Values(got), byID); slices.EqualFunc(got, want, func(a, b row) bool { return reflect.DeepEqual(a, b) }) {
		return ""
	}
	return fmt.Sprintf("got  %q\nwant %q", got, want)
}

func (s sample) expect(r *Reader, table, filter string, want ...row) {
	s.t.Helper()
	got, err := r.Rows(s.namespace, table, filter)
	if d := difference(got, want); err != nil || d != "" {
		s.t.Errorf("%s reads %s where %q: %v\n%s", r.Name, table, filter, err, d)
	}
}

// readsAllTypes returns the metadata file of the first of its two commits.
func (s sample) readsAllTypes(readers ...*Reader) (first string) {
	want := sampleRows()
	first = s.write("1", "2")
	for _, r := range readers {
		s.expect(r, "all_types", "", want[:2]...)
	}
	s.write("3")
	for _, r := range readers {
		if _, err := r.Rows(s.namespace, "missing", ""); err == nil {
			s.t.Errorf("%s reads a missing table", r.Name)
		}
		s.expect(r, "all_types", "", want...)
		s.expect(r, "all_types", "id >= 2 AND text = ''", want[2])
		s.expect(r, "all_types", "id > 3")
		s.expectColumns(r)
		// The negative control: a value that is off by one microsecond, and a null for an empty list.
		got, _ := r.Rows(s.namespace, "all_types", "")
		for i, wrong := range map[int]row{0: {"local": "0"}, 2: {"doubles": nil}} {
			changed := sampleRows()
			if maps.Copy(changed[i], wrong); difference(got, changed) == "" {
				s.t.Errorf("%s: %v goes unnoticed", r.Name, wrong)
			}
		}
	}
	return first
}

func (s sample) expectColumns(r *Reader) {
	want := "[{id int true} {flag boolean false} {big long false} {single float false} {doubles list<double> false} " +
		"{amount decimal(38, 18) false} {day date false} {local timestamp false} {instant timestamptz false} {text string false} " +
		"{token uuid false} {four fixed[4] false} {bytes binary false} {pairs map<int, string> false} " +
		"{nested struct<price: decimal(9, 2), days: list<date>> false}]"
	if r.Name == "DuckDB" {
		want = "{big BIGINT false} {single FLOAT false} {doubles DOUBLE[] false} {amount DECIMAL(38,18) false}"
	}
	if got, err := r.Columns(s.namespace, "all_types"); err != nil || !strings.Contains(fmt.Sprint(got), want) {
		s.t.Errorf("%s has the columns %v, %v", r.Name, got, err)
	}
}

// Goal: PyIceberg and DuckDB give every type in the canonical form, from the current snapshot. Method: PyIceberg writes extreme, null and
// empty values in two commits, while the readers run.
func TestReadersAgree(t *testing.T) {
	s := newSample(t)
	py, duck := PyIceberg(t, s.catalog), DuckDB(t, s.catalog)
	first := s.readsAllTypes(py, duck)
	s.expect(py, "times", "", row{"time": "86399999999"})
	s.expect(duck, "times", "", row{"time": "86399999999"})
	if got, err := py.RowsOfFile(first, "id >= 2"); err != nil || difference(got, sampleRows()[1:2]) != "" {
		t.Errorf("the first metadata file has %v, %v", got, err)
	}
	if got, err := duck.SQL("SELECT sum(id) AS n FROM lake." + s.namespace + ".all_types"); err != nil || fmt.Sprint(got) != "[map[n:6]]" {
		t.Errorf("the sum is %v, %v", got, err)
	}
}

// Goal: readers send a token or a password. Method: a proxy that demands one, and a wrong password.
func TestReadersAuthenticate(t *testing.T) {
	s := newSample(t)
	s.write("2")
	for _, start := range []func(testing.TB, Catalog) *Reader{PyIceberg, DuckDB} {
		s.expect(start(t, s.behindLogin("right", "", "")), "all_types", "", sampleRows()[1])
		s.expect(start(t, s.behindLogin("", "ann", "right")), "all_types", "", sampleRows()[1])
		if _, err := start(t, s.behindLogin("", "ann", "wrong")).Rows(s.namespace, "all_types", ""); err == nil {
			t.Error("a wrong password is accepted")
		}
	}
}

// Goal: Spark gives the same rows as the others, and maintains a table. Method: as in TestReadersAgree, with a password; then it
// compacts, rolls back and drops the table.
func TestSparkAgrees(t *testing.T) {
	s := newSample(t)
	spark := Spark(t, s.behindLogin("", "ann", "right"))
	s.readsAllTypes(spark)
	sql := func(format string, args ...any) []row {
		t.Helper()
		rows, err := spark.SQL(fmt.Sprintf(format, append([]any{s.namespace + ".all_types"}, args...)...))
		if err != nil {
			t.Fatal(err)
		}
		return rows
	}
	first := sql("SELECT snapshot_id FROM lake.%s.snapshots WHERE parent_id IS NULL")[0]["snapshot_id"]
	got := sql("CALL lake.system.rewrite_data_files('%s', options => map('rewrite-all', 'true'))")
	if got[0]["added_data_files_count"] != "1" {
		t.Errorf("compaction: %v", got)
	}
	s.expect(spark, "all_types", "", sampleRows()...)
	sql("CALL lake.system.rollback_to_snapshot('%s', %s)", first)
	s.expect(spark, "all_types", "", sampleRows()[:2]...)
	sql("DROP TABLE lake.%s")
	if _, err := spark.Rows(s.namespace, "all_types", ""); err == nil {
		t.Error("Spark reads a dropped table")
	}
}
