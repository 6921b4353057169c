package iceberg

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/rest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

// The settings that Apache's sink has too.
const (
	keyTables      = "iceberg.tables"
	keyRouteField  = "iceberg.tables.route-field"
	keyDynamic     = "iceberg.tables.dynamic-enabled"
	keyIDColumns   = "iceberg.tables.default-id-columns"
	keyPartitionBy = "iceberg.tables.default-partition-by"
	keyCreate      = "iceberg.tables.auto-create-enabled"
	keyEvolve      = "iceberg.tables.evolve-schema-enabled"
	keyProperties  = "iceberg.tables.auto-create-props."
	keyCodec       = "iceberg.tables.write-props.write.parquet.compression-codec"
	keyTargetBytes = "iceberg.tables.write-props.write.target-file-size-bytes"
	keyOfTable     = "iceberg.table."
	keyInterval    = "iceberg.control.commit.interval-ms"
	keyCatalog     = "iceberg.catalog.uri"
	keyWarehouse   = "iceberg.catalog.warehouse"
)

const (
	keyMode        = "mode"
	keySchema      = "schema"
	keyTruncate    = "truncate.enabled"
	keyTypeChange  = "type.change"
	keyNumeric     = "numeric.unbounded"
	keyMaintenance = "maintenance"
	keyRetention   = "snapshot.retention.ms"
	keyBuffer      = "buffer.bytes"
	keyDismissed   = iceberg.KeyDismissed

	modeAuto   = "auto"
	modeAppend = "append"
	modeUpsert = "upsert"
)

// Sink returns the plugin iceberg-sink, which keeps topics, captured tables and views as tables of Apache Iceberg.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: iceberg.SinkName, Tables: true, Guarantee: connect.ExactlyOnce,
		Doc:     "Keeps topics, captured tables and views as Iceberg tables, with updates and deletes applied.",
		Aliases: []string{"org.apache.iceberg.connect.IcebergSinkConnector", "io.tabular.iceberg.connect.IcebergSinkConnector"},
		Keys:    slices.Concat(sinkKeys(), rest.Keys()), Foreign: foreign(),
		Validate: validate, Check: check, Advise: advise, Tasks: tasks,
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func sinkKeys() []connect.Key {
	return []connect.Key{
		{Name: keyTables, Type: connect.List, Doc: "TABLE or NAMESPACE.TABLE, for each table that gets the records; if not set, ${topic}"},
		{Name: keyMode, Default: modeAuto, Choices: []string{modeAuto, modeAppend, modeUpsert},
			Doc: "auto upserts change events, views and compacted topics, and appends other topics"},
		{Name: keySchema, Default: "auto", Choices: []string{"auto", "sql", "infer"},
			Doc: "sql reads a topic by its declaration; infer does not ask a captured database for its types"},
		{Name: keyInterval, Type: connect.Duration, Default: "60000", Min: 10, Max: 3_600_000, Doc: "how long a record waits for its commit"},
		{Name: keyIDColumns, Type: connect.List, Doc: "the columns that identify a row; if not set, the record's key"},
		{Name: keyPartitionBy, Doc: "the partitions of a new table, such as day(at),bucket(id,16), or none"},
		{Name: keyRouteField, Doc: "the field whose value chooses a record's tables"},
		{Name: keyDynamic, Type: connect.Bool, Default: "false", Doc: "that value is the name of the table"},
		{Name: keyOfTable, Prefix: true, Doc: "NAME.id-columns, NAME.partition-by and NAME.route-regex apply to one table"},
		{Name: keyCreate, Type: connect.Bool, Default: "true", Doc: "create a missing table"},
		{Name: keyEvolve, Type: connect.Bool, Default: "true", Doc: "add and widen columns"},
		{Name: keyProperties, Prefix: true, Doc: "the properties of a new table"},
		{Name: keyCodec, Default: "zstd", Choices: slices.Sorted(maps.Keys(datafile.Codecs)), Doc: "the compression of files"},
		{Name: keyTargetBytes, Type: connect.Int, Default: "134217728", Min: 1 << 16, Max: 1 << 30, Doc: "the size up to which files are merged"},
		{Name: keyTruncate, Type: connect.Bool, Default: "false",
			Doc: "true: a truncation empties the table; false: it is skipped; if not set, the table waits at a truncation"},
		{Name: keyTypeChange, Default: "wait", Choices: []string{"wait", "rename"},
			Doc: "if a column gets a type that Iceberg cannot widen to; rename keeps the earlier values in NAME_1"},
		{Name: keyNumeric, Default: "decimal", Choices: []string{"decimal", "string"},
			Doc: "the type of a new column for NUMERIC without a scale"},
		{Name: keyMaintenance, Type: connect.Bool, Default: "true", Doc: "merge files, expire snapshots and delete unreferenced files"},
		{Name: keyRetention, Type: connect.Duration, Default: "7200000", Min: 1, Doc: "how long a replaced snapshot stays readable"},
		{Name: keyBuffer, Type: connect.Int, Default: "67108864", Min: 1, Max: 1<<31 - 1, Doc: "the buffer of a task for all its tables"},
		{Name: keyDismissed, Type: connect.List, Doc: "the IDs of the warnings that you accept"},
	}
}

func foreign() []connect.Foreign {
	return append(connect.Unneeded("iceberg.control.", "iceberg.kafka.", "iceberg.connect.group-id", "iceberg.coordinator.", "iceberg.catalog",
		"iceberg.catalog.io-impl", "iceberg.tables.schema-force-optional", "iceberg.tables.write-props.", "iceberg.hadoop.",
		"iceberg.hadoop-conf-dir"),
		connect.Foreign{Name: "iceberg.tables.upsert-mode-enabled", As: keyMode,
			Values: map[string]string{"true": modeUpsert, "false": modeAuto}},
		connect.Foreign{Name: "iceberg.tables.cdc-field",
			Instead: "remove it, and the transform that sets that field: the sink reads change events"},
		connect.Foreign{Name: "iceberg.tables.default-commit-branch", Only: []string{"main"}, Instead: "remove it: the sink commits to main"},
		connect.Foreign{Name: "iceberg.tables.schema-case-insensitive", Only: []string{"false"},
			Instead: "give the fields the names of the columns with the transform ReplaceField"},
		connect.Foreign{Name: "iceberg.tables.write-props.write.format.default", Only: []string{"parquet"},
			Instead: "remove it: files are Parquet"},
		connect.Foreign{Name: "iceberg.catalog.catalog-impl", Only: []string{"org.apache.iceberg.rest.RESTCatalog"},
			Instead: "use a REST catalog, or the built-in one"})
}

func validate(c connect.Config) []connect.Problem {
	_, problems := newRouter(c, "")
	add := func(key, message string) { problems = append(problems, connect.Problem{Key: key, Message: message}) }
	for _, key := range slices.Sorted(maps.Keys(c)) {
		ofTable := strings.HasPrefix(key, keyOfTable)
		switch property, isProperty := strings.CutPrefix(key, keyProperties); {
		case key == keyPartitionBy, ofTable && strings.HasSuffix(key, ".partition-by"):
			if _, err := parsePartitions(c[key]); err != nil {
				add(key, err.Error())
			}
		case key == keyIDColumns, ofTable && strings.HasSuffix(key, ".id-columns"):
			if c[keyMode] == modeAppend {
				add(key, "is of no use where mode is append")
			}
		case ofTable && !strings.HasSuffix(key, ".route-regex"):
			add(key, "is none of a table's id-columns, partition-by and route-regex")
		case isProperty && (strings.HasPrefix(property, "millstream.") || property == "format-version"):
			add(key, "is a property that the sink sets itself")
		}
	}
	return append(problems, rest.Validate(c)...)
}

// tasks gives each table one writer. Only the topic's own name is known to lead to a table of its own.
func tasks(c connect.Config, limit int) int {
	if !isOwnTablePerTopic(c) {
		return 1
	}
	if topics := len(c.List("topics")); topics > 0 {
		return min(limit, topics)
	}
	return limit
}

func servicesOf(t connect.Task) (*iceberg.Services, error) {
	if s, ok := t.Services.(*iceberg.Services); ok {
		return s, nil
	}
	return nil, connect.Fatal(errors.New("the plugin runs only on a node, under its own name"))
}

func openCatalog(ctx context.Context, t connect.Task) (iceberg.Catalog, error) {
	if rest.Configured(t.Config) {
		return rest.Open(ctx, t)
	}
	s, err := servicesOf(t)
	if err != nil {
		return nil, err
	}
	return s.Catalog()
}

func check(ctx context.Context, t connect.Task) []connect.Problem {
	if rest.Configured(t.Config) {
		return rest.Check(ctx, t)
	}
	if _, problems := newRouter(t.Config, t.Connector); problems != nil {
		return problems
	}
	catalog, err := openCatalog(ctx, t)
	if err != nil {
		return connect.Problemf(keyCatalog, "is not set, and %v", err)
	}
	_ = catalog.Close() // nothing was written
	return nil
}

func advise(_ context.Context, t connect.Task) []connect.Problem {
	if s, err := servicesOf(t); err == nil && s.Encrypted {
		return connect.Problemf("connector.class", "the node encrypts its objects, but not the files of Iceberg tables, which other programs "+
			"have to read: encrypt their bucket or disk")
	}
	return nil
}
