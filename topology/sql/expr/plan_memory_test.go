package expr

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: only a new statement is refused for the size of its plan. Method: one more expression in a plan that is full.
func TestStoredPlanHasNoLimit(t *testing.T) {
	e, err := syntax.ParseExprDialect("1 + 2", syntax.Postgres)
	if err != nil {
		t.Fatal(err)
	}
	for _, stored := range []bool{false, true} {
		m := &PlanMemory{Stored: stored}
		m.compiled.Store(maxPlanBytes)
		if _, err := Bind(e, Scope{Dialect: syntax.Postgres, Memory: m}); (err == nil) != stored {
			t.Errorf("stored %v: %v", stored, err)
		}
	}
}

type countingBudget struct{ taken int64 }

func (b *countingBudget) TakeCompiled(bytes int64) error { b.taken += bytes; return nil }
func (*countingBudget) TryCache(int64) bool              { return true }

// Goal: an index can replace another, and an array that keeps coming back gets one. Method: caches with room for one small index.
func TestElementIndexMemory(t *testing.T) {
	array := func(n int) string { return string(row.AppendPacked(nil, row.FromText(strings.Repeat("x", n)))) }
	shared := &countingBudget{}
	x := &elementIndex{memory: &PlanMemory{Budget: shared}}
	x.memory.cached.Store(maxCacheBytes - 1500)
	if x.of(array(1000)) == nil || x.of(array(1001)) == nil {
		t.Error("an index that fits is refused")
	}
	for i := range maxLinearSearches + 2 {
		if indexed := x.of(array(2000)) != nil; indexed != (i >= maxLinearSearches) || indexed != (shared.taken > 0) {
			t.Fatalf("search %d: indexed %v, %d bytes taken", i, indexed, shared.taken)
		}
	}
}
