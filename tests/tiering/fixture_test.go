//go:build integration

package tiering

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
	"github.com/millstream-io/millstream/topology"
)

const (
	limit      = 2 * time.Minute
	partitions = 3
	twin       = "twin"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// bucket is an empty store, which nodes reach through a proxy.
type bucket struct {
	*seaweedfs.FaultProxy
	url    string
	direct objectstore.Store
	files  string // the folder of file connectors
}

func newBucket(t *testing.T) *bucket {
	server := seaweedfs.Shared(t)
	b := &bucket{FaultProxy: server.Proxy(t), url: server.NewURL(), files: t.TempDir()}
	b.direct = server.Open(t, b.url)
	for _, variable := range b.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return b
}

func (b *bucket) options() []string {
	return []string{"--object-store-url", b.url, "--postgres-listen", "127.0.0.1:0", "--connect-files", b.files}
}

// misbehave fails some requests, and delays others for longer than most fetches wait.
func (b *bucket) misbehave() {
	var count atomic.Int64
	faults := seaweedfs.EveryNth(17, seaweedfs.SlowDown, seaweedfs.ShortBody, seaweedfs.DropRequest, seaweedfs.DropResponse)
	b.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Method == http.MethodGet && count.Add(1)%23 == 0 {
			_ = backoff.Sleep(r.Context(), 600*time.Millisecond)
		}
		return faults(r)
	})
}

// node has the clients of one node.
type node struct {
	*harness.Server
	client *client.Client
	admin  *kadm.Client
	files  string
	// run runs a topology until it ends.
	run func(context.Context, *topology.Topology) error
}

func (b *bucket) connect(t *testing.T, s *harness.Server) *node {
	c, err := remote.Dial(limited(t), s.GRPC())
	check(t, err)
	t.Cleanup(func() { _ = c.Close() })
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(s.Kafka()), kgo.MetadataMinAge(100*time.Millisecond))
	check(t, err)
	t.Cleanup(admin.Close)
	return &node{Server: s, client: c, admin: admin, files: b.files, run: func(ctx context.Context, job *topology.Topology) error {
		return host.Run(ctx, host.Config{Address: s.Kafka(), Dir: t.TempDir()}, job)
	}}
}

// request returns the body of an HTTP response; with a status of failure, as the error.
func (n *node) request(ctx context.Context, method, path, body string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+n.HTTP()+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.Header.Set("Content-Type", "application/json"); strings.HasPrefix(path, "/consumers") {
		r.Header.Set("Content-Type", "application/vnd.kafka.v2+json")
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return text, err
}

// awaitHealth waits until the cluster's description has all these texts.
func (n *node) awaitHealth(t *testing.T, texts ...string) (description string) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(description)
		}
	}()
	harness.Await(t, limit, func() bool {
		body, _ := n.request(t.Context(), "GET", "/api/v1/cluster", "")
		description = string(body)
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(description, text) })
	}, "health with %q", texts)
	return description
}

// awaitOffsets waits until ListOffsets for a timestamp gives at least an offset in all partitions.
func (n *node) awaitOffsets(t *testing.T, timestamp int64, least record.Offset, topics ...string) (listed kadm.ListedOffsets) {
	t.Helper()
	harness.Await(t, limit, func() bool {
		listed, _ = n.admin.ListOffsetsAfterMilli(t.Context(), timestamp, topics...)
		reached := 0
		listed.Each(func(o kadm.ListedOffset) {
			if o.Err == nil && o.Offset >= int64(least) {
				reached++
			}
		})
		return reached == partitions*len(topics)
	}, "offset %d for timestamp %d in %v", least, timestamp, topics)
	return listed
}

// each runs subtests side by side, however few CPUs there are: they mostly wait.
func each(t *testing.T, names []string, test func(t *testing.T, name string)) {
	var running sync.WaitGroup
	for _, name := range names {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, name) }) })
	}
	running.Wait()
}
