//go:build integration

package groups

import (
	"log"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const workerArgument = "worker"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == workerArgument {
		if err := runFranzWorker(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	defer harness.Remove()
	m.Run()
}

// cluster is three nodes of either system.
type cluster struct {
	addresses     []string
	kill, restart func(node int)
	isKafka       bool
}

// Goal: Millstream keeps the guarantees of consumer groups. Method: see each scenario.
func TestMillstreamConsumerGroups(t *testing.T) { play(t, startMillstream, consumerScenarios) }

// Goal: Millstream migrates a group between the protocols under load. Method: see rollUpAndBack.
func TestMillstreamMigration(t *testing.T) { play(t, startMillstream, migrationScenarios) }

// Goal: Millstream keeps the guarantees of share groups. Method: see each scenario.
func TestMillstreamShareGroups(t *testing.T) { play(t, startMillstream, shareScenarios) }

// Goal: the scenarios demand what Apache Kafka does. Method: all of them, on three brokers of Kafka 4.4.
func TestApacheKafka(t *testing.T) {
	play(t, startKafka, slices.Concat(consumerScenarios, migrationScenarios, shareScenarios))
}

type scenario struct {
	name string // also of its group and its topic
	play func(*run)
	// killsNodes makes it run alone. The other scenarios run concurrently, because they mostly wait for heartbeats.
	killsNodes bool
}

func play(t *testing.T, start func(*testing.T) cluster, scenarios []scenario) {
	commands, c := workerCommands(t), start(t)
	one := func(s scenario) { t.Run(s.name, func(t *testing.T) { s.play(newRun(t, s.name, c, commands)) }) }
	var concurrent sync.WaitGroup
	for _, s := range scenarios {
		if !s.killsNodes {
			concurrent.Go(func() { one(s) })
		}
	}
	concurrent.Wait()
	for _, s := range scenarios {
		if s.killsNodes {
			one(s)
		}
	}
}

func startMillstream(t *testing.T) cluster {
	c := harness.StartCluster(t)
	t.Cleanup(func() {
		for i := 0; i < len(c.Servers) && t.Failed(); i++ {
			t.Logf("the log of node %d ends with:\n%s", i, tail(c.Servers[i].Log()))
		}
	})
	return cluster{addresses: c.Kafka[:], kill: func(i int) { c.Servers[i].Kill() }, restart: func(i int) { c.Start(i) }}
}

func startKafka(t *testing.T) cluster {
	servers, err := kafkaserver.LaunchCluster(3, kafkaserver.Options{Version: "4.4.0", JVM: []string{"-Xmx512m"}, Properties: []string{
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3",
		"share.coordinator.state.topic.replication.factor=3", "min.insync.replicas=2", "broker.session.timeout.ms=9000",
		"group.consumer.min.session.timeout.ms=6000",
	}})
	kafkaserver.Require(t, err)
	c := cluster{isKafka: true, kill: func(i int) { servers[i].Kill() }, restart: func(i int) {
		if err := servers[i].Restart(); err != nil {
			t.Errorf("restart Kafka: %v\n%s", err, tail(servers[i].Log()))
		}
	}}
	for _, s := range servers {
		t.Cleanup(s.Stop)
		c.addresses = append(c.addresses, s.Address)
	}
	return c
}

// tail is the end of a log, without the complaints about a killed node.
func tail(log string) string {
	log = unreachable.ReplaceAllString(log, "")
	return log[max(0, len(log)-2500):]
}

var unreachable = regexp.MustCompile(`(?im)^.*(connection refused|could not be established|Disconnected:).*\n?`)
