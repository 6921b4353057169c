//go:build node || integration

package transient_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// world is a real node, and the caller.
type world struct {
	*cluster.Member
	t   *testing.T
	ctx context.Context
	who caller.Who
}

const (
	patience = 30 * time.Second
	earliest = "SET 'auto.offset.reset' = 'earliest'; "
)

// minute is the start of one, an hour ago.
var minute = time.Now().Add(-time.Hour).Truncate(time.Minute).UnixMilli()

// start runs a node with the stream orders and the table customers.
func start(t *testing.T, c cluster.Config) *world {
	t.Helper()
	if c.DataDir = t.TempDir(); c.SQL == nil {
		c.SQL = &statements.Config{}
	}
	w := worldOf(t, clustertest.Start(t, c))
	w.declare()
	return w
}

func worldOf(t *testing.T, m *cluster.Member) *world {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	t.Cleanup(cancel)
	return &world{Member: m, t: t, ctx: ctx, who: caller.Local("test")}
}

func (w *world) declare() {
	w.execute(`CREATE STREAM orders (id INT, customer VARCHAR, amount INT) WITH (PARTITIONS = 3);
		CREATE TABLE customers (id VARCHAR PRIMARY KEY, name VARCHAR) WITH (PARTITIONS = 3)`)
}

func (w *world) awaitDeclared() {
	clustertest.Await(w.t, fmt.Sprintf("the stream at node %d", w.ID()), func() bool { return len(w.execute("SHOW STREAMS")[0].Sources) > 0 })
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) execute(text string) []statements.Result {
	w.t.Helper()
	results, err := w.SQL().Execute(w.ctx, statements.Request{Who: caller.Local("test"), Text: text})
	w.must(err)
	return results
}

// write adds a record, at so many seconds after minute. An empty value is null.
func (w *world) write(topic string, seconds int, key, value string) {
	w.t.Helper()
	r := client.Record{Topic: topic, TimestampMs: minute + 1000*int64(seconds), Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	_, err := w.Client().Produce(w.ctx, r)
	w.must(err)
}

// sessions are the ids of the queries that run for clients.
func (w *world) sessions() (ids []string) {
	for _, q := range w.execute("SHOW QUERIES")[0].Queries {
		if q.Push {
			ids = append(ids, q.ID)
		}
	}
	return ids
}

// asking is a client with its query. It sees a row when that is flushed.
type asking struct {
	w      *world
	cancel func()
	onRow  func() error // nil: nothing
	begun  chan struct{}
	over   chan struct{}
	header transient.Header
	ending transient.Ending
	err    error

	mu      sync.Mutex
	rows    []string
	flushed int
}

func (a *asking) Begin(h transient.Header) error {
	a.header = h
	close(a.begun)
	return nil
}

func (a *asking) Row(r row.Row, deleted bool) error {
	if a.onRow != nil {
		if err := a.onRow(); err != nil {
			return err
		}
	}
	var words []string
	if deleted {
		words = append(words, "deleted")
	}
	for i, v := range r {
		if words = append(words, "NULL"); v.Set {
			words[len(words)-1] = string(row.AppendText(nil, a.header.Columns[i].Type, v))
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rows = append(a.rows, strings.Join(words, " "))
	return nil
}

func (a *asking) Flush() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.flushed = len(a.rows)
	return nil
}

func (a *asking) seen() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.rows[:a.flushed])
}

// ask begins a query, and returns when it has its header or has ended.
func (w *world) ask(text string) *asking { return w.askWith(text, nil) }

func (w *world) askWith(text string, onRow func() error) *asking {
	ctx, cancel := context.WithCancel(w.ctx)
	a := &asking{w: w, cancel: cancel, onRow: onRow, begun: make(chan struct{}), over: make(chan struct{})}
	go func(who caller.Who) {
		defer close(a.over)
		a.ending, a.err = w.SQL().Query(ctx, statements.Request{Who: who, Text: text}, a)
	}(w.who)
	w.t.Cleanup(func() { cancel(); <-a.over })
	select {
	case <-a.begun:
	case <-a.over:
	}
	return a
}

// sees waits until the client has these rows, in any order.
func (a *asking) sees(want ...string) {
	a.w.t.Helper()
	clustertest.Await(a.w.t, fmt.Sprintf("the rows %q", want), func() bool { return len(a.seen()) >= len(want) })
	if got := slices.Sorted(slices.Values(a.seen())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		a.w.t.Fatalf("rows %q, want %q", got, want)
	}
}

// ends waits for a good end after these rows.
func (a *asking) ends(want ...string) *asking {
	a.w.t.Helper()
	<-a.over
	a.w.must(a.err)
	if len(a.seen()) < len(want) {
		a.w.t.Fatalf("rows %q, want %q", a.seen(), want)
	}
	a.sees(want...)
	return a
}

// fails waits for an error that has some words. The wait is generous: other tests may take the processors.
func (a *asking) fails(code fault.Code, words string) {
	a.w.t.Helper()
	select {
	case <-a.over:
	case <-time.After(patience):
		a.w.t.Fatalf("the query goes on; want %q", words)
	}
	if a.err == nil || fault.CodeOf(a.err) != code || !strings.Contains(a.err.Error(), words) {
		a.w.t.Fatalf("it has ended with %v (%v); want %q (%v)", a.err, fault.CodeOf(a.err), words, code)
	}
}
