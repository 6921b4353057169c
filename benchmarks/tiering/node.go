package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const (
	topic        = "history"
	valueBytes   = 10_000
	megabyte     = 1_000_000
	recordsPerMB = megabyte / valueBytes
)

// bench is the run of one part. An error ends it.
type bench struct {
	settings
	t    *standalone.TB
	out  *measure.Results
	dir  string
	weed *seaweedfs.Server
}

func (b *bench) check(err error) {
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) await(ctx context.Context, fact func() bool) {
	for !fact() {
		b.check(backoff.Sleep(ctx, 50*time.Millisecond))
	}
}

// node is a server process with a client.
type node struct {
	*bench
	*harness.Process
	data, url string
	options   []string
	admin     *client.Client
}

// newNode starts a node on an empty directory. It is removed when the part ends.
func (b *bench) newNode(ctx context.Context, url string, options ...string) *node {
	data, err := os.MkdirTemp(b.dir, "node-")
	b.check(err)
	n := &node{bench: b, data: data, url: url, options: append(options, "--object-store-url", url)}
	b.t.Cleanup(n.remove)
	n.start(ctx, b.weed.S3)
	return n
}

// start gives the node no environment but the way to the store, so that the user's AWS settings play no part.
func (n *node) start(ctx context.Context, through seaweedfs.S3) {
	process, err := harness.Start(slices.Concat([]string{"env", "-i"}, through.Environ(), harness.NodeCommand(n.binary, n.data, n.options...)))
	n.check(err)
	n.Process = process
	n.admin, err = remote.Dial(ctx, n.GRPC)
	n.check(err)
}

func (n *node) stop() {
	n.check(n.admin.Close())
	n.check(n.Stop())
	n.admin, n.Process = nil, nil
}

func (n *node) remove() {
	if n.admin != nil {
		_ = n.admin.Close()
	}
	if n.Process != nil {
		n.Kill()
	}
	n.admin, n.Process = nil, nil
	_ = os.RemoveAll(n.data) // the scratch directory goes later anyway
}

// tiered returns the settings of a tiered topic, with more given as pairs.
func tiered(segmentBytes int64, more ...string) map[string]string {
	configs := map[string]string{"remote.storage.enable": "true", "segment.bytes": fmt.Sprint(segmentBytes)}
	for pair := range slices.Chunk(more, 2) {
		configs[pair[0]] = pair[1]
	}
	return configs
}

func (n *node) create(ctx context.Context, partitions int, configs map[string]string) {
	_, err := n.admin.CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: partitions, Replicas: 1, Configs: configs})
	n.check(err)
}

func (n *node) write(ctx context.Context, partitions int, records int64, options ...kgo.Opt) {
	w, err := kafkaload.NewWriter(n.Kafka, topic, partitions, valueBytes, append(options, kgo.RecordRetries(20))...)
	n.check(err)
	defer w.Client.Close()
	n.check(w.Write(ctx, records))
}

// sizes are sums over the topic's partitions.
type sizes struct{ localBytes, localRecords, remoteBytes, segments, waitingRecords int64 }

func (n *node) sizes(ctx context.Context) (s sizes) {
	logs, err := n.admin.DescribeLogs(ctx, topic)
	n.check(err)
	for _, log := range logs {
		n.check(log.Err)
		s.localBytes += log.Bytes
		if t := log.Tiering; t != nil {
			s.localRecords += int64(log.End - t.LocalStart)
			s.waitingRecords += int64(log.End - t.RemoteEnd)
			s.remoteBytes += t.RemoteBytes
			s.segments += t.RemoteSegments
		}
	}
	return s
}

// timed returns the rate at which work handles mb megabytes, and what that costs the node.
func (n *node) timed(mb int64, work func()) map[string]float64 {
	before, err := measure.CPU(n.Pid())
	n.check(err)
	began := time.Now()
	work()
	took := time.Since(began)
	after, err := measure.CPU(n.Pid())
	n.check(err)
	return map[string]float64{"rate_mb_s": float64(mb) / took.Seconds(), "node_cpu_s_per_gb": (after - before).Seconds() * 1000 / float64(mb)}
}
