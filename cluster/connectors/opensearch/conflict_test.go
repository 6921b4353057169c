package opensearch_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/opensearch"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const confluentClass = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"

// Goal: of the records of an id in two partitions, one that is older than what was written is left out, counted and warned of; within
// one the offset counts. Method: three records with falling times.
// tests/foreign has the conflicts of versions, with a real server.
func TestTimeOrdersPartitions(t *testing.T) {
	records := []connect.Record{rec("t", `1`, `{"n":1}`), rec("t", `1`, `{"n":2}`), rec("t", `1`, `{"n":3}`)}
	for i := range records {
		records[i].Time = time.Unix(int64(100-i), 0)
	}
	records[2].Place.Number = 0
	s, requests, err := writeAndKeep(t, connect.Config{}, 200, `{"items":[{"index":{"status":201}},{"index":{"status":200}}]}`, records...)
	if err != nil || !strings.Contains(requests[0], `{"n":2}`) || strings.Contains(requests[0], `{"n":3}`) {
		t.Error(requests, err)
	}
	figures, warnings := s.(connect.Measurer).Figures(), s.(connect.Warner).Warnings()
	if figures["outdated_records"] != 1 || len(warnings) != 1 || !strings.Contains(warnings[0], "offset 7 of T/0 was not written") {
		t.Error(figures, warnings)
	}
}

// Goal: under Confluent's class name, what is not set is as there, and what is set counts. Method: one record for each setting.
func TestConfluentDefaults(t *testing.T) {
	dated := rec("t", `1`, ``)
	dated.Value.Tree = data.Object{{Name: "at", Value: time.UnixMilli(5).UTC()}}
	for _, c := range []struct {
		settings connect.Config
		record   connect.Record
		want     string // a part of the request or of the error
	}{
		{connect.Config{}, rec("t", `1`, ``), "it is a deletion"},
		{connect.Config{"behavior.on.null.values": "DELETE"}, rec("t", `1`, ``), `{"delete":`},
		{connect.Config{"write.method": "INSERT"}, rec("t", `1`, `{"op":"c","after":{}}`), `"version":7}}` + "\n" + `{"op":"c","after":{}}`},
		{connect.Config{"write.method": "UPSERT"}, rec("t", `1`, `{"a":1}`), `"_id":"1"}}` + "\n" + `{"doc_as_upsert":true,"doc":{"a":1}}`},
		{connect.Config{"topic.key.ignore": "u,t"}, rec("t", `1`, `{}`), `"_id":"T+2+7"`},
		{connect.Config{"schema.ignore": "true"}, dated, `{"at":5}`},
		{connect.Config{}, dated, `{"at":"1970-`},
	} {
		c.settings["connector.class"] = confluentClass
		if requests, err := write(t, c.settings, 200, fine, c.record); !strings.Contains(fmt.Sprint(requests, err), c.want) {
			t.Errorf("%v: %s, %v; want %s", c.settings, requests, err, c.want)
		}
	}
}

// Goal: a bad document stops a connector of Confluent's class unless its settings say otherwise, and a mapping that is not made is
// warned of. Method: settings alone.
func TestConfluentSettings(t *testing.T) {
	p := opensearch.Sink()
	for _, c := range [][3]string{
		{"schema.ignore", "true", "none"}, {"behavior.on.malformed.documents", "warn", ""}, {"drop.invalid.message", "true", ""},
	} {
		given := connect.Config{"connector.class": "ElasticsearchSinkConnector", "connection.url": "http://localhost:9200", c[0]: c[1]}
		if got := connecttest.Task(t, p, given).Config["errors.tolerance"]; got != c[2] || (p.Warn(given) == nil) != (c[0] == "schema.ignore") {
			t.Errorf("%v: tolerance %q, %v", c, got, p.Warn(given))
		}
	}
	if connect.FindForeign(p.Foreign, "type.name").Refuses("_doc") || !connect.FindForeign(p.Foreign, "data.stream.type").Refuses("logs") {
		t.Error("a setting that names the index is taken, or one that is not needed is refused")
	}
}
