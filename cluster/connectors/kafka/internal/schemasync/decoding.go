package schemasync

// Another registry may have the same subjects and IDs, such as that of a test site. So one record of each sampled ID is decoded.

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/state/schema"
)

const (
	// payloadBytes bounds the payloads that wait for a review, of all topics together.
	payloadBytes = 16 << 20
	// decodingTime bounds the parsing and decoding of one review.
	decodingTime = 5 * time.Second
)

// windowBytes are the lengths of what Kafka Streams and ksqlDB append to the key of a window.
var windowBytes = []int{8, 12, 16}

// payload is what follows the schema ID in a key or a value. The zero value is none.
type payload struct {
	bytes []byte
	isKey bool
}

func payloadOf(framed []byte, isKey bool) payload {
	return payload{bytes.Clone(framed[prefixBytes:]), isKey}
}

// payloadRoom counts the bytes of the payloads that are kept. It is safe for concurrent use.
type payloadRoom struct{ used atomic.Int64 }

// exchange reports whether a payload may replace another.
func (r *payloadRoom) exchange(old, next payload) bool {
	growth := int64(len(next.bytes) - len(old.bytes))
	if r.used.Add(growth) > payloadBytes && growth > 0 {
		r.used.Add(-growth)
		return false
	}
	return true
}

// decoder decodes payloads with the schemas of a snapshot. It parses each once.
type decoder struct {
	languages map[schema.Type]schema.Language
	content   *content
	find      func(schema.Reference) (schema.Schema, error) // nil until the first payload
	parsed    map[schema.ID]schema.Transcoder
}

// rejects is false if the schema cannot be parsed, which has a warning of its own.
func (d *decoder) rejects(id schema.ID, p payload) bool {
	t, known := d.parsed[id]
	if !known {
		at := slices.IndexFunc(d.content.Versions, func(v schema.Version) bool { return v.ID == id })
		if at < 0 {
			return false
		}
		if d.find == nil {
			d.find, d.parsed = referencesOf(d.content), map[schema.ID]schema.Transcoder{}
		}
		s := d.content.Versions[at].Schema
		t, _ = parse(d.languages[s.Type], s, d.find).(schema.Transcoder)
		d.parsed[id] = t
	}
	fitsWithout := func(n int) bool { return n <= len(p.bytes) && fits(t, p.bytes[:len(p.bytes)-n]) }
	isWindow := func() bool { return p.isKey && slices.ContainsFunc(windowBytes, fitsWithout) }
	return t != nil && !fitsWithout(0) && !isWindow()
}

// fits is stricter than a reader where it can be: any JSON can be read, and so can most Protobuf messages of another type.
func fits(t schema.Transcoder, payload []byte) bool {
	if strict, ok := t.(interface{ Fits(payload []byte) bool }); ok {
		return strict.Fits(payload)
	}
	_, err := t.PayloadJSON(payload)
	return err == nil
}
