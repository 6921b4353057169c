package worker

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a truncation ends the warning of deleted records only where it empties every table of the topic. No history is to be emptied.
func TestWhichSinksKeepTruncatedRows(t *testing.T) {
	for _, c := range []struct {
		plugin, key, value string
		keeps, hasHistory  bool
	}{
		{iceberg.SinkName, "transforms.t.type", "RegexRouter", false, false},
		{iceberg.SinkName, "transforms.t.type", "TimestampRouter", true, true},
		{iceberg.SinkName, "topics", "a,b", true, false},
		{iceberg.SinkName, "mode", "append", true, true},
		{iceberg.SinkName, "iceberg.tables.route-field", "to", true, true},
		{iceberg.SinkName, "truncate.enabled", "false", true, false},
		{"sql-sink", "transforms.t.type", "RegexRouter", false, false},
		{"sql-sink", "transforms.t.type", "TimestampRouter", true, true},
		{"sql-sink", "insert.mode", "insert", true, true},
		{"kafka-sink", "transforms.t.type", "TimestampRouter", false, false},
	} {
		d := &defined{}
		d.Plugin, d.Config = c.plugin, map[string]string{
			"topics": "a", "iceberg.tables": "all", "truncate.enabled": "true", "transforms": "t", "transforms.t.type": "InsertHeader",
		}
		d.Config[c.key] = c.value
		hasHistory := (&setup{plugin: connect.Plugin{Name: c.plugin}, config: d.Config}).keepsHistory(d)
		if keeps := hasHistory || d.mayKeepTruncatedRows(); keeps != c.keeps || hasHistory != c.hasHistory {
			t.Errorf("%+v", c)
		}
	}
}
