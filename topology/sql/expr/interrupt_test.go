package expr

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: long work ends at the poll that says so, without a result or a failure. Method: the 100th poll of one evaluation interrupts.
func TestInterruptedEvaluation(t *testing.T) {
	often := func(term string) string { return term + strings.Repeat(" + "+term, 200) }
	for dialect, cases := range map[syntax.Dialect][]string{
		"": {
			"s LIKE '%a_______b'", "s ILIKE '%aaaaaaab%'", "REGEXP_EXTRACT('a*a*a*b', s)", "REGEXP_REPLACE(SUBSTRING(s, 1, 5000), 'a*b|a', '')",
			often("LEN(s)"), often("INSTR(s, 'b')"),
		},
		syntax.KSQL: {
			"REGEXP_EXTRACT_ALL('a*b|a', s)", "TRANSFORM(SPLIT(s, ''), x => 1)", "REDUCE(SPLIT(s, ''), 0, (n, x) => n + 1)",
			"ARRAY_SORT(SPLIT(s, ''))", "ARRAY_MAX(SPLIT(s, ''))",
		},
		syntax.Postgres: {
			"s ~ 'a*a*a*[bc]'", "s ~~* '%aaaaaaab%'", "s SIMILAR TO '%a%a%(b|c)'", "regexp_count(s, 'a*b|a')", "regexp_replace(s, 'a', 'b', 'g')",
			`regexp_split_to_array(s, '\Ya')`, "s < ANY (string_to_array(s, NULL))", often("exp((s IS NULL)::int::numeric)"),
		},
	} {
		for _, text := range cases {
			e, err := syntax.ParseExprDialect(text, dialect)
			if err != nil {
				t.Fatal(err)
			}
			left := -1
			scope := Scope{Dialect: dialect, Failed: func(_ syntax.Pos, why string) { t.Errorf("%.60s: %s", text, why) }}
			scope.Resolve = func(e syntax.Expr) (Compiled, bool, error) {
				_, ok := e.(*syntax.ColumnRef)
				return Column(0, typeVarchar), ok, nil
			}
			scope.Interrupted = func() error {
				if left--; left == 0 {
					return context.Canceled
				}
				return nil
			}
			c, err := Bind(e, scope)
			if err != nil {
				t.Fatal(err)
			}
			left = 100
			err = Interruptible(func() error { c.Eval(row.Row{row.FromText(strings.Repeat("a", 700_000))}); return nil })
			if !errors.Is(err, context.Canceled) || left != 0 {
				t.Errorf("%.60s: %v after %d polls", text, err, 100-left)
			}
		}
	}
}
