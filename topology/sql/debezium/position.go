package debezium

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// LogPosition orders the change events that an external Debezium writes within one millisecond: by PostgreSQL's lsn, or by MySQL's
// file, pos and row. An update of the key has one position, so its delete comes first. It is zero for any other value.
func (f *Format) LogPosition(topic string, value []byte) (at [3]uint64) {
	if value == nil {
		return at
	}
	value, err := f.plain(topic, value)
	if err != nil {
		return at
	}
	e := split(value)
	p := jsonscan.New(e.source)
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		switch name, raw := p.Name(), p.Value(1); name {
		case "file":
			at[0] = lastNumber(raw)
		case "lsn", "pos":
			at[1] = lastNumber(raw)
		case "row":
			at[2] = lastNumber(raw) << 1
		}
	}
	if at[1] != 0 && e.op != change.OpDelete {
		at[2]++
	}
	return at
}

// Rerouted reports whether a change event names a table, and is in another topic than PREFIX.SCHEMA.TABLE.
func (f *Format) Rerouted(topic string, value []byte) bool {
	var from struct{ DB, Schema, Table string }
	value, err := f.plain(topic, value)
	if err != nil || json.Unmarshal([]byte(split(value).source), &from) != nil || from.Table == "" {
		return false
	}
	return !strings.HasSuffix(topic, change.Topic(cmp.Or(from.Schema, from.DB)+"."+from.Table))
}

// lastNumber reads 7, "7" and "binlog.000007", and returns 0 for other JSON.
func lastNumber(raw string) uint64 {
	n, _ := strconv.ParseUint(strings.Trim(raw[strings.LastIndexByte(raw, '.')+1:], `"`), 10, 64)
	return n
}
