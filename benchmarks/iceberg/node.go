package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/lakereaders"
)

// node is a running node. Each of its topics has a connector and a table of the same name.
type node struct {
	*harness.Process
	b      *bench
	dir    string
	reader *lakereaders.Reader
}

// startNode returns a new node, which is removed by close or at the end of the part.
func (b *bench) startNode() *node {
	dir, err := os.MkdirTemp(b.Dir, "node")
	b.must(err)
	n := &node{b: b, dir: dir}
	n.start()
	b.Cleanup(n.close)
	return n
}

func (n *node) start() {
	p, err := harness.Start(append([]string{"env", "GOMEMLIMIT=" + n.b.memory}, harness.NodeCommand(n.b.binary, n.dir)...))
	n.b.must(err)
	n.Process, n.reader = p, nil
}

// restart leaves nothing of the producer's work in the node's memory.
func (n *node) restart() {
	n.b.must(n.Stop())
	n.start()
}

func (n *node) close() {
	n.Kill()
	_ = os.RemoveAll(n.dir) // its parent is removed too
}

func (n *node) duckDB() *lakereaders.Reader {
	if n.reader == nil {
		n.reader = lakereaders.DuckDB(n.b.TB, lakereaders.Catalog{URI: "http://" + n.HTTP + "/iceberg"})
	}
	return n.reader
}

func (n *node) newTopic(ctx context.Context, name string, keyed bool) *topic {
	return n.b.newTopic(ctx, n.Kafka, "http://"+n.HTTP, name, keyed)
}

func (n *node) produce(ctx context.Context, t *topic, count int, next chooser) {
	client := n.b.dial(n.Kafka)
	defer client.Close()
	n.b.produce(ctx, client, t, count, next)
}

func (n *node) connect(t *topic, interval time.Duration) {
	config := map[string]string{
		"connector.class": "iceberg-sink", "topics": t.name, "key.converter": "avro", "value.converter": "avro", keyInterval: millis(interval),
	}
	if t.keyed {
		config["mode"] = "upsert"
	}
	n.b.must(connectworker.Create(n.HTTP, t.name, config))
}

// command sends stop or resume to a topic's connector.
func (n *node) command(t *topic, verb string) {
	_, err := connectworker.Call(n.HTTP, http.MethodPut, "/connectors/"+t.name+"/"+verb, nil)
	n.b.must(err)
}

// hasAll reports whether a topic's connector has committed the last offset.
func (n *node) hasAll(t *topic) bool {
	n.b.checkStatus(n.HTTP, t.name)
	offsets, err := connectworker.Call(n.HTTP, http.MethodGet, "/connectors/"+t.name+"/offsets", nil)
	return err == nil && strings.Contains(string(offsets), fmt.Sprintf(`"kafka_offset":%d}`, t.records))
}

// checkStatus ends the part if a connector has failed.
func (b *bench) checkStatus(address, name string) {
	status, _ := connectworker.Call(address, http.MethodGet, "/connectors/"+name+"/status", nil) // a new connector has none
	if strings.Contains(string(status), `"FAILED"`) {
		b.Fatalf("the connector has failed: %s", status)
	}
}

func (b *bench) awaitRegistry(ctx context.Context, url string) {
	subjects := schemas.New(url, schemas.Options{})
	defer subjects.Close()
	b.await(ctx, pollTime, "the registry is ready", func() bool { _, err := subjects.Subjects(ctx, "", schema.NotDeleted); return err == nil })
}

func tableOf(t *topic) string { return "lake." + t.name + "." + t.name }

// load returns the metadata of a topic's table, which is empty if there is none yet.
func (n *node) load(t *topic) metadata {
	body, err := connectworker.Call(n.HTTP, http.MethodGet, "/iceberg/v1/namespaces/"+t.name+"/tables/"+t.name, nil)
	var table struct{ Metadata metadata }
	if err == nil {
		n.b.must(json.Unmarshal(body, &table))
	}
	return table.Metadata
}

type metadata struct {
	Properties struct {
		NewestMs int64 `json:"millstream.newest-record-ms,string"`
	}
	Sequence  int `json:"last-sequence-number"`
	Snapshots []struct {
		Sequence int `json:"sequence-number"`
		Summary  summary
	}
}

// lastSummary is empty if the table has no snapshot.
func (m metadata) lastSummary() summary {
	if len(m.Snapshots) == 0 {
		return summary{}
	}
	return m.Snapshots[len(m.Snapshots)-1].Summary
}

// summary has the counts of a snapshot.
type summary struct {
	Operation   string
	Added       float64 `json:"added-records,string"`
	Records     float64 `json:"total-records,string"`
	DataFiles   float64 `json:"total-data-files,string"`
	DeleteFiles float64 `json:"total-delete-files,string"`
	Bytes       float64 `json:"total-files-size,string"`
}
