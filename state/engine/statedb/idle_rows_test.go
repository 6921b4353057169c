package statedb_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// Goal: beside a busy key, other rows and hints leave the cache after minutes, and the rows stay readable. Method: a look is a second.
func TestIdleRowsLeave(t *testing.T) {
	l := newLogged(t, 0, statedb.Faults{})
	key := func(n int) []byte { return state.RowKey(nil, 0, fmt.Append(nil, n)) }
	read := func(n int) {
		value, _, err := l.db.Get(nil, key(n))
		if l.check(err); string(value) != l.want[string(key(n))] {
			t.Fatalf("row %d is %q", n, value)
		}
	}
	cachedAfter := func(looks int) (bytes int64, hint string) {
		for range looks {
			read(0)
			l.states.Tend()
		}
		value, _ := l.db.Hint(nil, key(1))
		return l.states.InMemory()[0].CacheBytes, string(value)
	}
	l.db.SetHint(key(1), []byte("forgotten"))
	l.db.ForgetHints()
	if value, ok := l.db.Hint(nil, key(1)); ok {
		t.Errorf("the hint %q is left", value)
	}
	l.db.SetHint(key(1), []byte("hint"))
	const rows = 3000
	for n := range rows {
		l.write([]state.StateRow{{Key: key(n), Value: fmt.Appendf(nil, "%1000d", n)}})
		read(n)
	}
	if bytes, hint := cachedAfter(120); bytes < rows*1000 || hint != "hint" {
		t.Errorf("after two minutes, the cache has %d bytes and the hint %q", bytes, hint)
	}
	_, before := l.db.CacheUse()
	if bytes, hint := cachedAfter(600); bytes > 1100<<10 || hint != "" {
		t.Errorf("after twelve minutes, the cache has %d bytes and the hint %q", bytes, hint)
	}
	if hits, misses := l.db.CacheUse(); misses != before || hits < 720 {
		t.Errorf("%d hits, and the busy key has missed %d times", hits, misses-before)
	}
	for n := range rows {
		read(n)
	}
	if _, misses := l.db.CacheUse(); misses < before+rows/2 {
		t.Errorf("the idle rows have missed %d times", misses-before)
	}
}
