package querymemory

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// Goal: greedy clients cannot keep out another's small query, nor their own CLOSE. Method: two take all that they get, in every size.
func TestSmallQueriesGoOn(t *testing.T) {
	pool := budget.NewPool(48 << 20)
	from := func(remote string) *Lease { return Open(pool, caller.Who{Remote: remote}) }
	for n := int64(8 << 20); n > budget.Allowance; {
		if from("10.0.0.1:1").Grow(n, "a sort") != nil && from("10.0.0.2:1").Grow(n, "a sort") != nil {
			n /= 2
		}
	}
	if u := pool.Usage(2); u.Used > 51<<20 || !from("10.0.0.3:1").Try(2<<20) || !from("10.0.0.1:2").Try(1<<10) {
		t.Errorf("the pool is %+v", u)
	}
}

// Goal: a wait ends with the memory, with its context, or after Patience, and a failed one keeps nothing. Method: fake time.
func TestTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(48 << 20)
		holder, waiter := Open(pool, caller.Who{}), Open(pool, caller.Who{})
		for _, n := range []int64{2 << 20, 20 << 20} {
			check := func(err, want error, held int64) {
				t.Helper()
				if used := pool.Usage(0).Used; !errors.Is(err, want) || used != held {
					t.Fatalf("a take of %d: %v, with %d bytes in use", n, err, used)
				}
			}
			held := pool.ClientLimit() - n/2
			check(holder.Grow(held, "a sort"), nil, held)
			check(waiter.Take(t.Context(), n, "a text"), ErrFull, held)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			check(waiter.Take(ctx, n, "a text"), context.DeadlineExceeded, held)
			cancel()
			time.AfterFunc(time.Second, holder.Release)
			check(waiter.Take(t.Context(), n, "a text"), nil, n)
			waiter.Release()
		}
	})
}

// Goal: a long string is one token, but no quoting hides real tokens. Method: a list after each kind of quote that does not begin a string.
func TestCountTokens(t *testing.T) {
	list := strings.Repeat(",1", 1000)
	if n := countTokens("/* it's */ SELECT $1, '" + list + "' -- it's"); n > 10 {
		t.Errorf("a string has %d tokens", n)
	}
	for _, quote := range []string{`''''`, `"'"`, "`'`", "--'\n", "/*'*/", "/*/**/'*/", "$$'$$", "$a$'$a$", `E'\''`, `'\'`} {
		if n := countTokens("SELECT " + quote + list + ", ''"); n < 2000 {
			t.Errorf("%s hides all but %d tokens", quote, n)
		}
	}
}

// Goal: both refusals name the setting that enlarges the share. Method: a sort that does not fit now, and one that never does.
func TestRefusalsNameTheSetting(t *testing.T) {
	pool := budget.NewPool(48 << 20)
	if err := Open(pool, caller.Who{}).Grow(26<<20, "a sort"); err != nil {
		t.Fatal(err)
	}
	for _, n := range []int64{20 << 20, 50 << 20} {
		err := Open(pool, caller.Who{}).Grow(n, "a sort")
		if !errors.Is(err, ErrFull) || !strings.Contains(err.Error(), "sql.session_bytes above 37748736") {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}
