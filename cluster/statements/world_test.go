//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// world is a node with SQL in fake time, as somebody sees it.
type world struct {
	t   *testing.T
	ctx context.Context
	who caller.Who
	*running
}

type running struct {
	config cluster.Config
	m      *clustertest.Node
	log    sharedText
}

type sharedText struct {
	mu   sync.Mutex
	text strings.Builder

	panicAt atomic.Pointer[string] // Write panics at a line that contains this
}

func (s *sharedText) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := s.panicAt.Load(); at != nil && strings.Contains(string(b), *at) {
		panic("a bug in a log handler")
	}
	return s.text.Write(b)
}

func (s *sharedText) has(part string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), part)
}

func withMember(t *testing.T, c cluster.Config, f func(w world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Hour)
		t.Cleanup(cancel) // after the node has closed
		w := world{t: t, ctx: ctx, running: &running{config: c}}
		w.config.DataDir, w.config.Logger = t.TempDir(), slog.New(slog.NewTextHandler(&w.log, nil))
		if c.SQL == nil {
			w.config.SQL = &statements.Config{}
		}
		w.m = clustertest.StartRestartable(t, w.config)
		f(w)
	})
}

// start closes the node, and starts it again with what its configuration is now.
func (w world) start() error { return w.m.TryRestart(w.config) }

// outlastDegraded starts the node again after the hour for which a query is degraded.
func (w world) outlastDegraded() {
	w.ok(w.m.Close())
	<-time.After(time.Hour)
	w.ok(w.start())
}

func (w world) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w world) equal(got any, want string) {
	w.t.Helper()
	if text := fmt.Sprint(got); text != want {
		w.t.Fatalf("got  %s\nwant %s", text, want)
	}
}

func (w world) has(text any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(text), part) {
			w.t.Fatalf("%q is not in\n%v", part, text)
		}
	}
}

// becomes waits until something prints as wanted.
func (w world) becomes(get func() any, want string) {
	w.t.Helper()
	got := get()
	for d := time.Millisecond; d < time.Minute && fmt.Sprint(got) != want; d += d / 2 {
		<-time.After(d)
		got = get()
	}
	w.equal(got, want)
}

func (w world) try(text string) ([]statements.Result, error) {
	return w.m.SQL().Execute(w.ctx, statements.Request{Who: w.who, Text: text})
}

// do returns the result of the last statement.
func (w world) do(text string) statements.Result {
	w.t.Helper()
	results, err := w.try(text)
	w.ok(err)
	return results[len(results)-1]
}

// refused returns the message.
func (w world) refused(text string, code fault.Code, parts ...string) string {
	w.t.Helper()
	_, err := w.try(text)
	var f *fault.Error
	if !errors.As(err, &f) || f.Code != code {
		w.t.Fatalf("%s: got %v (%v), want %v", text, err, fault.CodeOf(err), code)
	}
	w.has(f.Message, parts...)
	return f.Message
}

// answer is the rows of a query as text.
type answer struct {
	header statements.Header
	rows   []string
	begun  chan struct{}
}

func (a *answer) Begin(h statements.Header) error {
	a.header = h
	close(a.begun)
	return nil
}

func (a *answer) Row(r row.Row, _ bool) error {
	var values []string
	for i, c := range a.header.Columns {
		values = append(values, string(row.AppendJSON(nil, c.Type, r[i])))
	}
	a.rows = append(a.rows, strings.Join(values, ","))
	return nil
}

func (a *answer) Flush() error { return nil }

func (w world) ask(text string) (*answer, error) {
	a := &answer{begun: make(chan struct{})}
	_, err := w.m.SQL().Query(w.ctx, statements.Request{Who: w.who, Text: text}, a)
	return a, err
}

// gives waits until a query has these rows, in any order.
func (w world) gives(text, want string) {
	w.t.Helper()
	w.becomes(func() any {
		a, err := w.ask(text)
		if slices.Sort(a.rows); err != nil {
			return err
		}
		return a.rows
	}, want)
}

func (w world) topic(name string, partitions int, values ...string) {
	w.t.Helper()
	_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: name, Partitions: partitions})
	w.ok(err)
	for _, v := range values {
		w.produce(client.Record{Topic: name, Value: []byte(v)})
	}
}

func (w world) produce(r client.Record) {
	w.t.Helper()
	_, err := w.m.Client().Produce(w.ctx, r)
	w.ok(err)
}

// records reads a topic to its end; one that is not there has none.
func (w world) records(topic string) (all []client.Record) {
	w.t.Helper()
	if !slices.Contains(w.topics(""), topic) {
		return nil
	}
	k := w.m.Client().Consumer()
	defer k.Close()
	w.ok(k.Assign(w.ctx, topic, client.FromEarliest()))
	ends, err := k.Ends(w.ctx)
	for w.ok(err); !k.Reached(ends); {
		polled, err := k.Poll(w.ctx)
		w.ok(err)
		for _, r := range polled {
			all = append(all, r.Clone())
		}
	}
	return all
}

// holds waits until a topic has these values.
func (w world) holds(topic string, want ...string) {
	w.t.Helper()
	w.becomes(func() any {
		var values []string
		for _, r := range w.records(topic) {
			values = append(values, string(r.Value))
		}
		return values
	}, fmt.Sprint(want))
}

func (w world) topics(prefix string) (names []string) {
	w.t.Helper()
	all, err := w.m.Client().Topics(w.ctx)
	w.ok(err)
	for _, t := range all {
		if strings.HasPrefix(t.Name, prefix) && !t.Internal {
			names = append(names, t.Name)
		}
	}
	return names
}

// states waits until SHOW QUERIES has these ids and states, and returns it.
func (w world) states(want ...string) (all []statements.QueryReport) {
	w.t.Helper()
	w.becomes(func() any {
		var got []string
		all = w.do("SHOW QUERIES").Queries
		for _, q := range all {
			got = append(got, q.ID+" "+q.State)
		}
		return got
	}, fmt.Sprint(want))
	return all
}

func (w world) sources() (names []string) {
	w.t.Helper()
	for _, s := range slices.Concat(w.do("SHOW STREAMS").Sources, w.do("SHOW TABLES").Sources) {
		names = append(names, s.Name)
	}
	return names
}

// The stream and the table of most tests.
const (
	sales  = "CREATE STREAM sales (id VARCHAR KEY, amount BIGINT) WITH (PARTITIONS = 2);"
	totals = "TABLE totals AS SELECT id, SUM(amount) AS total FROM sales GROUP BY id;"
)
