package expr

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: plans of 0.3.0 compute what their state has, others in milliseconds truncate, and user-defined functions follow their query.
// Method: each expression with RoundedMillis, Millis and Micros.
func TestPrecisions(t *testing.T) {
	later := Func("later", func(at time.Time) time.Time { return at.Add(600 * time.Microsecond) })
	for text, want := range map[string]string{
		"time '10:00:00.0006'":                             "10:00:00.001 10:00:00 10:00:00.0006",
		"'10:00:00.0004996'::text::time":                   "10:00:00 10:00:00 10:00:00.0005",
		"time '10:00:00.9999999'":                          "10:00:01 10:00:00.999 10:00:01",
		"time '10:00' = '10:00:00.0006'":                   "f t f",
		"time '10:00' BETWEEN '9:00' AND '9:59:59.999999'": "t f f",
		"interval '-2 seconds' / 3":                        "-00:00:00.667 -00:00:00.666 -00:00:00.666667",
		"to_timestamp(0.0006)::time":                       "00:00:00.001 00:00:00 00:00:00.0006",
		"make_time(0, 0, 0.0006)":                          "00:00:00.001 00:00:00 00:00:00.0006",
		"later('2026-01-01 00:00:00.000001')::time":        "00:00:00 00:00:00 00:00:00.000601",
		"unix_timestamp(to_timestamp(0.0011))::numeric":    "1 1 1",
		"to_timestamp(0.0011)::bigint::numeric":            "1 1 1",
	} {
		var got []string
		for _, p := range []Precision{RoundedMillis, Millis, Micros} {
			e, err := syntax.ParseExprDialect(text, syntax.Postgres)
			if err != nil {
				t.Fatal(text, err)
			}
			c, err := Bind(e, Scope{Dialect: syntax.Postgres, Times: p, Functions: []Function{later}})
			if err != nil {
				t.Fatal(text, err)
			}
			got = append(got, string(pgtext.Append(nil, c.Type, c.Eval(nil), nil)))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", text, got, want)
		}
	}
}
