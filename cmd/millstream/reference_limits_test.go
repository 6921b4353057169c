//go:build node || integration

package main

import (
	"fmt"
	"testing"

	"github.com/dustin/go-humanize"

	"github.com/millstream-io/millstream/cluster/gateway/grpc"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	natsgateway "github.com/millstream-io/millstream/cluster/gateway/nats"
	natsrouter "github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/reference"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: the numbers on the page of limits are those of the code. Method: generate the page from the constants, and compare.
func TestReferenceOfLimits(t *testing.T) {
	p := reference.New("Limits", "the constants that cmd/millstream/reference_limits_test.go names")
	p.Paragraph(`This page has the limits that users meet most, and links to the pages with the rest. A limit is fixed unless it names a
[setting](settings.md). Those marked "or less" shrink on a node with little memory: see [Sizing](../operate/sizing.md) and
[Memory](../operate/memory.md). The [README](../../README.md) lists what Millstream does not support.`)
	for _, s := range limitSections {
		p.Heading(2, s.title)
		p.Table("item, limit", s.rows)
		p.Paragraph(s.more)
	}
	p.Keep(t, referenceFolder+"limits.md")
}

func count(n int64) string { return humanize.Comma(n) }

// size writes a number of bytes without rounding.
func size(n int64) string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if one := int64(1) << (30 - 10*i); n%one == 0 {
			return count(n/one) + " " + unit
		}
	}
	return count(n) + " bytes"
}

const orLess = ", or less"

var limitSections = []struct {
	title string
	rows  [][]string
	more  string
}{
	{"Topics and records", [][]string{
		{"topic name", size(config.MaxNameBytes)},
		{"partitions of a topic", count(placement.MaxPartitions)},
		{"replicas on a node", count(placement.MaxReplicasPerMember) + orLess},
		{"a batch as it is stored",
			size(config.DefaultMaxMessageBytes) + "; `max.message.bytes` raises it up to " + size(config.MaxMaxMessageBytes)},
		{"a batch after decompression", size(record.MaxDecompressedBytes) + orLess},
		{"idempotent producers that a partition remembers", count(producer.MaxProducers)},
		{"open transactions in a partition", count(producer.MaxOpen)},
		{"aborted transactions in a partition's log", count(producer.MaxAborted)},
	}, "More: [transactions](../clients/transactions.md), [tiered storage](../operate/tiered-storage.md), " +
		"[backups](../operate/backups.md),\n" +
		"[mirrors](../operate/mirrors.md), [recorded losses](../operate/losses.md)."},
	{"Listeners", [][]string{
		{"Kafka connections", count(kafka.DefaultMaxConnections) + orLess},
		{"a Kafka Produce request", size(kafka.DefaultMaxFrameBytes)},
		{"gRPC connections", count(grpc.DefaultMaxConnections) + orLess},
		{"gRPC calls and streams", count(grpc.DefaultMaxStreams) + ", and " + count(grpc.DefaultConnStreams) + " on one connection"},
		{"a gRPC request", size(grpc.MaxMessageBytes)},
		{"NATS connections", count(natsgateway.DefaultMaxConnections) + orLess},
		{"a NATS message with its headers", size(nats.MaxPayloadBytes)},
		{"NATS subscriptions of a connection", count(natsrouter.DefaultConnectionSubscriptions) + orLess},
		{"NATS subscriptions on a node", count(natsrouter.DefaultMemberSubscriptions) + orLess},
		{"PostgreSQL connections", count(postgres.DefaultMaxConnections) + orLess},
		{"a request body of the HTTP API", size(router.MaxBodyBytes)},
	}, "More: [overload and slow clients](../operate/operating.md), [Kafka](../clients/kafka.md), [gRPC](../clients/embedding.md),\n" +
		"[NATS](../clients/nats.md), [PostgreSQL](../sql/postgres.md), [HTTP API](../clients/http.md), [REST proxy](../clients/rest-proxy.md)."},
	{"Groups, queues and streams", [][]string{
		{"groups with settings", count(config.MaxConfiguredGroups) + ", with ids of up to " + size(config.MaxConfiguredGroupNameBytes)},
		{"metadata of a committed offset", count(group.MaxMetadataChars) + " characters"},
		{"queue name", size(queue.MaxNameBytes)},
		{"filters of a queue", count(queue.MaxFilters) + ", and " + size(queue.MaxFilterBytes) + " together"},
		{"subjects bound to a stream", count(config.MaxSubjects)},
		{"sources of a stream", count(config.MaxSources)},
	}, "More: [consumer groups](../clients/consumer-groups.md), [share groups](../clients/share-groups.md), " +
		"[queues](../clients/queues.md),\n" +
		"[JetStream](../clients/nats.md)."},
	{"Schemas", [][]string{
		{"a schema", size(schema.MaxSchemaBytes)},
		{"subject name", size(schema.MaxSubjectBytes)},
		{"versions that a schema references", count(schema.MaxReferenced) + ", and " + size(schema.MaxReferencedBytes)},
		{"all versions in the registry", count(schema.MaxVersions) + " and " + size(schema.MaxBytes) + orLess},
	}, "More: [schemas](../clients/schemas.md)."},
	{"Topologies and actors", [][]string{
		{"a key in a state store", size(state.MaxRowKeyBytes)},
		{"a value in a state store", size(state.MaxRowValueBytes) + "; its changelog record must also fit into a batch"},
		{"actor id", size(mailbox.MaxIDBytes)},
		{"state of an actor", size(mailbox.MaxStateBytes)},
		{"an actor's message, reply or emitted record", size(mailbox.MaxMessageBytes)},
		{"timers of an actor", count(mailbox.MaxTimers)},
		{"sends, emits and timer changes for one message", count(mailbox.MaxFanOut) + ", and " + size(mailbox.MaxEffectBytes)},
		{"request id of a call", size(call.MaxRequestIDBytes)},
		{"time-out of a call", fmt.Sprintf("%v minutes", call.MaxTimeout.Minutes())},
	}, "More: [event time](../process/event-time.md), [actors](../process/actors.md), [calls](../process/actor-calls.md),\n" +
		"[workers](../process/worker-protocol.md)."},
	{"SQL", [][]string{
		{"persistent queries in a cluster", count(statements.DefaultQueries) + " (`sql.max_queries`)"},
		{"tasks of a persistent query", count(statements.DefaultTasks) + " (`sql.query_tasks`)"},
		{"state of a persistent query", size(statements.DefaultStateBytes) + " (`sql.query_state_bytes`)"},
		{"client queries on a node", count(transient.DefaultSessions) + " (`sql.max_sessions`)"},
		{"state of a client query", size(transient.DefaultSessionBytes) + orLess + " (`sql.session_bytes`)"},
		{"duration of a client query", fmt.Sprintf("%v hours (`sql.session_time`)", transient.DefaultSessionTime.Hours())},
		{"rows of a table query without a key or `LIMIT`", count(transient.DefaultScanRows) + " (`sql.scan_rows`)"},
		{"text of a request", size(syntax.MaxText)},
		{"columns", count(source.MaxColumns)},
		{"digits of a `DECIMAL`", count(row.MaxPrecision)},
		{"result of a function", size(expr.MaxResultBytes)},
	}, "More: [queries](../sql/queries.md), [views](../sql/views.md), [changing rows](../sql/writes.md), [functions](../sql/functions.md),\n" +
		"[captured tables](../sql/captured.md)."},
	{"Connectors", [][]string{
		{"connectors in a cluster", count(worker.DefaultConnectors) + " (`connect.max_connectors`)"},
		{"tasks of a connector", count(worker.DefaultTasks) + " (`connect.max_tasks`)"},
		{"stored definition of a connector", size(definition.MaxBytes)},
	}, "More: the page of [each connector](../README.md#connect), and the ranges of [their settings](connectors.md)."},
	{"Security", [][]string{
		{"users", count(permit.MaxUsers)},
		{"ACLs", count(permit.MaxRules)},
		{"quotas", count(permit.MaxQuotas)},
		{"all of these together", size(permit.MaxBytes)},
		{"user name", size(permit.MaxUserBytes)},
	}, "More: [security](../operate/security.md)."},
	{"Metrics", [][]string{
		{"partitions with series of their own", count(observe.DefaultMaxPartitions)},
		{"applications", count(appmetrics.MaxApps)},
		{"sub-topologies", count(appmetrics.MaxSubs)},
		{"operators and topics of applications", count(appmetrics.MaxAppParts)},
	}, "These count for each node. The rest is summed under `(other)`. More: [Operating](../operate/operating.md),\n" +
		"[logs and metrics](../operate/logs-and-metrics.md)."},
}
