package index

import (
	"bytes"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxSubjectBytes is the longest subject, and the longest LastID, that the index keeps as it is. The end of a longer one is
// replaced by a digest: it stays distinct from all others, but wildcards do not see the tokens there.
const MaxSubjectBytes = nats.ShortBytes

// StoredBytes is what a record counts for in Bytes and MaxBytes: as much as in the file store of a NATS server. headerBytes is
// nats.HeaderBytes, 0 without headers.
func StoredBytes(subjectBytes, headerBytes, valueBytes int) int64 {
	n := int64(storedOverhead + min(subjectBytes, MaxSubjectBytes) + headerBytes + valueBytes)
	if headerBytes > 0 {
		n += headersOverhead
	}
	return n
}

const (
	storedOverhead  = 30 // length, sequence, time, length of the subject, checksum
	headersOverhead = 4
)

// fact is the metadata of one record. It does not depend on limits, so the cache stays valid when they change.
type fact struct {
	ms    int64
	size  uint32 // of headers and value
	at    uint16 // offset within the block
	slot  uint16 // of its subject among the block's names
	extra uint16 // its index among the block's extras, if flags has one of hasExtra
	flags flags
}

type flags uint8

// These are stored in the cache.
const (
	hasHeaders flags = 1 << iota
	hasID
	hasTTL
	hasDelay
	immortal // Nats-TTL: never
	rollsSubject
	rollsAll
	isMarker // or the purge of a key. Blocks that builds without markers have cached lack it, which costs one marker too many.

	hasExtra = hasID | hasTTL | hasDelay
)

// extra is the metadata that few records have. Durations are 0 for none.
type extra struct {
	id                        digest
	ttlMs, natsTTLMs, delayMs int64
}

func (f *fact) stored(subject string) int64 {
	n := storedOverhead + int64(len(subject)) + int64(f.size)
	if f.flags&hasHeaders != 0 {
		n += headersOverhead
	}
	return n
}

// read returns the facts of a record and its message id, and leaves its subject in x.name. The first occurrence of a repeated
// header wins, and an invalid header is ignored.
func (x *Index) read(r *record.Record) (f fact, more extra, id []byte) {
	x.name = nats.Shorten(nats.AppendSubject(x.name[:0], x.options.Prefix, r.Key))
	f = fact{ms: r.TimestampMs, size: uint32(len(r.Value))}
	if len(r.Headers) == 0 {
		return f, more, nil
	}
	f.size += uint32(nats.HeaderBytes(r.Headers))
	var rollup, natsTTL, ttl, delay, reason, operation []byte
	for i := len(r.Headers) - 1; i >= 0; i-- {
		switch h := &r.Headers[i]; h.Key {
		case nats.HeaderMsgID:
			id = h.Value
		case nats.HeaderRollup:
			rollup = h.Value
		case nats.HeaderTTL:
			natsTTL = h.Value
		case record.HeaderTTL:
			ttl = h.Value
		case record.HeaderDelay:
			delay = h.Value
		case nats.HeaderMarkerReason:
			reason = h.Value
		case nats.HeaderKVOperation:
			operation = h.Value
		}
	}
	more = extra{ttlMs: spanMs(ttl), natsTTLMs: spanMs(natsTTL), delayMs: spanMs(delay)}
	if len(id) > 0 {
		more.id = digestOf(id)
	}
	if len(id) > MaxSubjectBytes {
		id = nats.Shorten(bytes.Clone(id))
	}
	f.flags = hasHeaders | hasID.when(len(id) > 0) | hasTTL.when(more.ttlMs > 0 || more.natsTTLMs > 0) |
		hasDelay.when(more.delayMs > 0) | immortal.when(bytes.EqualFold(natsTTL, []byte("never"))) |
		rollsSubject.when(bytes.EqualFold(rollup, []byte("sub"))) | rollsAll.when(bytes.EqualFold(rollup, []byte("all"))) |
		isMarker.when(len(reason) > 0 || string(operation) == "PURGE")
	return f, more, id
}

func (f flags) when(so bool) flags {
	if so {
		return f
	}
	return 0
}

// spanMs reads a duration, rounded up; 0 for none.
func spanMs(text []byte) int64 {
	if len(text) == 0 {
		return 0
	}
	d, ok := nats.ParseTTL(string(text))
	if !ok || d <= 0 {
		return 0
	}
	return int64((d-1)/time.Millisecond) + 1
}

func clipped(name string) string {
	if len(name) <= MaxSubjectBytes {
		return name
	}
	return string(nats.Shorten([]byte(name)))
}
