package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/tests/servers"
)

// apache appends with Apache's sink. Each run has a table of its own, and the first one is not counted.
func (b *bench) apache(ctx context.Context) {
	plugin, err := kafkaserver.Jars("iceberg-sink", "1.12.0")
	if _, _, other := connectworker.Installed(); errors.Join(err, other) != nil {
		b.out.Note("left out: %v", errors.Join(err, other))
		return
	}
	registry := servers.StartApicurio(b.TB)
	options := kafkaserver.Options{Version: "4.4.0", Fast: true, Dir: b.Dir}
	broker, err := kafkaserver.Launch(options)
	b.must(err)
	defer broker.Stop()
	options.Properties = []string{"plugin.path=" + filepath.Dir(filepath.Dir(plugin)), "plugin.discovery=hybrid_warn"}
	worker, err := connectworker.Launch(broker.Address, options)
	b.must(err)
	defer worker.Stop()

	b.awaitRegistry(ctx, registry)
	t, client := b.newTopic(ctx, broker.Address, registry, "orders", false), b.dial(broker.Address)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "control-iceberg")
	b.must(err)
	b.produce(ctx, client, t, b.records, added)
	warehouse, n := filepath.Join(b.Dir, "warehouse"), b.startNode() // DuckDB needs a catalog to start
	for i := range b.Repetitions + 1 {
		name := fmt.Sprint("run", i)
		table := filepath.Join(warehouse, "lake", name)
		alone, both := b.newCost(worker.Pid()), b.newCost(worker.Pid(), broker.Pid())
		b.must(connectworker.Create(worker.HTTP, name, b.apacheConfig(name, warehouse, broker.Address, registry)))
		var last summary
		b.await(ctx, pollTime, "Apache's table has all records", func() bool {
			b.checkStatus(worker.HTTP, name)
			last = lastSummary(table)
			alone.sample()
			both.sample()
			return int(last.Records) >= t.records
		})
		_, err := connectworker.Call(worker.HTTP, http.MethodDelete, "/connectors/"+name, nil)
		b.must(err)
		if b.check(n, fmt.Sprintf("iceberg_scan('%s')", table), t); i > 0 {
			figures := alone.figures(t.records)
			figures["table_mb"] = last.Bytes / 1e6
			b.out.Add(apacheWorker, i-1, figures)
			b.out.Add(apacheWithBroker, i-1, both.figures(t.records))
		}
	}
}

func (b *bench) apacheConfig(name, warehouse, kafka, registry string) map[string]string {
	const converter = "value.converter.apicurio.registry."
	return map[string]string{
		"connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "topics": "orders", keyInterval: millis(b.interval),
		"iceberg.tables": "lake." + name, "iceberg.tables.auto-create-enabled": "true", "iceberg.kafka.bootstrap.servers": kafka,
		"iceberg.catalog.type": "hadoop", "iceberg.catalog.warehouse": warehouse,
		"value.converter":          "io.apicurio.registry.utils.converter.AvroConverter",
		converter + "url":          strings.Replace(registry, "/ccompat/v6", "/registry/v2", 1),
		converter + "as-confluent": "true", converter + "use-id": "contentId", converter + "headers.enabled": "false",
		converter + "check-period-ms": "3600000",
	}
}

// lastSummary reads a table of a Hadoop catalog. It is empty while the table is missing or being committed.
func lastSummary(table string) summary {
	version, _ := os.ReadFile(filepath.Join(table, "metadata", "version-hint.text"))
	text, _ := os.ReadFile(filepath.Join(table, "metadata", fmt.Sprintf("v%s.metadata.json", version)))
	var m metadata
	if json.Unmarshal(text, &m) != nil {
		return summary{}
	}
	return m.lastSummary()
}
