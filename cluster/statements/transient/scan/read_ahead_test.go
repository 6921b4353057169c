package scan_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// pageSource is a Querier that has only pages.
type pageSource struct {
	topology.Querier
	read func(context.Context, query.Scan) (query.Page, error)
}

func (p pageSource) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	return p.read(ctx, s)
}

func scanAfter(key string) query.Scan { return query.Scan{From: query.Cursor{After: []byte(key)}} }

func pageWith(key string, valueBytes int) query.Page {
	return query.Page{Rows: []query.Row{{Key: []byte(key), Value: make([]byte, valueBytes)}}, More: true, Next: scanAfter(key).From}
}

// Goal: a page is read ahead only if it is due and fits, is charged while it waits, and leaves no memory and no helper taken.
// Method: the page with the row b is followed, and each case varies the scans, the resources or the store's response.
func TestReadAhead(t *testing.T) {
	const poolBytes, rowBytes = 48 << 20, 200 << 10
	type setup struct {
		followed, asked query.Scan
		last            query.Page
		helpers         int
		respond         func() (query.Page, error)
	}
	for name, c := range map[string]struct {
		vary        func(*setup)
		reads       int
		held, taken bool
	}{
		"the next page":    {func(*setup) {}, 1, true, true},
		"another scan":     {func(s *setup) { s.asked.Store = "other" }, 1, true, false},
		"after the first":  {vary: func(s *setup) { s.followed = query.Scan{} }},
		"after the last":   {vary: func(s *setup) { s.last.More = false }},
		"after a huge row": {vary: func(s *setup) { s.last = pageWith("b", poolBytes/8) }},
		"no helper":        {vary: func(s *setup) { s.helpers = 0 }},
		"no memory":        {reads: 1, vary: func(s *setup) { s.respond = func() (query.Page, error) { return pageWith("c", poolBytes), nil } }},
		"an error":         {reads: 1, vary: func(s *setup) { s.respond = func() (query.Page, error) { return query.Page{}, errors.New("no") } }},
		"a panic":          {reads: 1, vary: func(s *setup) { s.respond = func() (query.Page, error) { panic("a bug") } }},
	} {
		synctest.Test(t, func(t *testing.T) {
			next, reads := pageWith("c", 2*rowBytes), 0
			s := setup{scanAfter("a"), scanAfter("b"), pageWith("b", rowBytes), 1, func() (query.Page, error) { return next, nil }}
			c.vary(&s)
			a := scan.ReadAhead{Helpers: make(scan.Helpers, s.helpers), Memory: querymemory.Open(budget.NewPool(poolBytes), caller.Who{})}
			a.Querier = pageSource{read: func(_ context.Context, asked query.Scan) (query.Page, error) {
				if reads++; string(asked.From.After) != "b" {
					t.Errorf("%s: it reads after %q", name, asked.From.After)
				}
				return s.respond()
			}}
			a.Follow(t.Context(), s.followed, s.last)
			synctest.Wait()
			var want int64
			if c.held {
				want = scan.PageBytes(next)
			}
			if reads != c.reads || a.Memory.Held() != want || len(a.Helpers) > 0 {
				t.Errorf("%s: %d reads hold %d bytes and %d helpers", name, reads, a.Memory.Held(), len(a.Helpers))
			}
			if page, taken := a.Take(s.asked); taken != c.taken || taken && string(page.Rows[0].Key) != "c" || a.Memory.Held() != 0 {
				t.Errorf("%s: taken is %v, and %d bytes are held", name, taken, a.Memory.Held())
			}
			if _, taken := a.Take(s.asked); taken {
				t.Errorf("%s: the page is given twice", name)
			}
		})
	}
}

// Goal: a query that ends does not wait for a store that does not respond. Method: the store blocks until its context ends.
func TestCloseEndsReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := scan.ReadAhead{Helpers: make(scan.Helpers, 1), Memory: querymemory.Open(budget.NewPool(48<<20), caller.Who{})}
		a.Querier = pageSource{read: func(ctx context.Context, _ query.Scan) (query.Page, error) {
			<-ctx.Done()
			return query.Page{}, ctx.Err()
		}}
		a.Follow(t.Context(), scanAfter("a"), pageWith("b", 100))
		if synctest.Wait(); a.Memory.Held() == 0 || len(a.Helpers) == 0 {
			t.Error("the read holds no memory or no helper")
		}
		if a.Close(); a.Memory.Held() > 0 || len(a.Helpers) > 0 {
			t.Error("memory or a helper is held after Close")
		}
	})
}
