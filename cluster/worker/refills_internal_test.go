package worker

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Goal: a truncation ends the warning of deleted records only where it empties every table of the topic.
func TestWhichSinksKeepTruncatedRows(t *testing.T) {
	for _, c := range []struct {
		plugin, key, value string
		keeps              bool
	}{
		{iceberg.SinkName, "transforms.t.type", "RegexRouter", false},
		{iceberg.SinkName, "transforms.t.type", "TimestampRouter", true},
		{iceberg.SinkName, "mode", "append", true},
		{iceberg.SinkName, "iceberg.tables.route-field", "to", true},
		{iceberg.SinkName, "truncate.enabled", "false", true},
		{"sql-sink", "transforms.t.type", "RegexRouter", false},
		{"sql-sink", "transforms.t.type", "TimestampRouter", true},
		{"kafka-sink", "transforms.t.type", "TimestampRouter", false},
	} {
		d := &defined{}
		d.Plugin, d.Config = c.plugin, map[string]string{"truncate.enabled": "true", "transforms": "t", "transforms.t.type": "InsertHeader"}
		if d.Config[c.key] = c.value; d.mayKeepTruncatedRows() != c.keeps {
			t.Errorf("%+v", c)
		}
	}
}
