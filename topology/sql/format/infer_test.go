package format_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

func wide(n int) string {
	fields := make([]string, n)
	for i := range fields {
		fields[i] = fmt.Sprintf(`"f%d":1`, i)
	}
	return "{" + strings.Join(fields, ",") + "}"
}

// Goal: columns are found as the manual says, and what gives none is rejected with the cause. Method: records, a line each.
func TestInfer(t *testing.T) {
	for _, c := range [][2]string{
		{`{"b":1,"a":1,"n":null}` + "\n" + `{"c":true,"a":1.0,"b":2}`, "b BIGINT, a DOUBLE, n VARCHAR, c BOOLEAN"},
		{`{"a":1,"b":{"x":1},"c":[1]}` + "\n" + `{"a":"1","b":2,"c":{}}`, "a VARCHAR, b VARCHAR, c VARCHAR"},
		{`{"s":{"x":[{"y":1},{"z":[]}]},"e":{},"":1}`, "s STRUCT<x ARRAY<STRUCT<y BIGINT, z ARRAY<VARCHAR>>>>, e MAP<VARCHAR, VARCHAR>"},
		{`{"id":18446744073709551615,"far":1e999}` + "\n" + `{"id":1}`, "id DECIMAL(38, 0), far VARCHAR"},
		{`{"userId":1}` + "\n" + `{"USERID":1.5}`, "userId DOUBLE"},
		{`{"e":"trade","E":1}`, "e VARCHAR, E BIGINT"},
		{"\ufeff{\"a\":1}\r\nhello\n{\"a\":2}", "a BIGINT"},
		{`{"byId":` + wide(201) + `}`, "byId MAP<VARCHAR, VARCHAR>"},
		{wide(1001), "!more than 1000 different fields"},
		{"1,a\n2,b\n{\"a\":1}", "!2 of 3 records are no JSON objects"},
		{"[1]", "!it is an array"},
		{"{}", "!without fields"},
		{"\x00\x00\x00\x00\x01\x02", "!use the format AVRO"},
		{`{"a":` + strings.Repeat("[", 50) + strings.Repeat("]", 50) + "}",
			"a " + strings.Repeat("ARRAY<", 11) + "VARCHAR" + strings.Repeat(">", 11)},
	} {
		records, want := c[0], c[1]
		values := [][]byte{nil}
		for record := range strings.SplitSeq(records, "\n") {
			values = append(values, []byte(record))
		}
		columns, err := format.Infer(values)
		got := strings.ReplaceAll(row.Type{Kind: row.Struct, Fields: columns}.String(), "`", "")
		if words, refused := strings.CutPrefix(want, "!"); refused != (err != nil) || refused && !strings.Contains(err.Error(), words) ||
			!refused && got != "STRUCT<"+want+">" {
			t.Errorf("%.80q: %s, %v; want %s", records, got, err, want)
		}
	}
}
