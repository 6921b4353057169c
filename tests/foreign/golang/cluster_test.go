package golang

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

// trio is three nodes that are one cluster.
type trio [3]*member

// startTrio starts a cluster and waits until all of it is ready.
func startTrio(t *testing.T) (c trio) {
	t.Helper()
	var links []string
	for range c {
		links = append(links, freeAddress(t))
	}
	for i, link := range links {
		c[i] = &member{t: t, dir: filepath.Join(t.TempDir(), fmt.Sprint(i)), address: freeAddress(t)}
		c[i].options = []string{"--join", strings.Join(links, ","), "--link-listen", link}
		c[i].launch()
		t.Cleanup(c[i].kill)
	}
	for _, m := range c {
		m.awaitReady()
	}
	return c
}

// given are the addresses that freeAddress has returned: each is free until its node listens.
var given sync.Map

// freeAddress returns a port below the ephemeral range, so that no outgoing connection takes it while a node is down.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 1000 {
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 20_000+rand.IntN(12_000))); err == nil {
			defer l.Close()
			if _, twice := given.LoadOrStore(l.Addr().String(), true); !twice {
				return l.Addr().String()
			}
		}
	}
	t.Fatal("no port is free")
	return ""
}

func (c trio) addresses() string {
	return strings.Join([]string{c[0].address, c[1].address, c[2].address}, ",")
}

// survive writes record after record, while the leader of a partition dies, then the coordinator of the group, and each is
// restarted. The program must see no error, and everything is read.
func (c trio) survive(t *testing.T, l *ledger, topic, group string, once bool, write func(e entry) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	stop := func() { cancel(); writing.Wait() }
	defer stop()
	writing.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if err := write(entryOf(i)); err != nil {
				l.hear(fmt.Errorf("write %v: %w", entryOf(i), err))
				return
			}
			l.acknowledged(entryOf(i))
		}
	})
	goneOn := func(what string) {
		t.Helper()
		sent, read := l.counts()
		await(t, func() bool { s, r := l.counts(); return len(l.heard()) > 0 || s > sent+200 && r > read+200 }, what)
		if told := l.heard(); len(told) > 0 {
			t.Fatalf("%s: the program was told %v", what, told)
		}
	}
	goneOn("the first records")
	kill := func(victim *member, who string) {
		t.Helper()
		l.pauses()
		victim.kill()
		goneOn("life without " + who)
		writes, reads := l.pauses()
		t.Logf("%s dies: writes wait for %s, reads for %s", who, writes.Round(time.Millisecond), reads.Round(time.Millisecond))
		victim.start()
	}
	kill(c.leader(t, topic), "the leader of a partition")
	kill(c.coordinator(t, group), "the coordinator of the group")
	stop()
	await(t, l.caughtUp, "all records")
	l.check(t, once)
	for _, err := range l.heard() {
		t.Errorf("the program was told %v", err)
	}
}

// leader is the node that leads partition 0.
func (c trio) leader(t *testing.T, topic string) *member {
	t.Helper()
	return c.find(t, func(k sarama.Client) (*sarama.Broker, error) { return k.Leader(topic, 0) })
}

func (c trio) coordinator(t *testing.T, group string) *member {
	t.Helper()
	return c.find(t, func(k sarama.Client) (*sarama.Broker, error) { return k.Coordinator(group) })
}

func (c trio) find(t *testing.T, ask func(sarama.Client) (*sarama.Broker, error)) *member {
	t.Helper()
	k, err := sarama.NewClient(strings.Split(c.addresses(), ","), saramaConfig(sarama.DefaultVersion))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	broker, err := ask(k)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(c[:], func(m *member) bool { return m.address == broker.Addr() })
	if i < 0 {
		t.Fatalf("%s is no node", broker.Addr())
	}
	return c[i]
}

// Goal: with an idempotent producer, and its defaults where they last long enough, sarama continues when nodes of a cluster die,
// and returns no error to its program; everything is there once. Method: see survive.
func TestSaramaMembersOfClusterDie(t *testing.T) {
	t.Parallel()
	c, l, config := startTrio(t), newLedger(), sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	config.Producer.Retry.Max = 100 // 100 ms each; an election on a busy machine takes more than ten
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	detail := &sarama.TopicDetail{NumPartitions: 4, ReplicationFactor: 3}
	if err := saramaAdmin(t, c.addresses(), sarama.DefaultVersion).CreateTopic("shared", detail, false); err != nil {
		t.Fatal(err)
	}
	p, err := sarama.NewSyncProducer(strings.Split(c.addresses(), ","), config)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	stop := saramaConsume(t, c.addresses(), "readers", config, &saramaMember{"reader", "shared", l})
	c.survive(t, l, "shared", "readers", true, func(e entry) error {
		_, _, err := p.SendMessage(&sarama.ProducerMessage{
			Topic: "shared", Key: sarama.StringEncoder(e.key), Value: sarama.ByteEncoder(e.value()),
		})
		return err
	})
	stop()
}

// Goal: with all acknowledgements, and its defaults where they last long enough, kafka-go continues when nodes of a cluster die,
// and returns no error to its program. Method: see survive.
func TestKafkaGoMembersOfClusterDie(t *testing.T) {
	t.Parallel()
	c, l := startTrio(t), newLedger()
	detail := &sarama.TopicDetail{NumPartitions: 4, ReplicationFactor: 3}
	if err := saramaAdmin(t, c.addresses(), sarama.DefaultVersion).CreateTopic("shared", detail, false); err != nil {
		t.Fatal(err)
	}
	brokers := strings.Split(c.addresses(), ",")
	w := &kafka.Writer{
		Addr: kafka.TCP(brokers...), Topic: "shared", Balancer: &kafka.Hash{}, RequiredAcks: kafka.RequireAll,
		BatchTimeout: time.Millisecond, // how long a record waits for others
		MaxAttempts:  20,               // 10 attempts last 7 s, and it refreshes metadata every 6 s
	}
	defer w.Close()
	stop := goConsume(t, l, kafka.NewReader(kafka.ReaderConfig{
		Brokers: brokers, GroupID: "readers", Topic: "shared",
		CommitInterval: time.Second, // without it, each commit on a connection that died is an error of the program
	}))
	c.survive(t, l, "shared", "readers", false, func(e entry) error {
		return w.WriteMessages(t.Context(), kafka.Message{Key: []byte(e.key), Value: e.value()})
	})
	stop()
}
