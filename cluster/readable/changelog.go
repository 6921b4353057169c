package readable

import (
	"encoding/binary"
	"encoding/json"
	"strings"
)

// The times that a row of a state store is taken to begin with: from 2001 to 2109. All of them begin with two zeros.
const (
	minRowTimeMs = 1e12
	maxRowTimeMs = 1 << 42
)

// ValueIn decodes a value of the given topic. In a changelog, it leaves out the time with which the rows of state stores begin, such as
// the states of actors. It returns nil for null.
func (d *Decoder) ValueIn(b []byte, topic string) *Payload {
	if !strings.HasSuffix(topic, "-changelog") || len(b) <= timeBytes {
		return d.Value(b)
	}
	if ms := binary.BigEndian.Uint64(b); ms < minRowTimeMs || ms >= maxRowTimeMs {
		return d.Value(b)
	}
	// Such a time also looks like a schema ID, and the changelogs of Kafka Streams have no times.
	row := b[timeBytes:]
	if !json.Valid(row) {
		if p := d.Value(b); p.SchemaID != 0 && p.Error == "" {
			return p
		}
	}
	return d.Value(row)
}
