//go:build node || integration

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The application that most tests of moving tasks run: it keeps the last value of each key, and counts the records.
var (
	salesIn    = topology.NewTopic("sales", serde.String, serde.String)
	salesOut   = topology.NewTopic("counted", serde.String, serde.Int64)
	salesLast  = topology.KV("last", serde.String, serde.String)
	salesCount = topology.KV("count", serde.String, serde.Int64, topology.InMemory())
)

const (
	salesTasks = 6
	salesKeys  = 30
)

type salesStream = topology.Stream[string, string]

// hosts is three nodes in fake time, some of which run the application "app".
type hosts struct {
	*trio
	ctx    context.Context
	topo   *topology.Topology
	runs   map[int]func() error // ends the Run of a node
	log    sharedText
	rounds int64 // records that each key has got
}

type sharedText struct {
	sync.Mutex
	text strings.Builder
}

func (s *sharedText) Write(b []byte) (int, error) {
	s.Lock()
	defer s.Unlock()
	return s.text.Write(b)
}

func (s *sharedText) String() string {
	s.Lock()
	defer s.Unlock()
	return s.text.String()
}

func withHosts(t *testing.T, seed uint64, f func(w *hosts), adjust ...func(int, *Config)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &hosts{ctx: t.Context(), runs: map[int]func() error{}}
		w.trio = newNodes(t, 3, seed, slices.Insert(adjust, 0, func(n int, c *Config) {
			c.Logger, c.DefaultPartitions, c.TaskWorkers = slog.New(slog.NewTextHandler(&w.log, nil)).With("at", n), salesTasks, salesTasks
		})...)
		defer func() {
			if all := w.log.String(); t.Failed() {
				t.Logf("%+v\n%s", w.table(), all[max(0, len(all)-12_000):])
			}
			for n := range w.runs {
				w.stop(n)
			}
			w.close()
			<-time.After(3 * time.Second) // for what waits to try again
		}()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		w.build(nil)
		f(w)
	})
}

func (w *hosts) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// build makes the topology that nodes run from now on. front, unless it is nil, comes first in it.
func (w *hosts) build(front func(salesStream) salesStream, opts ...topology.BuilderOption) {
	b := topology.NewBuilder("app", opts...)
	s := topology.From(b, salesIn)
	if front != nil {
		s = front(s)
	}
	s.ToTable(salesLast)
	s.GroupByKey().Count(salesCount).ToStream().To(salesOut)
	var err error
	w.topo, err = b.Build()
	w.ok(err)
}

func (w *hosts) run(members ...int) {
	for _, n := range members {
		ctx, cancel := context.WithCancel(w.ctx)
		m, topo, ended := w.member(n), w.topo, make(chan error, 1)
		go func() { ended <- m.Run(ctx, topo) }()
		w.runs[n] = func() error { cancel(); delete(w.runs, n); return <-ended }
	}
}

func (w *hosts) stop(members ...int) {
	for _, n := range members {
		if err := w.runs[n](); err != nil {
			w.t.Errorf("node %d: %v", n, err)
		}
	}
}

// table is the newest that any node knows of the application.
func (w *hosts) table() *placement.App {
	tables := []*placement.Table{w.member(1).table.Load(), w.member(2).table.Load(), w.member(3).table.Load()}
	return slices.MaxFunc(tables, func(a, b *placement.Table) int { return cmp.Compare(a.Version, b.Version) }).App("app")
}

// working is how many tasks run on a node.
func (w *hosts) working(n int) (tasks int) {
	r, _ := w.member(n).AppReport("app")
	for _, t := range r.Tasks {
		if t.State == TaskRunning {
			tasks++
		}
	}
	return tasks
}

// shared waits until the nodes run the given number of tasks each.
func (w *hosts) shared(tasks ...int) {
	w.t.Helper()
	w.until(fmt.Sprint("tasks shared as ", tasks), func() bool {
		return slices.Equal(tasks, []int{w.working(1), w.working(2), w.working(3)})
	})
}

// sell gives each key one more record.
func (w *hosts) sell(through int, value string) {
	w.t.Helper()
	w.rounds++
	w.ok(client.SendAll(w.ctx, w.member(through).Client(), salesIn, func(yield func(string, string) bool) {
		for k := 0; k < salesKeys && yield(fmt.Sprint(k), value); k++ {
		}
	}))
}

// counted waits until every record is counted, and fails if one was twice.
func (w *hosts) counted(q topology.Querier) {
	w.t.Helper()
	for k := range salesKeys {
		w.until(fmt.Sprint("the count of key ", k), func() bool {
			n, _, err := topology.Get(w.ctx, q, "app", salesCount, fmt.Sprint(k))
			if n > w.rounds || err != nil && !errors.Is(err, fault.TaskNotRunning) {
				w.t.Fatalf("key %d has %d records of %d: %v", k, n, w.rounds, err)
			}
			return n == w.rounds
		})
	}
}

func (w *hosts) has(through int, s topology.Store[string, string], key string) bool {
	w.t.Helper()
	_, found, err := topology.Get(w.ctx, w.member(through), "app", s, key, topology.WaitRunning())
	w.ok(err)
	return found
}

// metric sums the series of a node that begin so.
func (w *hosts) metric(n int, prefix string) (sum float64) {
	page := httptest.NewRecorder()
	w.member(n).MetricsHandler().ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
	for _, line := range strings.Split(page.Body.String(), "\n") {
		if strings.HasPrefix(line, prefix) {
			v, _ := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			sum += v
		}
	}
	return sum
}

// databases is how many tasks have rows on the disk of a node.
func (w *hosts) databases(n int) int {
	all, err := w.member(n).storage.States.List()
	w.ok(err)
	return len(all)
}

func (w *hosts) logged(text string) int { return strings.Count(w.log.String(), text) }

// toggle ends the Run of a node, or begins one.
func (w *hosts) toggle(n int) {
	if w.runs[n] == nil {
		w.run(n)
	} else {
		w.stop(n)
	}
}

// slow has all links take time.
func (w *hosts) slow(by time.Duration) {
	for n := range record.MemberID(9) {
		w.net.Set(1+n/3, 1+n%3, mem.Faults{Delay: by})
	}
}

// ownerOf is the node that has the task of a key.
func ownerOf(a *placement.App, key int) record.MemberID {
	return a.Tasks[placement.TaskName(0, record.PartitionFor(fmt.Append(nil, key), salesTasks))].Member
}
