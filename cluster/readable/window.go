package readable

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/window"
)

const (
	timeBytes = 8
	// maxDistanceMs is how far a window's bounds may be from its record's timestamp: a calendar year and a grace period.
	maxDistanceMs = 400 * 24 * 60 * 60 * 1000
	// maxTimeMs is the end of the year 9999, the last that RFC 3339 can write.
	maxTimeMs = 253402300799999
)

// Window is the window of a key, in UTC. Only the key of a session has its end.
type Window struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end,omitzero"`
}

// String returns the start, or the ISO 8601 interval start/end.
func (w *Window) String() string {
	if w.End.IsZero() {
		return w.Start.Format(time.RFC3339Nano)
	}
	return w.Start.Format(time.RFC3339Nano) + "/" + w.End.Format(time.RFC3339Nano)
}

// splitWindow returns a nil window for a key that has none. In a topic the window follows the key, as in Kafka Streams: its
// start, or the end and the start of a session. A changelog has the row keys of its state store.
func splitWindow(b []byte, topic string, timestampMs int64) (key []byte, _ *Window) {
	near := func(ms int64) bool {
		return ms >= 0 && ms <= maxTimeMs && ms-maxDistanceMs <= timestampMs && timestampMs <= ms+maxDistanceMs
	}
	utc := func(ms int64) time.Time { return time.UnixMilli(ms).UTC() }
	if strings.HasSuffix(topic, "-changelog") {
		if key, start, err := window.SplitSessionKey(b); err == nil && near(start) {
			return key, &Window{Start: utc(start)}
		}
		if start, key, err := window.SplitKey(b); err == nil && len(key) > 0 && near(start) {
			return key, &Window{Start: utc(start)}
		}
	}
	key, start, ok := cutTime(b)
	if !ok || !near(start) {
		return b, nil
	}
	if sessionKey, end, ok := cutTime(key); ok && near(end) && start <= end {
		return sessionKey, &Window{Start: utc(start), End: utc(end)}
	}
	return key, &Window{Start: utc(start)}
}

// cutTime removes a time from the end of b, if that leaves something.
func cutTime(b []byte) (rest []byte, ms int64, ok bool) {
	at := len(b) - timeBytes
	if at <= 0 {
		return b, 0, false
	}
	return b[:at], int64(binary.BigEndian.Uint64(b[at:])), true
}
