//go:build integration

package real

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/harness"
)

var (
	manyPartitions = flag.Int("partitions", 3000, "how many partitions of three replicas TestManyPartitions has")
	idleFor        = flag.Duration("idle", time.Second, "how long it measures what idle nodes take")
)

const (
	manyTopics = 5
	manyLimit  = 3 * time.Minute // for each step
)

// many is a cluster with thousands of partitions, each of which gets the same records.
type many struct {
	*harness.Cluster
	t      *testing.T
	topics []string
	rounds int // of records that each partition has
}

// Goal: thousands of replicated partitions come back by themselves from whatever wakes all of them at once, and overload costs no
// leader. Method: three nodes with TLS between them. Create, flood, pause all, kill one, freeze one, stop one, kill all; write to
// every partition after each step, and read everything back. The times are logged, not checked.
func TestManyPartitions(t *testing.T) {
	onlyLong(t)
	m := &many{Cluster: harness.NewCluster(t), t: t}
	m.Options = []string{"--link-secret", "a secret of the test of many partitions"}
	m.Found()
	m.run("cluster", "balance", "pause") // so that every change of a leader is an election
	metadata, empty := m.metadataEpoch(), m.memory()
	m.step("create", m.create)
	m.awaitLeaders(3)
	m.measureIdle(empty)
	epochs := m.awaitLeaders(3)
	undisturbed := func() {
		t.Helper()
		m.expectNoElection(m.awaitLeaders(3)-epochs, metadata)
	}
	m.step("flood", m.flood)
	undisturbed()
	m.step("pause all for 3 s", func() {
		m.each((*harness.Server).Pause)
		<-time.After(3 * time.Second)
		m.each((*harness.Server).Resume)
	})
	undisturbed()
	m.step("kill one", func() { m.Servers[0].Kill(); m.awaitLeaders(2) })
	m.step("start it", func() { m.Start(0); m.awaitLeaders(3) })
	m.step("freeze one", func() { m.Servers[1].Pause(); m.awaitLeaders(2, 0, 2); m.Servers[1].Resume(); m.awaitLeaders(3) })
	m.step("stop one and start it", func() { m.Servers[2].Stop(); m.awaitLeaders(2); m.Start(2); m.awaitLeaders(3) })
	m.step("kill all and start them", func() { m.each((*harness.Server).Kill); m.Start(0, 1, 2); m.awaitLeaders(3) })
	m.verify()
}

// expectNoElection fails where leaders have changed, unless the disk has stalled: then nodes are to hand them over.
func (m *many) expectNoElection(elections int, metadata int32) {
	m.t.Helper()
	var logs string
	m.each(func(s *harness.Server) { logs += s.Log() })
	if ofMetadata := m.metadataEpoch() - metadata; (elections > 0 || ofMetadata > 0) && !strings.Contains(logs, "disk slow") {
		m.t.Fatalf("%d elections of partitions and %d of the metadata without a failure\n%s", elections, ofMetadata, logs)
	} else if elections > 0 || ofMetadata > 0 {
		m.t.Logf("%d elections, and the disk was slow", elections)
	}
}

func (m *many) each(do func(*harness.Server)) {
	for _, s := range m.Servers {
		do(s)
	}
}

func (m *many) run(words ...string) {
	cmd := exec.CommandContext(m.t.Context(), harness.Binary(m.t), words...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + m.t.TempDir(), "MILLSTREAM_ADDR=" + m.Servers[0].GRPC()}
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %v: %s", words, err, out)
	}
}

// client is seeded with the numbered nodes, or with all that run.
func (m *many) client(nodes []int, options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for i, s := range m.Servers {
		if s.Running() && (nodes == nil || slices.Contains(nodes, i)) {
			seeds = append(seeds, m.Kafka[i])
		}
	}
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(250*time.Millisecond))...)
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

// step does something, and then writes to every partition.
func (m *many) step(name string, do func()) {
	m.t.Helper()
	began := time.Now()
	do()
	done := time.Since(began)
	c := m.client(nil, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer c.Close()
	ctx, cancel := context.WithTimeout(m.t.Context(), manyLimit)
	defer cancel()
	var records []*kgo.Record
	for _, topic := range m.topics {
		for p := range *manyPartitions / manyTopics {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Key: []byte(fmt.Sprint(m.rounds))})
		}
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		m.t.Fatalf("after %q: %v", name, err)
	}
	m.rounds++
	m.t.Logf("%s: %.1f s; each of %d partitions written after %.1f s", name, done.Seconds(), len(records), time.Since(began).Seconds())
}

func (m *many) create() {
	c := m.client(nil)
	defer c.Close()
	for i := range manyTopics {
		m.topics = append(m.topics, fmt.Sprint("many-", i))
		if _, err := kadm.NewClient(c).CreateTopic(m.t.Context(), int32(*manyPartitions/manyTopics), 3, nil, m.topics[i]); err != nil {
			m.t.Fatal(err)
		}
	}
}

// flood writes to all partitions as fast as the nodes take it, beside a thread that spins. Its records have no key.
func (m *many) flood() {
	ctx, cancel := context.WithTimeout(m.t.Context(), 8*time.Second)
	defer cancel()
	var all sync.WaitGroup
	var written atomic.Int64
	all.Go(func() {
		for ctx.Err() == nil {
			_ = slices.Repeat([]byte{1}, 1000)
		}
	})
	for _, topic := range m.topics {
		c := m.client(nil, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
		all.Go(func() {
			defer c.Close()
			for ctx.Err() == nil {
				c.Produce(m.t.Context(), &kgo.Record{Value: make([]byte, 100)}, func(_ *kgo.Record, err error) {
					if written.Add(1); err != nil {
						m.t.Error(err)
						cancel()
					}
				})
			}
			if err := c.Flush(m.t.Context()); err != nil {
				m.t.Error(err)
			}
		})
	}
	all.Wait()
	m.t.Logf("%d records in the flood", written.Load())
}

// awaitLeaders waits until each partition has a leader and the given number of replicas in sync, by what each of the nodes says.
// It returns the sum of their epochs.
func (m *many) awaitLeaders(inSync int, nodes ...int) (epochs int) {
	m.t.Helper()
	c := m.client(nodes)
	defer c.Close()
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range m.topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), manyLimit)
	defer cancel()
	for _, node := range c.SeedBrokers() {
		for led := 0; led < len(m.topics)*(*manyPartitions/manyTopics); {
			answer, err := request.RequestWith(ctx, node)
			if err != nil {
				m.t.Fatalf("%d partitions have a leader and %d replicas in sync: %v", led, inSync, err)
			}
			led, epochs = 0, 0
			for _, topic := range answer.Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode == 0 && p.Leader >= 0 && len(p.ISR) == inSync {
						led, epochs = led+1, epochs+int(p.LeaderEpoch)
					}
				}
			}
			<-time.After(100 * time.Millisecond)
		}
	}
	return epochs
}

func (m *many) metadataEpoch() int32 {
	c := m.client(nil)
	defer c.Close()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	answer, err := request.RequestWith(m.t.Context(), c)
	if err != nil || len(answer.Topics) == 0 || answer.Topics[0].Partitions[0].ErrorCode != 0 {
		m.t.Fatalf("describe the quorum: %+v, %v", answer, err)
	}
	return answer.Topics[0].Partitions[0].LeaderEpoch
}

// sum adds fields of a file in /proc over the three processes. They are counted from 0, after the name if the file has one.
func (m *many) sum(file string, fields ...int) (all int64) {
	m.each(func(s *harness.Server) {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.Pid(), file))
		if err != nil {
			m.t.Fatal(err)
		}
		words := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
		for _, field := range fields {
			n, err := strconv.ParseInt(words[field], 10, 64)
			if err != nil {
				m.t.Fatal(err)
			}
			all += n
		}
	})
	return all
}

// memory is what is resident and backed by no file, in bytes.
func (m *many) memory() int64 {
	const resident, shared = 1, 2
	return (m.sum("statm", resident) - m.sum("statm", shared)) * int64(os.Getpagesize())
}

func (m *many) cpu() time.Duration {
	const user, system, tick = 11, 12, 10 * time.Millisecond
	return time.Duration(m.sum("stat", user, system)) * tick
}

func (m *many) measureIdle(empty int64) {
	<-time.After(time.Second)
	before := m.cpu()
	<-time.After(*idleFor)
	m.t.Logf("idle, for each node: %.1f %% of a core; %d KB for a replica", 100*float64(m.cpu()-before)/float64(3**idleFor),
		(m.memory()-empty)/int64(3**manyPartitions)/1000)
}

// verify reads the record of each round in each partition: once, and in order.
func (m *many) verify() {
	c := m.client(nil, kgo.ConsumeTopics(m.topics...))
	defer c.Close()
	ctx, cancel := context.WithTimeout(m.t.Context(), manyLimit)
	defer cancel()
	next := map[string]int{}
	for left := m.rounds * len(m.topics) * (*manyPartitions / manyTopics); left > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			m.t.Fatalf("%d records are missing: %v", left, err)
		}
		for _, r := range slices.DeleteFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Key == nil }) {
			at := fmt.Sprint(r.Topic, "/", r.Partition)
			if string(r.Key) != fmt.Sprint(next[at]) {
				m.t.Fatalf("%s has the record of round %s in the place of %d", at, r.Key, next[at])
			}
			next[at]++
			left--
		}
	}
}
