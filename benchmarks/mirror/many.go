package main

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
)

const partitionsOfMany = 5

func (b bench) many(ctx context.Context) {
	topics := b.manyTopics(ctx)
	b.repeat(func(b bench, repetition int) {
		n, began := b.startNode(), time.Now()
		n.add(ctx, "old", "many-.*")
		n.awaitCaughtUp(ctx, "old")
		figures := map[string]float64{"copy_s": time.Since(began).Seconds()}
		if got, want := total(ctx, b.client(n.Kafka), topics...), len(topics)*partitionsOfMany; got != want {
			b.t.Fatalf("INVALID: the copies have %d of %d records", got, want)
		}
		n.idleCPU(ctx) // new partitions take a while to become idle
		figures["idle_cpu_percent"], figures["connections"] = n.idleCPU(ctx), float64(n.connectionsTo(b.source.Address))
		figures["anon_mb"] = b.usageOf(n.Pid()).anonMB
		n.mirror(ctx, "pause", "old")
		figures["paused_cpu_percent"] = n.idleCPU(ctx)
		n.mirror(ctx, "resume", "old")
		n.awaitCaughtUp(ctx, "old")
		began = time.Now()
		n.mirror(ctx, "promote", "old")
		figures["promote_s"] = time.Since(began).Seconds()
		b.out.Add("many", repetition, figures)
	})
	b.out.Bar("connections", "many", "a few for each broker")
	b.out.Bar("idle_cpu_percent", "many", "a few")
}

// manyTopics creates them in the source until the end of the part, with a record in each partition.
func (b bench) manyTopics(ctx context.Context) (topics []string) {
	c := b.client(b.source.Address, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	for i := range b.topics {
		topics = append(topics, fmt.Sprint("many-", i))
	}
	b.t.Cleanup(func() { _, _ = kadm.NewClient(c).DeleteTopics(context.Background(), topics...) }) // it only spares the next part
	for some := range slices.Chunk(topics, 100) {
		created, err := kadm.NewClient(c).CreateTopics(ctx, partitionsOfMany, 1, nil, some...)
		b.check(cmp.Or(err, created.Error()))
		var records []*kgo.Record
		for i := range len(some) * partitionsOfMany {
			records = append(records, &kgo.Record{Topic: some[i/partitionsOfMany], Partition: int32(i % partitionsOfMany), Value: []byte("x")})
		}
		b.check(c.ProduceSync(ctx, records...).FirstErr())
	}
	return topics
}

// idleCPU returns the percentage of one CPU that the node uses during a period.
func (n node) idleCPU(ctx context.Context) float64 {
	before := n.usageOf(n.Pid()).cpu
	n.check(backoff.Sleep(ctx, n.period))
	return 100 * (n.usageOf(n.Pid()).cpu - before).Seconds() / n.period.Seconds()
}

// connectionsTo counts the node's TCP connections to the port of an address.
func (n node) connectionsTo(address string) (count int) {
	const remoteColumn, inodeColumn = 2, 9
	remote, err := netip.ParseAddrPort(address)
	n.check(err)
	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Pid()))
	n.check(err)
	own := map[string]bool{}
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // it may have been closed
		own[target] = true
	}
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", n.Pid()))
	n.check(err)
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) > inodeColumn && strings.HasSuffix(f[remoteColumn], fmt.Sprintf(":%04X", remote.Port())) && own["socket:["+f[inodeColumn]+"]"] {
			count++
		}
	}
	if count == 0 {
		n.t.Fatal("INVALID: no connection to the source is found")
	}
	return count
}
