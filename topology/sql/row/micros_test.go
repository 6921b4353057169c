package row_test

import (
	"fmt"

	"github.com/millstream-io/millstream/topology/sql/row"
)

func ExampleFromMicros() {
	t, v := row.Type{Kind: row.Timestamp, Micros: true}, row.FromMicros(-1)
	text := string(row.AppendText(nil, t, v))
	exact, _ := row.ParseText(t, text)
	truncated, _ := row.ParseText(row.Of(row.Timestamp), text)
	fmt.Println(text, v.Int(), exact.Micros(), truncated.Micros(), row.FromMicros(2000) == row.FromInt(2))
	// Output: 1969-12-31T23:59:59.999999 -1 -1 -1000 true
}
