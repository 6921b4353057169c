package transform

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

const debeziumPackage = "io.debezium.transforms."

// openLineage leaves records unchanged, like Debezium's transform, which also reports their schemas to a lineage service.
var openLineage = connect.Transform{
	Name: "OpenLineage", Aliases: []string{debeziumPackage + "openlineage.OpenLineage"},
	Doc: "Changes no record, and sends no lineage events: it is accepted so that Debezium's files work.",
	New: func(connect.Config) (connect.Step, []connect.Problem) {
		return func(*connect.Record) (bool, error) { return true, nil }, nil
	},
}

// instead maps the classes of other products' transforms to advice on what to use here.
var instead = map[string]string{
	debeziumPackage + "Filter":                      "use Expr with filter",
	debeziumPackage + "ContentBasedRouter":          "use Expr with topic",
	debeziumPackage + "HeaderToValue":               "use Expr with set.FIELD, whose expression sees headers",
	debeziumPackage + "TimezoneConverter":           "times are in UTC; TimestampConverter writes them as text",
	debeziumPackage + "SchemaChangeEventFilter":     "remove it, since no source writes records of schema changes",
	debeziumPackage + "tracing.ActivateTracingSpan": "remove it, since no spans are recorded",
	debeziumPackage + "partitions.PartitionRouting": "the key chooses the partition, so make the key with ValueToKey",

	"io.debezium.connector.mongodb.transforms.UnwrapFromMongoDbEnvelope": "use ExtractNewDocumentState",
	"io.debezium.connector.mongodb.transforms.outbox.MongoEventRouter": "use EventRouter, with table. for collection. in its settings, " +
		"table.field.event.id=_id, and output.json=plain at the source",

	"io.confluent.connect.transforms.TombstoneHandler":   "use Filter with the predicate RecordIsTombstone",
	"io.confluent.connect.transforms.Filter$Value":       "use Expr with filter",
	"io.confluent.connect.transforms.Filter$Key":         "use Expr with filter",
	"io.confluent.connect.transforms.ExtractTopic$Value": "use Expr with topic",
	"io.confluent.connect.transforms.ExtractTopic$Key":   "use Expr with topic",
}

// Notes returns notes on accepted transform settings that do less than in Debezium, or something else. Keys are fully qualified.
func Notes(c connect.Config) (notes []connect.Problem) {
	names, _ := aliases(c, "transforms") // NewChain reports the problems
	for _, alias := range names {
		prefix := "transforms." + alias + "."
		notes = append(notes, below(prefix, notesOf(c.Below(prefix)))...)
	}
	return notes
}

func notesOf(c connect.Config) (notes []connect.Problem) {
	name := strings.TrimSpace(c["type"])
	switch kind, _ := find([]connect.Transform{openLineage, eventRouter, unwrap}, name); kind.Name {
	case openLineage.Name:
		return connect.Problemf("type", "changes nothing here: no lineage events are sent")
	case eventRouter.Name:
		for _, key := range slices.Sorted(maps.Keys(c.Below("tracing."))) {
			notes = append(notes, connect.Problemf("tracing."+key, "changes nothing here: no spans are recorded")...)
		}
	case unwrap.Name:
		if strings.HasSuffix(name, oldUnwrap) && c[deletesKey]+c[oldDeletesKey]+c[oldTombstonesKey] == "" {
			return connect.Problemf("type", "gives a null value for a deletion here, where Debezium's dropped it: %s=drop does that", deletesKey)
		}
	}
	return notes
}
