//go:build integration

package foreign

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/tests/servers"
)

// pipeline is a source of Apache Kafka Connect, whose topic a sink writes to a file: the numbers from 0 on, one a line.
type pipeline struct {
	name, topic string
	source      map[string]string
	feed        func(from, to int)
	out         string
}

// Goal: Apache Kafka Connect, unmodified and in distributed mode, keeps its state on a node and loses no record when that is
// killed.
// Method: numbers go from a file, and with Debezium from a table where PostgreSQL is installed, through topics into files. The
// node is killed while they flow, more come while it is down and afterwards. Each has to arrive; Kafka Connect may repeat some.
func TestApacheKafkaConnect(t *testing.T) {
	if _, _, err := connectworker.Installed(); err != nil {
		t.Skip(err)
	}
	const each = 5000
	dir, address := t.TempDir(), harness.FreeAddress(t)
	start := func() *harness.Server {
		return harness.StartServer(t, filepath.Join(dir, "data"), "--kafka-listen", address, "--groups-rebalance-delay", "0s")
	}
	member, begin := start(), time.Now()
	worker, err := connectworker.Launch(address, kafkaserver.Options{Properties: []string{
		"offset.flush.interval.ms=500", "scheduled.rebalance.max.delay.ms=0", "session.timeout.ms=6000", "heartbeat.interval.ms=500",
		"consumer.session.timeout.ms=6000", "consumer.heartbeat.interval.ms=500",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Stop()
	defer func() {
		if t.Failed() {
			status, _ := connectworker.Call(worker.HTTP, http.MethodGet, "/connectors?expand=status", nil)
			t.Logf("%s\n%s", status, worker.Log())
		}
	}()
	t.Logf("the worker is ready after %s", time.Since(begin))
	pipelines := []*pipeline{fromFile(t, dir)}
	t.Run("with Debezium", func(sub *testing.T) { pipelines = append(pipelines, fromTable(t, servers.Postgres(sub))) })
	feed := func(round int) {
		for _, p := range pipelines {
			p.feed(round*each, (round+1)*each)
		}
	}
	feed(0)
	for _, p := range pipelines {
		p.create(t, worker, address, dir)
	}
	for _, p := range pipelines {
		p.await(t, each)
	}
	feed(1)
	pipelines[len(pipelines)-1].await(t, each+1)
	member.Kill()
	t.Logf("the node is killed after %s", time.Since(begin))
	feed(2)
	start()
	feed(3)
	for _, p := range pipelines {
		p.await(t, 4*each)
		t.Logf("all of the %s is there after %s", p.name, time.Since(begin))
	}
	harness.Await(t, limit, func() bool {
		answer, _ := connectworker.Call(worker.HTTP, http.MethodGet, "/connectors/file-out/offsets", nil) // it may be rebalancing
		return strings.Contains(string(answer), `"kafka_offset"`)
	}, "the worker to tell the positions of a sink")
	t.Logf("the worker answers again after %s", time.Since(begin))
}

func fromFile(t *testing.T, dir string) *pipeline {
	in, err := os.Create(filepath.Join(dir, "in.txt"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = in.Close() })
	return &pipeline{
		name: "file", topic: "lines", source: map[string]string{"connector.class": connectworker.FileSource, "file": in.Name(), "topic": "lines"},
		feed: func(from, to int) {
			var text []byte
			for n := from; n < to; n++ {
				text = fmt.Appendln(text, n)
			}
			if _, err := in.Write(text); err != nil {
				t.Fatal(err)
			}
		},
	}
}

func fromTable(t *testing.T, db *servers.Database) *pipeline {
	db.Exec(t, "CREATE TABLE numbers (n bigint PRIMARY KEY)")
	return &pipeline{
		name: "table", topic: "db.public.numbers",
		source: map[string]string{
			"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "db",
			"database.hostname": "127.0.0.1", "database.port": db.Port, "database.dbname": db.Name, "database.user": db.User,
			"database.password": servers.DatabasePassword, "slot.name": db.Name,
			"transforms": "row,n", "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
			"transforms.n.type": "org.apache.kafka.connect.transforms.ExtractField$Value", "transforms.n.field": "n",
		},
		feed: func(from, to int) {
			db.Exec(t, fmt.Sprintf("INSERT INTO numbers SELECT generate_series(%d, %d)", from, to-1))
		},
	}
}

func (p *pipeline) create(t *testing.T, w *connectworker.Worker, kafka, dir string) {
	createTopic(t, kafka, p.topic, 2)
	p.out = filepath.Join(dir, p.name+"-out.txt")
	sink := map[string]string{"connector.class": connectworker.FileSink, "topics": p.topic, "file": p.out}
	for name, config := range map[string]map[string]string{p.name + "-in": p.source, p.name + "-out": sink} {
		if err := connectworker.Create(w.HTTP, name, config); err != nil {
			t.Fatal(err)
		}
	}
}

// await waits until the sink has written each number below n.
func (p *pipeline) await(t *testing.T, n int) {
	t.Helper()
	tick, deadline := time.NewTicker(50*time.Millisecond), time.After(2*limit)
	defer tick.Stop()
	for {
		text, _ := os.ReadFile(p.out) // it may not be there yet
		missing := firstMissing(string(text))
		if missing >= n {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%d of %d has not come from the %s", missing, n, p.name)
		}
	}
}

func firstMissing(text string) (n int) {
	there := map[string]bool{}
	for line := range strings.Lines(text) {
		there[line] = true
	}
	for there[fmt.Sprintln(n)] {
		n++
	}
	return n
}

// Goal: a loss is seen. Method: a file with a repeat, a gap and half a line.
func TestFirstMissing(t *testing.T) {
	if n := firstMissing("1\n0\n1\n3\n2"); n != 2 {
		t.Errorf("%d is taken for the first that is missing", n)
	}
}
