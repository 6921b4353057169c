//go:build node || integration

package transient_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// from returns the world as a new connection from an address sees it, whose queries are charged to pool.
func (w *world) from(address string, pool *budget.Pool) *world {
	other := *w
	other.who = caller.Who{Remote: address + ":1"}
	other.ctx = querymemory.NewContext(w.ctx, querymemory.Open(pool, other.who))
	return &other
}

// writeWide writes orders of 256 KiB with each codec in turn, and returns their ids.
func (w *world) writeWide(count int) (ids []string) {
	for i := range count {
		value := fmt.Sprintf(`{"id":%d,"customer":"%[1]d%s"}`, i, strings.Repeat("x", 256<<10))
		producer := w.NewClient(client.WithCompression(record.Codec(i % 5)))
		_, err := producer.Produce(w.ctx, client.Record{Topic: "orders", Key: fmt.Append(nil, i), Value: []byte(value)})
		w.must(err)
		ids = append(ids, fmt.Sprint(i))
	}
	return ids
}

// pausing returns a reader of rows that waits until resume is called.
func (w *world) pausing() (onRow func() error, resume func()) {
	paused, resume := context.WithCancel(w.ctx)
	return func() error { <-paused.Done(); return nil }, resume
}

// Goal: sorts that are each within their limit do not pass the node's together, and leave room for other clients. Method: a node with
// little memory, and sorts of 8 MiB whose rows are not read.
func TestSortsShareMemory(t *testing.T) {
	w := start(t, cluster.Config{MemoryBytes: 384 << 20})
	ids := w.writeWide(32)
	onRow, resume := w.pausing()
	defer resume()
	var sorts []*asking
	for range 16 {
		sorts = append(sorts, w.askWith("SELECT id FROM orders ORDER BY customer DESC", onRow))
	}
	clustertest.Await(t, "sorts to be refused", func() bool { return len(w.sessions()) < 12 })
	w.from("10.0.0.2", nil).ask("SELECT count(*) FROM orders").ends("32")
	resume()
	for _, a := range sorts {
		if <-a.over; a.err == nil {
			a.ends(ids...)
		} else {
			a.fails(fault.ThrottlingQuotaExceeded, "out of memory")
		}
	}
	w.ask("SELECT id FROM orders ORDER BY customer DESC").ends(ids...)
}

// Goal: a query can reach an explicit sql.session_bytes, even on a node that has no more for queries. Method: sorts just below and above.
func TestExplicitLimitIsReached(t *testing.T) {
	w := start(t, cluster.Config{MemoryBytes: 128 << 20, SQL: limited(transient.Limits{SessionBytes: 20<<20 + 64<<10})})
	const sort = "SELECT id FROM orders ORDER BY customer DESC" // it holds each text, and its sort key
	ids := w.writeWide(40)
	w.ask(sort).ends(ids...)
	w.writeWide(1)
	w.ask(sort).fails(fault.PolicyViolation, "sql-session-bytes")
}

// Goal: queries whose records find no memory wait, and then miss none; all memory comes back. Method: fake time, and a client whose part
// is full for two seconds. Then a push query whose state outgrows it.
func TestFetchesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, pool := start(t, cluster.Config{}), budget.NewPool(8<<20)
		ids := w.writeWide(32)
		other := pool.Account("10.0.0.1")
		other.Force(pool.ClientLimit())
		time.AfterFunc(2*time.Second, other.Release)
		push := w.from("10.0.0.1", pool).ask(earliest + "SELECT id FROM orders EMIT CHANGES LIMIT 32")
		w.from("10.0.0.1", pool).ask("SELECT id FROM orders").ends(ids...)
		push.ends(ids...)
		grown := w.from("10.0.0.1", pool).ask(earliest + "SELECT id, len(max(customer)) FROM orders GROUP BY id EMIT CHANGES")
		<-grown.over // a fetch that is refused first waits
		grown.fails(fault.PolicyViolation, "out of memory")
		synctest.Wait()
		if u := pool.Usage(1); u.Used != 0 || u.Waited == 0 {
			t.Errorf("the pool is %+v", u)
		}
	})
}

// Goal: compiled patterns count, though their text is short. Method: a pull and a push query with 100 of them, in a pool of 2 MiB.
func TestPatternsAreCharged(t *testing.T) {
	pool := budget.NewPool(2 << 20)
	w := start(t, cluster.Config{}).from("10.0.0.1", pool)
	text := "SET dialect = 'postgres'; SELECT id"
	for i := range 100 {
		text += fmt.Sprintf(", customer ~ '(?:[a-z]{1,30}){30}%d' AS c%[1]d", i)
	}
	for _, emit := range []string{"", " EMIT CHANGES"} {
		w.ask(text+" FROM orders"+emit).fails(fault.PolicyViolation, "expressions and patterns")
	}
	if u := pool.Usage(1); u.Used != 0 {
		t.Errorf("the pool is %+v", u)
	}
}

// Goal: one client may use all sessions, but cannot keep them from another. Method: four sessions and two addresses.
func TestSessionsAreShared(t *testing.T) {
	w := start(t, cluster.Config{SQL: limited(transient.Limits{Sessions: 4})})
	a, b := w.from("10.0.0.1", nil), w.from("10.0.0.2", nil)
	all := []*asking{a.ask(follow), a.ask(follow), a.ask(follow), a.ask(follow)}
	for _, newest := range []int{3, 2} {
		winner := b.ask(follow)
		all[newest].fails(fault.ThrottlingQuotaExceeded, "given way")
		all[newest] = winner
	}
	a.ask(follow).fails(fault.ThrottlingQuotaExceeded, "already")
	b.ask(follow).fails(fault.ThrottlingQuotaExceeded, "already")
	w.order(0, 1, "a", 1)
	for _, query := range all {
		query.sees("1")
	}
}

// Goal: a push query also waits for memory that its own connection holds. Method: fake time, and a lease that is full for two seconds.
func TestFetchesWaitForOwnMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(8 << 20)
		w := start(t, cluster.Config{}).from("10.0.0.1", pool)
		own := querymemory.FromContext(w.ctx)
		push := w.ask("SELECT id FROM orders EMIT CHANGES LIMIT 1")
		synctest.Wait()
		w.must(own.Grow(pool.ClientLimit()-own.Account().Held(), "a burst"))
		time.AfterFunc(2*time.Second, own.Release)
		push.ends(w.writeWide(1)...)
	})
}

// Goal: large values wait for memory and are refused without it, small ones need none, and an idle query gives it back. Method: fake
// time, and a client whose part is nearly full.
func TestValuesAreCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(48 << 20)
		w, other := start(t, cluster.Config{}).from("10.0.0.1", pool), pool.Account("10.0.0.1")
		w.execute("INSERT INTO orders VALUES (1, 'a', 4000000)")
		const prefix = earliest + "SET dialect = 'postgres'; SELECT "
		const large = prefix + "length(repeat(customer, amount)) FROM orders"
		other.Force(pool.ClientLimit() - 2<<20)
		for _, emit := range []string{"", " EMIT CHANGES LIMIT 1"} {
			w.ask(prefix + "length(repeat(customer, 1000)) FROM orders" + emit).ends("1000")
			w.ask(large+emit).fails(fault.ThrottlingQuotaExceeded, "computed values")
		}
		time.AfterFunc(2*time.Second, other.Release)
		w.ask(large).ends("4000000")
		w.ask(large + " EMIT CHANGES").sees("4000000")
		synctest.Wait()
		if u := pool.Usage(1); u.Used > 1<<20 {
			t.Errorf("the pool is %+v", u)
		}
	})
}

// Goal: a push query is charged for what its batches decompress to. Method: a record of 900 KiB that compresses well, and two pools.
func TestDecompressionIsCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, cluster.Config{})
		value := `{"id":1,"customer":"` + strings.Repeat("x", 900<<10) + `"}`
		_, err := w.NewClient(client.WithCompression(record.CodecZstd)).Produce(w.ctx, client.Record{Topic: "orders", Value: []byte(value)})
		w.must(err)
		const text = earliest + "SELECT id FROM orders EMIT CHANGES LIMIT 1"
		w.from("10.0.0.1", budget.NewPool(4<<20)).ask(text).ends("1")
		refused := w.from("10.0.0.1", budget.NewPool(512<<10)).ask(text)
		<-refused.over
		refused.fails(fault.PolicyViolation, "decompressed records")
	})
}
