package worker

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: only a sink that may keep rows by key warns of filtered changes, and it has a setting that accepts them.
func TestOnlyKeyedSinksWarnOfFilters(t *testing.T) {
	for line, want := range map[string]bool{
		"sql-sink": true, "sql-sink insert.mode=update": true, "sql-sink insert.mode=insert": false, "sql-sink pk.mode=kafka": false,
		"sql-sink filtered.changes=accept": false, "iceberg-sink mode=auto": true, "iceberg-sink mode=append": false,
		"http-sink": true, "exec-sink": true, "kafka-sink": true, "custom": true, "custom filtered.changes=accept": false,
		"file-sink": false, "s3-sink": false, "redis-sink redis.type=stream": false, "redis-sink redis.type=hash": true,
		"mongodb-sink": true, "opensearch-sink": true, "opensearch-sink topic.key.ignore=t": false,
	} {
		name, setting, _ := strings.Cut(line, " ")
		key, value, _ := strings.Cut(setting, "=")
		s := setup{plugin: connect.Plugin{Name: name}, config: connect.Config{key: value}}
		if got := s.attempt(nil, connect.Task{}).WarnsOfFiltered("t"); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}

// Goal: to accept a filter accepts no changed keys, and the reverse.
func TestEachSettingAcceptsItsOwnWarning(t *testing.T) {
	for key, want := range map[string][2]bool{"filtered.changes": {false, true}, "rekeyed.rows": {true, false}} {
		s := setup{plugin: connect.Plugin{Name: "sql-sink"}, config: connect.Config{key: "accept"}}
		if l := s.attempt(nil, connect.Task{}); [2]bool{l.WarnsOfFiltered("t"), l.WarnsOfRekeyed("t")} != want {
			t.Errorf("%s: want %v", key, want)
		}
	}
}

// Goal: the transforms learn which fields of values identify a sink's rows.
func TestIDFieldsOfSinks(t *testing.T) {
	for line, want := range map[string]string{
		"iceberg-sink iceberg.tables.default-id-columns=a,b": "a,b", "iceberg-sink iceberg.table.t.id-columns=a": "a",
		"sql-sink pk.fields=a": "a", "mongodb-sink": "_id", "mongodb-sink document.id=key": "", "http-sink pk.fields=a": "",
		"redis-sink redis.key=${key.k}:${value.after.a}:${value.b.c}": "a,b.c",
	} {
		name, setting, _ := strings.Cut(line, " ")
		key, value, _ := strings.Cut(setting, "=")
		s := setup{plugin: connect.Plugin{Name: name}, config: connect.Config{key: value}}
		if got := strings.Join(s.idFields(), ","); got != want {
			t.Errorf("%s: got %q", line, got)
		}
	}
}

// Goal: a filter of plain records warns in the sinks that may find a row's key in them.
func TestWhichSinksUpsertPlainRecords(t *testing.T) {
	for name, want := range map[string][2]bool{ // without a key, and with one
		"sql-sink": {true, true}, "redis-sink": {true, true}, "mongodb-sink": {true, true}, "iceberg-sink": {true, true},
		"opensearch-sink": {false, true}, "http-sink": {false, false},
	} {
		s := setup{plugin: connect.Plugin{Name: name}}
		if upserts := s.attempt(nil, connect.Task{}).Upserts; [2]bool{upserts(false), upserts(true)} != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}
