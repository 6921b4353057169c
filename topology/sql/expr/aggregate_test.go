package expr

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// over binds a call whose only column is x.
func (b *bench) over(t *testing.T, call string, x row.Type) (Aggregate, error) {
	b.columns = []row.Column{{Name: "x", Type: x}}
	return BindAggregate(parsed(t, call).(*syntax.Call), b.Scope)
}

// aggregated runs "call OF values", with " LESS values" after it for those that are taken back. Each state is stored and read
// again.
func (b *bench) aggregated(t *testing.T, written string, tell func(Aggregate, row.Row) string) string {
	call, rest, _ := strings.Cut(written, " OF ")
	added, removed, less := strings.Cut(rest, " LESS ")
	n := len(b.compile(t, "ARRAY["+added+"]").Eval(nil).Parts())
	if less {
		added += ", " + removed
	}
	all := b.compile(t, "ARRAY["+added+"]")
	a, err := b.over(t, call, *all.Type.Element)
	if err != nil {
		return err.Error()
	}
	state := make(row.Row, a.Width)
	for i, v := range all.Eval(nil).Parts() {
		switch {
		case i < n:
			a.Add(state, row.Row{v})
		case a.Remove == nil:
			return "cannot"
		default:
			a.Remove(state, row.Row{v})
		}
		state = row.Pack(state...).Parts()
	}
	return tell(a, state)
}

// Goal: each aggregate means what the manual says, skips NULL, and takes rows back if it can. Method: a table.
func TestAggregates(t *testing.T) {
	b := newBench(t)
	table(t, `
		count(*) OF 1, NULL ⇒ BIGINT 2
		count(x) OF 1, NULL, 3 LESS 3, NULL ⇒ BIGINT 1
		count() FILTER (WHERE x > 1) OF 1, NULL ⇒ BIGINT 0
		count(DISTINCT x) OF 'a', 'b', 'a', NULL, '' ⇒ BIGINT 3
		count_distinct(x) OF 0e0, -0e0 ⇒ BIGINT 1
		sum(x) OF 2147483647, 1, NULL ⇒ BIGINT 2147483648
		sum(x) FILTER (WHERE x > 1) OF 1, 2, 3 LESS 1, 2 ⇒ BIGINT 3
		sum(x) OF 1, NULL LESS 1 ⇒ BIGINT NULL
		sum(x) OF 9223372036854775807, 1 ⇒ BIGINT NULL !1: the number is too large for its type
		sum(x) OF 9223372036854775807, 5, -2 LESS 9223372036854775807 ⇒ BIGINT 3
		sum(x) OF -9223372036854775807, -5, 2 LESS -5 ⇒ BIGINT -9223372036854775805
		sum(x) OF 1e20, 1 LESS 1e20 ⇒ DOUBLE 1.0
		sum(x) OF 1, CAST('NaN' AS DOUBLE) ⇒ DOUBLE 1.0 !1: the result is no finite number
		sum(x) OF 0.1, 0.2, -0.35 ⇒ DECIMAL(38, 2) -0.05
		sum(x) OF 99999999999999999999999999999999999999, 1 ⇒ DECIMAL(38, 0) NULL !1: the number is too…
		sum(x) OF 99999999999999999999999999999999999999, 1 LESS 99999999999999999999999999999999999999 ⇒ DECIMAL(38, 0) 1
		sum(6 / x) OF 0, 2 ⇒ BIGINT 3 !7: division by zero
		avg(x) OF 1, 2, 9, NULL LESS 9 ⇒ DOUBLE 1.5
		avg(x) OF 9223372036854775807, 9223372036854775807 ⇒ DOUBLE 9223372036854776000.0
		avg(x) OF 1.0, 0.5, 0.5 ⇒ DECIMAL(7, 6) 0.666667
		avg(x) OF 1e0, 2e0 ⇒ DOUBLE 1.5
		min(x) OF 2, NULL, -1, 3 ⇒ INT -1
		max(x) OF 'a', 'c', 'b' ⇒ VARCHAR c
		max(x) OF 1 LESS 1 ⇒ cannot
		stddev_samp(x) OF 1000000002, 1000000004, 1000000006 ⇒ DOUBLE 2.0
		stddev_samp(x) OF 1 ⇒ DOUBLE NULL
		latest_by_offset(x) OF 1, 2, NULL ⇒ INT 2
		latest_by_offset(x, FALSE) OF 1, NULL ⇒ INT NULL
		latest_by_offset(x, 2) OF 1, 2, NULL, 3 ⇒ ARRAY<INT> [2,3]
		latest_by_offset(x, 2, FALSE) OF 1, NULL, 3 ⇒ ARRAY<INT> [null,3]
		earliest_by_offset(x) OF NULL, 1, 2 ⇒ INT 1
		earliest_by_offset(x, FALSE) OF NULL, 1 ⇒ INT NULL
		earliest_by_offset(x, 2) OF 1, 2, 3 ⇒ ARRAY<INT> [1,2]
		collect_list(x) OF 'a', 'b', NULL, 'a' LESS 'a', 'z' ⇒ ARRAY<VARCHAR> ["b","a"]
		collect_list(x) OF 1 LESS 1 ⇒ ARRAY<INT> []
		collect_set(x) OF 2, 1, 2 ⇒ ARRAY<INT> [2,1]
		collect_list(DISTINCT x) OF ARRAY[1], ARRAY[1] ⇒ ARRAY<ARRAY<INT>> [[1]]
		topk(x, 3) OF 1, 5, 300, 5, 0, 4, 2 ⇒ ARRAY<INT> [300,5,5]
		topk(x, 1) OF 1, 2 ⇒ ARRAY<INT> [2]
		histogram(x) OF 'b', '', 'b', 'a', NULL, 'c' ⇒ MAP<VARCHAR, BIGINT> {"":1,"a":1,"b":2,"c":1}
		histogram(x) OF 404, 200, 200 ⇒ MAP<VARCHAR, BIGINT> {"200":2,"404":1}
		sum(x) OF 'a' ⇒ 1:5: argument 1 of SUM has to be a number, not VARCHAR; write CAST(x AS DOUBLE)
		sum(DISTINCT x) OF 1 ⇒ 1:1: SUM(DISTINCT …) is not there yet…
		sum(max(x)) OF 1 ⇒ 1:5: MAX is an aggregate…
		count(*) FILTER (WHERE x) OF 1 ⇒ 1:24: FILTER takes a BOOLEAN…
		topk(x, x) OF 1 ⇒ 1:9: how many values TOPK keeps has to be a constant from 1 to 10000
		latest_by_offset(x, 1, 1) OF 1 ⇒ 1:24: whether LATEST_BY_OFFSET passes over NULL has to be TRUE or FALSE
		abs(x) OF 1 ⇒ 1:1: abs is no aggregate`, func(written string) string {
		return b.aggregated(t, written, func(a Aggregate, state row.Row) string { return b.told(a.Type, a.Result(state)) })
	})
}

// Goal: states that are stored keep their bytes. Method: golden bytes. If this fails, fix the code, not the table.
func TestStoredStates(t *testing.T) {
	b := newBench(t)
	table(t, `
		count(*) OF 1, 2 ⇒ 0304
		sum(x) OF 1, -3 ⇒ 0304030301
		avg(x) OF 9223372036854775807, 1 ⇒ 030403ffffffffffffffffff010302
		sum(x) OF 1e20, 1 ⇒ 03040380b1ac8bafc7d79588010380808080808080f07f
		sum(x) OF 1.25, 0.5 ⇒ 030403de02
		sum(x) OF 10000000000000000000.5 ⇒ 03020515313030303030303030303030303030303030303035
		min(x) OF 'b', 'a' ⇒ 050161
		stddev_samp(x) OF 1, 3 ⇒ 030403808080808080808080010380808080808080808001
		earliest_by_offset(x) OF 5 ⇒ 0302030a
		latest_by_offset(x, 2) OF 1, 2, 3 ⇒ 0304050403040306
		collect_list(x) OF 1, 1 ⇒ 0304050403020302
		collect_set(x) OF 1, 1 ⇒ 030205020302
		topk(x, 2) OF 1, 2 ⇒ 0304050403040302
		histogram(x) OF 'a', 'a' ⇒ 030205050501610304
		count_distinct(x) OF 'a', 'b' ⇒ 0304051098671079acb4e4e4e35b0e21f281657e
		count_distinct(x) OF 1 ⇒ 03020508c974587884aeeda7`, func(written string) string {
		return b.aggregated(t, written, func(_ Aggregate, state row.Row) string { return fmt.Sprintf("%x", row.AppendPacked(nil, state...)) })
	})
}

// Goal: COUNT_DISTINCT is exact up to its bound, near beyond it, of a fixed size, and the same in any order. Method: count far.
func TestCountDistinctOfMany(t *testing.T) {
	const many = 100_000
	a, err := newBench(t).over(t, "count_distinct(x)", typeBigInt)
	if err != nil {
		t.Fatal(err)
	}
	up, down := make(row.Row, a.Width), make(row.Row, a.Width)
	for n := int64(1); n <= many; n++ {
		a.Add(up, row.Row{row.FromInt(n)})
		a.Add(up, row.Row{row.FromInt(n/2 + 1)})
		a.Add(down, row.Row{row.FromInt(many + 1 - n)})
		got := a.Result(up).Int()
		if n <= MaxExactDistinct && got != n || math.Abs(float64(got-n)) > 0.04*float64(n) || len(up[1].Text) > 8<<10 {
			t.Fatalf("%d values are counted as %d, in %d bytes", n, got, len(up[1].Text))
		}
	}
	if !slices.Equal(up, down) {
		t.Error("the order of the rows changes the state")
	}
	if got := fmt.Sprintf("%d %.8x", up[0].Int(), sha256.Sum256([]byte(up[1].Text))); got != "100093 07da43c390421f73" {
		t.Errorf("the stored sketch has changed: %s", got)
	}
}

// Goal: what collects stops at its limits, tells of it, and keeps what it has. Method: large values, and a state full of small ones.
func TestCollectionsAreBounded(t *testing.T) {
	b := newBench(t)
	for _, call := range []string{"collect_list(x)", "collect_set(x)", "histogram(x)", "topk(x, 2)", "latest_by_offset(x, 2)"} {
		a, err := b.over(t, call, typeVarchar)
		if err != nil {
			t.Fatal(err)
		}
		state := make(row.Row, a.Width)
		a.Add(state, row.Row{row.FromText("a")})
		a.Add(state, row.Row{row.FromText(strings.Repeat("b", MaxCollectedBytes/2))})
		before := slices.Clone(state)
		b.failures = nil
		if a.Add(state, row.Row{row.FromText(strings.Repeat("c", MaxCollectedBytes/2))}); !slices.Equal(state, before) || len(b.failures) != 1 {
			t.Errorf("%s has %d bytes, and told %v", call, len(state[1].Text), b.failures)
		}
	}
	a, _ := b.over(t, "collect_list(x)", typeBoolean)
	state := row.Row{row.FromInt(MaxCollected - 1), row.Pack(slices.Repeat(row.Row{row.FromBool(false)}, MaxCollected-1)...)}
	b.failures = nil
	a.Add(state, row.Row{row.FromBool(true)})
	a.Add(state, row.Row{row.FromBool(true)})
	if n := len(a.Result(state).Parts()); n != MaxCollected || len(b.failures) != 1 {
		t.Errorf("%d values, and told %v", n, b.failures)
	}
}
