//go:build integration

package foreign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: the tools of Kafka 4.4 manage settings, features and all kinds of groups, and docs/reference/kafka-requests.md is
// true. Method: the same commands with the same expected output on Apache Kafka and on three nodes; then what only Millstream does.
func TestKafka4Tools(t *testing.T) {
	t.Parallel()
	both := func(k *tools, column int) {
		checkRequestTable(k, column)
		checkExpectedNode(k)
		checkFeatures(k)
		checkBrokerSettings(k)
		checkGroupSettings(k)
		checkGroupTools(k)
	}
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		server, err := kafkaserver.Launch(kafkaserver.Options{Version: "4.4.0"})
		kafkaserver.Require(t, err)
		t.Cleanup(server.Stop)
		both(toolsFor(t, server.Address), 3)
	})
	t.Run("millstream", func(t *testing.T) {
		t.Parallel()
		nodes := harness.StartCluster(t)
		k := toolsFor(t, nodes.Brokers())
		both(k, 2)
		checkRejections(k)
		checkLogLevel(k, nodes)
		checkDefaultRetention(k)
		checkUnregister(k, nodes)
		checkOfflineShareLag(k, nodes)
	})
}

func toolsFor(t *testing.T, address string) *tools {
	java := javaSource("tools", "4.4.0", "Tools.java")(t, nil)
	return &tools{child: play(t, "tools", java(), nil), address: address, settings: os.DevNull}
}

// shows repeats a command until its output matches all patterns, because changes reach the brokers asynchronously. Runs of white space
// count as one blank.
func (k *tools) shows(command string, patterns ...string) {
	k.t.Helper()
	var out bytes.Buffer
	harness.Await(k.t, limit, func() bool {
		out.Reset()
		out.WriteString(strings.Join(strings.Fields(k.run(0, command)), " "))
		return !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).Match(out.Bytes()) })
	}, "%q from %s, which last printed: %s", patterns, command, &out)
}

func (k *tools) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *tools) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(k.address, ",")...))...)
	k.check(err)
	k.t.Cleanup(c.Close)
	return c
}

func (k *tools) ctx() context.Context {
	ctx, cancel := context.WithTimeout(k.t.Context(), limit)
	k.t.Cleanup(cancel)
	return ctx
}

func apiVersionsRequest() *kmsg.ApiVersionsRequest {
	return &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}
}

// checkRequestTable compares a column of versions with what the server announces.
func checkRequestTable(k *tools, column int) {
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "reference", "kafka-requests.md"))
	k.check(err)
	documented, announced := map[string]string{}, map[string]string{}
	for _, row := range regexp.MustCompile(`(?m)^\| \w+ \| (\d+) \| ([^|]+) \| ([^|]+) \|`).FindAllStringSubmatch(string(page), -1) {
		if row[column] != "no" {
			documented[row[1]] = row[column]
		}
	}
	r, err := apiVersionsRequest().RequestWith(k.ctx(), k.client())
	k.check(err)
	for _, api := range r.ApiKeys {
		versions := fmt.Sprint(api.MinVersion)
		if api.MaxVersion > api.MinVersion {
			versions += fmt.Sprint(" to ", api.MaxVersion)
		}
		announced[fmt.Sprint(api.ApiKey)] = versions
	}
	if !maps.Equal(documented, announced) {
		k.t.Errorf("docs/reference/kafka-requests.md has\n%v\nand the server announces\n%v", documented, announced)
	}
}

// checkExpectedNode sends ApiVersions 5 with right and wrong ids (KIP-1242).
func checkExpectedNode(k *tools) {
	c := k.client()
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(k.ctx(), c)
	k.check(err)
	for i, want := range []struct {
		cluster *string
		node    int32
		err     error
	}{
		{&cluster.ClusterID, 1, nil}, {&cluster.ClusterID, 2, kerr.RebootstrapRequired}, {new("other"), 1, kerr.RebootstrapRequired},
		{&cluster.ClusterID, -1, kerr.InvalidRequest}, {nil, 1, kerr.InvalidRequest},
	} {
		request := apiVersionsRequest()
		request.ClusterID, request.NodeID = want.cluster, want.node
		r, err := request.RequestWith(k.ctx(), c.Broker(1))
		if k.check(err); r.Version != 5 || !errors.Is(kerr.ErrorForCode(r.ErrorCode), want.err) {
			k.t.Errorf("case %d: version %d, error %d, want %v", i, r.Version, r.ErrorCode, want.err)
		}
	}
}

func checkFeatures(k *tools) {
	const finalized = ` SupportedMinVersion: \S+ SupportedMaxVersion: \S+ FinalizedVersionLevel: `
	k.shows("features describe", "metadata.version"+finalized+"4.4-IV2", "group.version"+finalized+"1", "share.version"+finalized+"2",
		"transaction.version"+finalized+"2")
	k.run(0, "features upgrade --feature group.version=1 --feature share.version=2", "group.version was upgraded to 1")
	k.run(1, "features upgrade --feature group.version=9", "Could not upgrade group.version")
	k.run(1, "features upgrade --feature no.such.version=1 --dry-run", "no.such.version")
	k.run(0, "cluster cluster-id", "Cluster ID: ")
	k.shows("cluster list-endpoints --include-fenced-brokers", ` 1 127.0.0.1 \d+ \S+ unfenced broker`)
	k.run(1, "cluster unregister --id 99", "registered")
	k.shows("client-metrics --list", "^exit 0$")
	k.shows("configs --describe --entity-type client-metrics", "^exit 0$")
}

const brokerDefaults = " --entity-type brokers --entity-default"

func checkBrokerSettings(k *tools) {
	k.run(0, "topics --create --topic sized --partitions 1")
	c := k.client(kgo.DefaultProduceTopic("sized"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	produces := func(want error) {
		harness.Await(k.t, limit, func() bool {
			return errors.Is(c.ProduceSync(k.ctx(), kgo.SliceRecord(make([]byte, 30_000))).FirstErr(), want)
		},
			"a large record to give %v", want)
	}
	produces(nil)
	k.run(0, "configs --alter --add-config message.max.bytes=20000"+brokerDefaults, "Completed updating default config")
	produces(kerr.MessageTooLarge)
	const inherited = "DYNAMIC_DEFAULT_BROKER_CONFIG:message.max.bytes=20000"
	k.shows("configs --describe"+brokerDefaults, `are: message.max.bytes=20000 sensitive=false synonyms=\{`+inherited)
	k.shows("configs --describe --all --broker 1", inherited)
	k.shows("configs --describe --all --topic sized", `max.message.bytes=20000 sensitive=false synonyms=\{`+inherited)
	k.run(0, "configs --alter --topic sized --add-config max.message.bytes=40000")
	produces(nil)
	k.shows("configs --describe --topic sized", "DYNAMIC_TOPIC_CONFIG:max.message.bytes=40000, "+inherited)
	k.run(0, "configs --alter --delete-config message.max.bytes"+brokerDefaults)
	k.shows("configs --describe"+brokerDefaults, `are: (min.insync.replicas=1 \S+ \S+ )?exit`) // Kafka sets that one by itself
	k.run(1, "configs --alter --add-config log.retention.ms=soon"+brokerDefaults, "log.retention.ms")
	k.run(1, "configs --alter --add-config log.dirs=/elsewhere --broker 1", "log.dirs")
}

func checkGroupSettings(k *tools) {
	k.run(0, "configs --alter --group workers --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=3", "Completed")
	k.shows("configs --describe --entity-type groups", "group workers", "DYNAMIC_GROUP_CONFIG:share.auto.offset.reset=earliest", "limit=3")
	k.run(0, "configs --alter --group workers --delete-config share.delivery.count.limit")
	k.shows("configs --describe --all --group workers", "share.delivery.count.limit=5", "share.record.lock.duration.ms=30000")
	k.run(1, "configs --alter --group workers --add-config share.isolation.level=dirty", "share.isolation.level")
}

// checkGroupTools has a group of each kind finish 5 records in each of 2 partitions, and then fall 5 behind.
func checkGroupTools(k *tools) {
	k.run(0, "topics --create --topic jobs --partitions 2")
	producer := k.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	produce := func() {
		for i := range int32(10) {
			k.check(producer.ProduceSync(k.ctx(), &kgo.Record{Topic: "jobs", Partition: i % 2}).FirstErr())
		}
	}
	produce()
	jobs := kgo.ConsumeTopics("jobs")
	classic, consumer := k.client(jobs, kgo.ConsumerGroup("old")), k.client(jobs, kgo.ConsumerGroup("new"), kgo.ServerSideBalancer())
	worker := k.client(jobs, kgo.ShareGroup("workers"))
	for _, c := range []*kgo.Client{classic, consumer, worker} {
		for n := 0; n < 10; {
			fetches := c.PollFetches(k.ctx())
			k.check(fetches.Err())
			n += fetches.NumRecords()
		}
	}
	worker.MarkAcks(kgo.AckAccept)
	k.check(errors.Join(classic.CommitUncommittedOffsets(k.ctx()), consumer.CommitUncommittedOffsets(k.ctx()), worker.FlushAcks(k.ctx())))

	k.shows("groups --list", "old Classic consumer", "new Consumer consumer", "workers Share share")
	k.shows("consumer-groups --list --type consumer --state", "STATE new Consumer Stable exit")
	k.shows("consumer-groups --describe --group new --state", " uniform Stable 1 ")
	k.shows("consumer-groups --describe --group new --members --verbose", `kgo 2 \d+ jobs:0,1 \d+ jobs:0,1`)
	k.shows("share-groups --list --state", "STATE workers Stable exit")
	k.shows("share-groups --describe --group workers --members", "kgo 2 jobs:0,1")
	for _, c := range []*kgo.Client{classic, consumer, worker} {
		c.Close()
	}
	produce()
	for _, name := range []string{"old", "new"} {
		k.shows("consumer-groups --describe --group "+name, "no active members", "jobs 0 5 10 5", "jobs 1 5 10 5")
		k.run(0, "consumer-groups --reset-offsets --topic jobs:1 --shift-by -2 --execute --group "+name)
		k.run(0, "consumer-groups --delete-offsets --topic jobs:0 --group "+name, "Successful")
		k.shows("consumer-groups --describe --group "+name, "CLIENT-ID "+name+" jobs 1 3 10 7 - - - exit")
		k.run(0, "consumer-groups --delete --group "+name, "was successful")
	}
	k.shows("share-groups --describe --group workers --state", " Empty 0 ")
	k.shows("share-groups --describe --group workers", "jobs 0 [0-5] 5", "jobs 1 [0-5] 5") // Kafka stores start offsets lazily
	k.run(0, "share-groups --reset-offsets --group workers --topic jobs:1 --to-earliest --execute")
	k.shows("share-groups --describe --group workers", "jobs 0 [0-5] 5", "jobs 1 0 10")
	k.run(0, "share-groups --delete-offsets --group workers --topic jobs", "Successful")
	k.shows("share-groups --describe --group workers", "no offset information")
	k.run(0, "share-groups --delete --group workers", "was successful")
	k.shows("groups --list", "PROTOCOL exit")
	k.shows("configs --describe --group workers", "share.auto.offset.reset=earliest")
}

// checkRejections covers what Kafka accepts, and docs/clients/kafka.md lists as a difference.
func checkRejections(k *tools) {
	k.run(1, "configs --alter --add-config num.io.threads=9"+brokerDefaults, "no meaning in Millstream")
	k.run(1, "configs --alter --add-config compression.type=zstd"+brokerDefaults, "no effect")
	k.run(1, "configs --alter --add-config log.retention.ms=5 --broker 2", "--entity-default")
	k.run(1, "configs --alter --add-config streams.num.standby.replicas=1 --group app", "KIP-1071")
	k.run(1, "client-metrics --alter --name all --interval 1000", "KIP-714")
	k.run(1, "features disable --feature group.version", "enabled automatically")
	k.run(1, "cluster unregister --id 2", "node 2 is running")
}

// checkLogLevel has raft log an election at the level DEBUG, on the one node where that is set.
func checkLogLevel(k *tools, nodes *harness.Cluster) {
	debugging := func() (n int) {
		for _, s := range nodes.Servers {
			if strings.Contains(s.Log(), "DEBUG") {
				n++
			}
		}
		return n
	}
	k.run(1, "configs --alter --broker-logger 2 --add-config kafka.server=DEBUG", "kafka.server")
	k.run(0, "configs --alter --broker-logger 2 --add-config replica=DEBUG")
	k.shows("configs --describe --broker-logger 2", "replica=DEBUG", "root=INFO")
	k.run(0, "topics --create --topic elected --replication-factor 3")
	harness.Await(k.t, limit, func() bool { return debugging() == 1 }, "debug lines on one node")
	k.run(0, "configs --alter --broker-logger 2 --delete-config replica")
	k.shows("configs --describe --broker-logger 2", "replica=INFO")
}

func checkDefaultRetention(k *tools) {
	k.run(0, "configs --alter --topic sized --add-config retention.ms=-1")
	k.run(0, "configs --alter --add-config log.retention.ms=1"+brokerDefaults)
	k.shows("get-offsets --time earliest --topic jobs|sized", "jobs:0:10", "jobs:1:10", "sized:0:0")
}

// checkUnregister removes a fourth node after its death.
func checkUnregister(k *tools, nodes *harness.Cluster) {
	fourth := harness.StartServer(k.t, k.t.TempDir(), "--link-listen", harness.FreeAddress(k.t), "--join", nodes.Link[0])
	const list, three = "cluster list-endpoints", `TYPE( [123] \S+ \d+ \S+ unfenced broker){3} exit`
	k.shows(list, ` 4 \S+ \d+ \S+ unfenced`)
	fourth.Stop()
	k.shows(list+" --include-fenced-brokers", ` 4 \S+ \d+ \S+ fenced`)
	k.shows(list, three)
	k.run(0, "cluster unregister --id 4", "no longer registered")
	k.shows(list+" --include-fenced-brokers", three)
}

// checkOfflineShareLag wants the lag of a share group's other partitions while one is offline.
func checkOfflineShareLag(k *tools, nodes *harness.Cluster) {
	k.run(0, "topics --create --topic single --replica-assignment 1,2")
	k.shows("get-offsets --topic single", "single:0:0 single:1:0")
	k.run(0, "share-groups --reset-offsets --group idle --topic single --to-latest --execute")
	// The nodes after the first get their IDs in the order in which they join.
	port := regexp.MustCompile(`(?m)^2\s+\S+\s+(\d+)`).FindStringSubmatch(k.run(0, "cluster list-endpoints"))[1]
	nodes.Servers[slices.IndexFunc(nodes.Servers[:], func(s *harness.Server) bool { return strings.HasSuffix(s.Kafka(), ":"+port) })].Stop()
	var out bytes.Buffer
	harness.Await(k.t, limit, func() bool {
		out.Reset()
		lag := exec.Command(harness.Binary(k.t), "group", "lag", "idle", "--timeout", "5s", "--addr", nodes.Servers[0].GRPC())
		lag.Stdout, lag.Stderr = &out, &out
		return lag.Run() == nil && strings.Contains(out.String(), "single/1 is not counted") &&
			strings.Contains(out.String(), "single\t0\t0\t0\t0")
	}, "the lag of one partition, in: %s", &out)
}
