package random

import (
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/topologytest"
)

func formats() format.Formats {
	all := format.BuiltIn()
	all[source.DebeziumFormat] = debezium.New(convert.Auto(nil))
	return all
}

// capturedTable writes the changes of a table as a connector does.
type capturedTable struct {
	rows     map[string][]byte
	position int
}

// capture makes some of the tables captured ones.
func capture(r dice, sources []source.Source) map[string]*capturedTable {
	tables := map[string]*capturedTable{}
	for i, s := range sources {
		if s.Table && r.percent(50) {
			sources[i].KeyFormat, sources[i].ValueFormat = source.DebeziumFormat, source.DebeziumFormat
			tables[s.Name] = &capturedTable{rows: map[string][]byte{}}
		}
	}
	return tables
}

// records returns a change, or in its place a truncation and all rows that remain. c may be nil.
func (c *capturedTable) records(r dice, change record.Record) []record.Record {
	all := []record.Record{change}
	if c == nil {
		return all
	}
	if c.rows[string(change.Key)] = change.Value; change.Value == nil {
		if delete(c.rows, string(change.Key)); r.percent(40) {
			all[0].Key, all[0].Value = nil, []byte(`{"op":"t","source":{}}`)
			for _, key := range slices.Sorted(maps.Keys(c.rows)) {
				all = append(all, record.Record{Key: []byte(key), Value: c.rows[key], TimestampMs: change.TimestampMs})
			}
		}
	}
	c.position++
	for i := range all {
		all[i].Headers = []record.Header{{Key: origin.Header, Value: fmt.Appendf(nil, "db:log@%d.%d.1", c.position, i+1)}}
	}
	return all
}

// grow gives a source one more partition. The timestamps of declared tables are random, so their keys must not move.
func (v *runningView) grow(r dice) error {
	s := oneOf(r, v.Sources...)
	if s.Table && !s.Hashed && s.ValueFormat != source.DebeziumFormat || v.partitions[s.Topic] == MaxPartitions {
		return nil
	}
	if v.partitions[s.Topic]++; v.Outgrown() {
		if err := v.compile(); err != nil {
			return err
		}
	}
	v.driver.Grow(s.Topic, v.partitions[s.Topic], v.Topology)
	return nil
}

func (v *runningView) cluster() dataflow.Cluster {
	return dataflow.Cluster{Upgraded: func() bool { return true }, Partitions: func(topic string) int { return v.partitions[topic] }}
}

// send writes the partitions of a table in a random order.
func (v *runningView) send(r dice, topic string, records []record.Record) {
	s, n := v.Sources[slices.IndexFunc(v.Sources, func(s source.Source) bool { return s.Topic == topic })], v.partitions[topic]
	if !s.Table {
		topologytest.SendRaw(v.driver, topic, records...)
		return
	}
	if s.Hashed { // see dataflow.Options.SinkPartitions
		n = s.Partitions
	}
	parts := make([][]record.Record, n)
	for _, one := range records {
		var p record.Partition
		if one.Key != nil {
			p = record.PartitionFor(one.Key, n)
		}
		parts[p] = append(parts[p], one)
	}
	for _, p := range r.Perm(n) {
		topologytest.SendRawTo(v.driver, topic, p, parts[p]...)
	}
}
