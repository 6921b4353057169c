package nats

import (
	"math"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// JetStream headers that are stored with a record, and take effect whenever the log is read.
const (
	HeaderMsgID       = "Nats-Msg-Id"
	HeaderRollup      = "Nats-Rollup"
	HeaderTTL         = "Nats-TTL"
	HeaderKVOperation = "KV-Operation"

	HeaderMarkerReason = "Nats-Marker-Reason" // marks that the last message of its subject was removed
	HeaderIncrement    = "Nats-Incr"          // what a message has added to its subject's counter
)

// The headers of a message schedule.
const (
	HeaderSchedule       = "Nats-Schedule" // when it is due
	HeaderScheduleTarget = "Nats-Schedule-Target"
	HeaderScheduleSource = "Nats-Schedule-Source"
	HeaderScheduleTTL    = "Nats-Schedule-TTL"
	HeaderScheduleZone   = "Nats-Schedule-Time-Zone"
	HeaderScheduleRollup = "Nats-Schedule-Rollup"
)

// The headers of a message that a schedule has fired. With the first two, a client ends a schedule.
const (
	HeaderScheduler        = "Nats-Scheduler"     // the subject of the schedule
	HeaderScheduleNext     = "Nats-Schedule-Next" // a time, or SchedulePurge
	HeaderScheduleSequence = "Millstream-Schedule-Sequence"

	SchedulePurge = "purge"
)

// HeaderValue returns the first value of a name, or nil.
func HeaderValue(headers []record.Header, name string) []byte {
	for i := range headers {
		if headers[i].Key == name {
			return headers[i].Value
		}
	}
	return nil
}

// ParseTTL reads a time to live or a delay: a duration such as "1h30m", or whole seconds. It is never negative.
func ParseTTL(s string) (time.Duration, bool) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		if n < 0 || n > math.MaxInt64/int64(time.Second) {
			return 0, false
		}
		return time.Duration(n) * time.Second, true
	}
	d, err := time.ParseDuration(s)
	return max(d, 0), err == nil && d >= 0
}

// HeaderBytes is the size of the header block that a client sends with these headers.
func HeaderBytes(headers []record.Header) int {
	if len(headers) == 0 {
		return 0
	}
	n := len("NATS/1.0\r\n\r\n")
	for _, h := range headers {
		n += len(h.Key) + len(h.Value) + len(": \r\n")
	}
	return n
}
