package capture

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// Foreign returns the Debezium settings that all CDC sources recognize. space is as for ReadSettings.
func Foreign(space string) []connect.Foreign {
	off := []string{"false"}
	all := []connect.Foreign{
		{Name: "database.server.name", As: "topic.prefix"},
		{Name: "heartbeat.topics.prefix", As: "topic.heartbeat.prefix"},
		{Name: "include.schema.changes", Only: off, Instead: "no topic of DDL statements is written; set it to false"},
		{Name: "provide.transaction.metadata", Only: off, Instead: "set it to false; source.txId or source.gtid names the transaction"},
		{Name: "heartbeat.action.query", Instead: "remove this setting: the source offset advances while the tables are quiet"},
		{Name: "snapshot.select.statement.overrides", Instead: "leave out rows with the transform Filter, or by a publication"},
		{Name: "snapshot.select.statement.overrides.", Instead: "leave out rows with the transform Filter, or by a publication"},
		{Name: "snapshot.include.collection.list", Instead: "set snapshot.mode=no_data, and run millstream connect snapshot for each table"},
		{Name: "skip.messages.without.change", Only: off, Instead: "drop such records with a predicate"},
		{Name: "topic.delimiter", Only: []string{"."}, Instead: "rename topics with the transform RegexRouter"},
		{Name: "topic.naming.strategy", Instead: "rename topics with the transform RegexRouter"},
		{Name: "field.name.adjustment.mode", Only: []string{"none"}, Instead: "remove this setting: each converter adjusts names for its format"},
		{Name: "sanitize.field.names", Only: off, Instead: "remove this setting: each converter adjusts names for its format"},
		{Name: "schema.name.adjustment.mode", Only: []string{"none", "avro"}, Instead: "remove this setting: schema names are valid in Avro"},
		{Name: "converters", Instead: "change types with the transforms Cast and TimestampConverter"},
		{Name: "post.processors", Instead: "remove this setting: unavailable values are read from the table by default"},
		{Name: "column.propagate.source.type", Instead: "remove this setting: schemas have logical types, precision and scale"},
		{Name: "datatype.propagate.source.type", Instead: "remove this setting: schemas have logical types, precision and scale"},
		{Name: "event.processing.failure.handling.mode", Only: []string{"fail"}, Instead: "set errors.tolerance=all for dead letters"},
	}
	for _, what := range []string{space, "table", "column"} {
		all = append(all, connect.Foreign{Name: what + ".whitelist", As: what + ".include.list"},
			connect.Foreign{Name: what + ".blacklist", As: what + ".exclude.list"})
	}
	return slices.Concat(all, connect.Unneeded(
		"schema.history.internal", "schema.history.internal.", "database.history", "database.history.", "poll.interval.ms", "max.batch.size",
		"max.queue.size", "max.queue.size.in.bytes", "snapshot.fetch.size", "snapshot.max.threads", "snapshot.delay.ms", "streaming.delay.ms",
		"snapshot.lock.timeout.ms", "snapshot.locking.mode", "snapshot.isolation.mode", "incremental.snapshot.", "errors.max.retries",
		"retriable.restart.connector.wait.ms", "database.query.timeout.ms", "connect.timeout.ms", "topic.cache.size", "custom.metric.tags",
		"internal.advanced.metrics.enable", "openlineage.", "notification.", "signal.", "read.only", "table.ignore.builtin",
	))
}

// Adapt translates Debezium's other names of snapshot modes.
func Adapt(c connect.Config) {
	if mode, ok := map[string]string{"schema_only": "no_data", "exported": "initial"}[strings.ToLower(c["snapshot.mode"])]; ok {
		c["snapshot.mode"] = mode
	}
}

// Warn returns warnings about settings that are accepted without effect, and that a user may rely on.
func Warn(given connect.Config) (problems []connect.Problem) {
	for _, key := range []string{"signal.data.collection", "signal.enabled.channels", "signal.kafka.topic"} {
		if given[key] != "" {
			problems = append(problems, connect.Problem{Key: key, Message: "signals are not read: run millstream connect snapshot instead"})
		}
	}
	return problems
}
