//go:build integration

package handover

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	patience = 2 * time.Minute
	// pace is the least time between two requests of a client. A transfer takes longer, so each one meets requests.
	pace = 20 * time.Millisecond
)

// world is the cluster and its clients.
type world struct {
	t       *testing.T
	cluster *harness.Cluster
	entry   *harness.Server    // the node that all clients are connected to
	servers []*harness.Server  // all processes so far
	ids     [3]record.MemberID // of the cluster's servers
	topics  []string           // whose leaders are moved
	change  atomic.Value       // the reason of the latest change

	admin      *client.Client
	kafkaAdmin *kadm.Client
	grpc       *grpc.ClientConn

	loops   []*loop
	running sync.WaitGroup
	ending  atomic.Bool
}

// loop is a client that repeats a request.
type loop struct {
	name   string
	stores int // records that each request writes to the topic of that name
	done   atomic.Int64
}

func startWorld(t *testing.T) *world {
	w := &world{t: t, cluster: harness.NewCluster(t)}
	w.cluster.Options = []string{"--postgres-listen", "127.0.0.1:0"}
	w.cluster.Found()
	w.entry, w.servers = w.cluster.Servers[0], slices.Clone(w.cluster.Servers[:])
	t.Cleanup(w.showWarnings)
	w.admin, w.kafkaAdmin = w.dialGo(), kadm.NewClient(w.dialKafka())
	var err error
	w.grpc, err = grpc.NewClient(w.entry.GRPC(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.check(err)
	t.Cleanup(func() { _ = w.grpc.Close() })
	w.await("three nodes", func() bool {
		for _, m := range w.state().Members {
			if i := slices.Index(w.cluster.Kafka[:], m.Kafka); i >= 0 {
				w.ids[i] = m.ID
			}
		}
		return !slices.Contains(w.ids[:], 0)
	})
	w.check(w.admin.AlterBalancer(t.Context(), client.BalancerChange{Mode: client.BalancerPaused}))
	return w
}

func (w *world) showWarnings() {
	for i, s := range w.servers {
		for line := range strings.Lines(s.Log()) {
			if w.t.Failed() && (!strings.Contains(line, `"level":"INFO"`) || strings.Contains(line, "leader stepped down")) {
				w.t.Logf("process %d: %s", i, line)
			}
		}
	}
}

func (w *world) dialGo() *client.Client {
	c, err := remote.Dial(w.t.Context(), w.entry.GRPC())
	w.check(err)
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (w *world) dialKafka(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.entry.Kafka()))...)
	w.check(err)
	w.t.Cleanup(c.Close)
	return c
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) await(what string, fact func() bool) {
	w.t.Helper()
	harness.Await(w.t, patience, fact, "%s", what)
}

func (w *world) state() client.ClusterState {
	s, err := w.admin.ClusterState(w.t.Context())
	w.check(err)
	return s
}

func (w *world) awaitInSync() {
	w.await("all replicas in sync", func() bool { return w.state().TroubledTotal == 0 })
}

// repeat makes the requests 0, 1, 2 … of a client, until the test ends or one fails.
func (w *world) repeat(name string, stores int, request func(ctx context.Context, n int) error) {
	l := &loop{name: name, stores: stores}
	w.loops = append(w.loops, l)
	w.t.Cleanup(w.stopClients)
	w.running.Go(func() {
		tick := time.NewTicker(pace)
		defer tick.Stop()
		for n := 0; !w.ending.Load(); n++ {
			if err := request(w.t.Context(), n); err != nil {
				w.fail(name, err)
				return
			}
			l.done.Add(1)
			<-tick.C
		}
	})
}

func (w *world) fail(name string, err error) {
	if err != nil && w.t.Context().Err() == nil {
		w.t.Errorf("%s, during the change %q: %v", name, w.change.Load(), err)
	}
}

func (w *world) stopClients() {
	w.ending.Store(true)
	w.running.Wait()
}

func (w *world) awaitProgress() {
	before := make([]int64, len(w.loops))
	for i, l := range w.loops {
		before[i] = l.done.Load()
	}
	for i, l := range w.loops {
		w.await("a request of "+l.name, func() bool { return l.done.Load() > before[i] || w.t.Failed() })
	}
}

// verify stops the clients, and checks the partition of each writer.
func (w *world) verify() {
	w.stopClients()
	for _, l := range w.loops {
		w.t.Logf("%s: %d requests", l.name, l.done.Load())
		if l.stores == 0 || w.t.Failed() {
			continue
		}
		written := l.stores * int(l.done.Load())
		var values [][]byte
		w.await("the records of "+l.name, func() bool { // asynchronous writes may still be on their way
			more, err := w.read(w.t.Context(), l.name, len(values))
			w.check(err)
			values = append(values, more...)
			return len(more) == 0 && (len(values) >= written || checkLog(values, len(values)) != nil)
		})
		w.fail(l.name, checkLog(values, written))
	}
}
