package expr

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// evalOver evaluates an expression whose columns all have the text x.
func evalOver(t *testing.T, text, x string, s Scope) (v row.Value, err error) {
	t.Helper()
	e, err := syntax.ParseExprDialect(text, syntax.Postgres)
	if err != nil {
		t.Fatal(err)
	}
	s.Dialect, s.Resolve = syntax.Postgres, func(e syntax.Expr) (Compiled, bool, error) {
		_, ok := e.(*syntax.ColumnRef)
		return Column(0, typeVarchar), ok, nil
	}
	c, err := Bind(e, s)
	if err != nil {
		t.Fatal(err)
	}
	err = Interruptible(func() error { v = c.Eval(row.Row{row.FromText(x)}); return nil })
	return v, err
}

// Goal: a large value is refused before it is complete, and a small one asks for nothing. Method: a hold that always refuses.
func TestWorkspaceIsChargedFirst(t *testing.T) {
	full := errors.New("full")
	for _, text := range []string{
		"repeat(x, 1000)", "lpad(x, 1000 * length(x))", "replace(x, 'a', x)", "regexp_replace(x, 'a', x, 'g')",
		"array_to_string(string_to_array(x, NULL), x)", "format('%*s', 1000 * length(x), x)",
	} {
		for size, want := range map[int]error{2: nil, 1000: full} {
			w := NewWorkspace(func(_, _ int64) error { return full })
			_, err := evalOver(t, text, strings.Repeat("a", size), Scope{Workspace: w})
			if !errors.Is(err, want) || w.results > freeWorkspaceBytes {
				t.Errorf("%s of %d bytes has built %d: %v", text, size, w.results, err)
			}
		}
	}
}

// Goal: arguments above the limit are a failure that a view counts, and the most that a view collects is below it. Method: both sizes.
func TestLargeOperandIsReported(t *testing.T) {
	long := strings.Repeat(" ", maxOperandBytes+1)
	for size, want := range map[int]string{MaxRowBytes: "", len(long): whyLargeOperand} {
		reported := ""
		v, err := evalOver(t, "ascii(x)", long[:size], Scope{Failed: func(_ syntax.Pos, why string) { reported = why }})
		if err != nil || reported != want || v.Set != (want == "") {
			t.Errorf("%d bytes give %v, and report %q: %v", size, v, reported, err)
		}
	}
}
