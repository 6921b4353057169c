package icebergapi

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
)

// Goal: a table's name stays text in each reader's language, and each gets the bucket's settings. Method: a name with all their quotes.
func TestLinesOfReaders(t *testing.T) {
	c := connection{
		endpoint: "http://node:8080/iceberg", authenticates: true, s3: &lake.S3{Endpoint: "http://s3:9000", Region: "r", PathStyle: true},
		table: iceberg.Name{Namespace: "my.lake", Table: "a\"b`c'd\\"},
	}
	want := map[string][]string{
		"DuckDB":    {"ms.\"my.lake\".\"a\"\"b`c'd\\\" LIMIT", "ENDPOINT 's3:9000', USE_SSL false, URL_STYLE 'path'", "TOKEN 'USER:PASSWORD'"},
		"PyIceberg": {"((\"my.lake\", \"a\\\"b`c'd\\\\\"))", `token="USER:PASSWORD"`},
		"Spark":     {"-- no query", "ms.token`=USER:PASSWORD;"},
		"Trino":     {"ms.\"my.lake\".\"a\"\"b`c'd\\\" LIMIT", "s3.endpoint=http://s3:9000"},
	}
	for _, r := range c.readers() {
		for _, part := range append(want[r.Name], c.endpoint) {
			if !strings.Contains(r.Lines, part) {
				t.Errorf("the lines for %s lack %s:\n%s", r.Name, part, r.Lines)
			}
		}
		delete(want, r.Name)
	}
	if len(want) > 0 {
		t.Errorf("no lines for %v", want)
	}
}

// Goal: spark-sql gets no name that it would act on. Method: each such character, in both parts of a name.
func TestNamesInSpark(t *testing.T) {
	for _, part := range []string{";", "'", `"`, `\`, "${env:HOME}", "--"} {
		for _, name := range []iceberg.Name{{Namespace: "odd" + part, Table: "t"}, {Namespace: "lake", Table: "odd" + part}} {
			if lines := (connection{table: name}).spark(); strings.Contains(lines, "odd") || !strings.Contains(lines, "-- no query") {
				t.Errorf("the lines for %s:\n%s", name, lines)
			}
		}
	}
	lines := connection{table: iceberg.Name{Namespace: "my-lake", Table: "a.b`c"}}.spark()
	if !strings.HasSuffix(lines, "SELECT * FROM ms.`my-lake`.`a.b``c` LIMIT 10;") {
		t.Error(lines)
	}
}
