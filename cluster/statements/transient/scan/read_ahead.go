package scan

// A long scan of a state store spends about as long on reading pages as on their rows. So a helper reads the next page meanwhile:
//
//	query    read 1 | rows of 1 | read 2 | rows of 2 | rows of 3 | rows of 4
//	helper                               | read 3    | read 4    |
//
// It begins after the second page, which most queries with a LIMIT never reach. A page that fails or finds no memory is dropped, and
// the query's goroutine reads it as if there were no helper. So errors and retries do not depend on the number of cores.

import (
	"context"
	"reflect"
	"sync"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// ReadAhead reads one page of a state store before it is asked for. It is for one goroutine, and needs Close.
type ReadAhead struct {
	Querier topology.Querier
	Helpers Helpers
	Memory  *querymemory.Lease // for nothing but that page

	next    query.Scan
	page    *query.Page // nil: the helper has none
	cancel  context.CancelFunc
	reading sync.WaitGroup
}

// PageBytes is what a page is charged.
func PageBytes(p query.Page) (bytes int64) {
	for i := range p.Rows {
		bytes += int64(query.RowOverhead + len(p.Rows[i].Key) + len(p.Rows[i].Value))
	}
	return bytes
}

// Follow takes a scan and its page, and starts to read the next page if a helper and memory are free. It must come after Take.
func (a *ReadAhead) Follow(ctx context.Context, s query.Scan, last query.Page) {
	if !last.More || s.From.Partition == 0 && s.From.After == nil {
		return
	}
	expected := PageBytes(last)
	if expected > a.Memory.ClientLimit()/parallelShare || !a.Memory.Try(expected) {
		return
	}
	if a.Helpers.take(1) == 0 {
		a.Memory.Release()
		return
	}
	s.From = last.Next
	a.next = s
	ctx, a.cancel = context.WithCancel(ctx)
	a.reading.Go(func() {
		defer func() { <-a.Helpers }() // at once, since a cursor may stay suspended for long
		if a.page = a.read(ctx); a.page == nil {
			a.Memory.Release()
		}
	})
}

func (a *ReadAhead) read(ctx context.Context) *query.Page {
	defer func() { _ = recover() }() // the query's goroutine meets the panic again, where it ends only the query
	page, err := a.Querier.QueryPage(ctx, a.next)
	if err != nil || !a.Memory.Try(PageBytes(page)-a.Memory.Held()) {
		return nil
	}
	return &page
}

// Take waits for the helper, and returns its page if that answers s. The caller must then charge the page.
func (a *ReadAhead) Take(s query.Scan) (_ query.Page, ok bool) {
	a.reading.Wait()
	page := a.page
	if a.Close(); page == nil || !reflect.DeepEqual(s, a.next) {
		return query.Page{}, false
	}
	return *page, true
}

// Close ends the helper, waits for it, and drops its page. The ReadAhead may be used again.
func (a *ReadAhead) Close() {
	if a.cancel != nil {
		a.cancel()
		a.reading.Wait()
		a.Memory.Release()
		a.page, a.cancel = nil, nil
	}
}
