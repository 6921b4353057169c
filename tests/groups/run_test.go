//go:build integration

package groups

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// limit is how long a fact may take; generous, because the machine may be busy.
const limit = 2 * time.Minute

// run is one scenario in progress.
type run struct {
	*testing.T
	cluster
	name     string
	commands map[string][]string
	client   *kgo.Client
	admin    *kadm.Client

	workers []*worker // those that must be running
	started int

	eventsOut, eventsIn *os.File
	unparsed            []byte
	events              history

	loads []*load
}

func newRun(t *testing.T, name string, c cluster, commands map[string][]string) *run {
	r := &run{T: t, cluster: c, name: name, commands: commands}
	r.client = r.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	r.admin = kadm.NewClient(r.client)
	path := filepath.Join(t.ArtifactDir(), "events")
	var err error
	r.eventsOut, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	r.must(err)
	r.eventsIn, err = os.Open(path)
	r.must(err)
	t.Cleanup(func() { r.must(errors.Join(r.eventsOut.Close(), r.eventsIn.Close())) })
	return r
}

func (r *run) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.addresses...), kgo.MetadataMinAge(200*time.Millisecond))...)
	r.must(err)
	r.Cleanup(client.Close)
	return client
}

func (r *run) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// history returns all events so far.
func (r *run) history() history {
	more, err := io.ReadAll(r.eventsIn)
	r.must(err)
	r.unparsed = append(r.unparsed, more...)
	whole := bytes.LastIndexByte(r.unparsed, '\n') + 1
	r.events, r.unparsed = append(r.events, parseHistory(string(r.unparsed[:whole]))...), r.unparsed[whole:]
	return r.events
}

// await waits until check returns nil. A worker that ends meanwhile fails the test.
func (r *run) await(what string, check func() error) {
	r.Helper()
	begin := time.Now()
	for err := check(); err != nil; err = check() {
		for _, w := range r.workers {
			if !w.process.Running() {
				r.Fatalf("%s ended during the wait for %s", w.name, what)
			}
		}
		if now := <-time.After(200 * time.Millisecond); now.Sub(begin) > limit {
			r.Fatalf("waited %s for %s: %v", limit, what, err)
		}
	}
	if took := time.Since(begin); took > time.Second {
		r.Logf("%s: %.1f s", what, took.Seconds())
	}
}

// awaitEach waits until each worker has reported n more events of a kind.
func (r *run) awaitEach(n int, kind string) {
	r.Helper()
	r.awaitEachSince(len(r.history()), n, kind)
}

func (r *run) awaitEachSince(from, n int, kind string) {
	r.Helper()
	r.awaitEachOf(r.workers, from, n, kind)
}

func (r *run) awaitEachOf(workers []*worker, from, n int, kind string) {
	r.Helper()
	r.await("every worker to have "+kind+" records", func() error {
		recent := r.history()[from:].of(kind)
		for _, w := range workers {
			if got := len(recent.by(w.name)); got < n {
				return fmt.Errorf("%s has %d of %d", w.name, got, n)
			}
		}
		return nil
	})
}

// awaitPartitions waits for another event of a kind on every partition under load.
func (r *run) awaitPartitions(kind string) {
	r.Helper()
	from := len(r.history())
	r.await("every partition to have "+kind+" records", func() error {
		seen := map[partition]bool{}
		for _, e := range r.history()[from:].of(kind) {
			seen[e.partition] = true
		}
		if len(seen) != r.partitionCount() {
			return fmt.Errorf("these have: %v", seen)
		}
		return nil
	})
}

// awaitStable waits until the group is stable and has a type. franz-go would fall back to the classic protocol in silence.
func (r *run) awaitStable(groupType string) {
	r.Helper()
	r.await("a stable group of type "+groupType, func() error {
		listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(r.Context(), r.client)
		if listed != nil && slices.ContainsFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return g.Group == r.name && g.GroupType == groupType && g.GroupState == "Stable"
		}) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the groups are %+v", listed))
	})
}

// configure changes a setting of the group.
func (r *run) configure(key, value string) {
	r.Helper()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: r.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	response, err := request.RequestWith(r.Context(), r.client)
	r.must(err)
	r.must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

func (r *run) coordinator() (node int) {
	r.await("a coordinator", func() error {
		c := r.admin.FindGroupCoordinators(r.Context(), r.name)[r.name]
		node = slices.Index(r.addresses, fmt.Sprint(c.Host, ":", c.Port))
		return c.Err
	})
	return node
}

// leader returns the node that leads the first partition of the scenario's topic.
func (r *run) leader() (node int) {
	r.await("a leader", func() error {
		m, err := r.admin.Metadata(r.Context(), r.name)
		for _, b := range m.Brokers {
			if b.NodeID == m.Topics[r.name].Partitions[0].Leader {
				node = slices.Index(r.addresses, fmt.Sprint(b.Host, ":", b.Port))
				return nil
			}
		}
		return errors.Join(err, kerr.LeaderNotAvailable)
	})
	return node
}

// without kills a node once all replicas are in sync, and restarts it after meanwhile has returned.
func (r *run) without(choose func() (node int), meanwhile func()) {
	r.Helper()
	r.await("three replicas in sync", func() error {
		topics, err := r.admin.ListTopicsWithInternal(r.Context())
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < 3 {
				err = fmt.Errorf("%s/%d has %v", p.Topic, p.Partition, p.ISR)
			}
		})
		return err
	})
	node := choose()
	r.Logf("killing node %d", node)
	r.kill(node)
	defer r.restart(node)
	meanwhile()
}
