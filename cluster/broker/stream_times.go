package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// encodable reports whether JSON can encode a time: the years 0 to 9999. Stream requests and descriptions are sent as JSON, both
// between nodes and to NATS clients.
func encodable(t time.Time) bool {
	year := t.UTC().Year()
	return year >= 0 && year <= 9999
}

// CheckQueueTimes rejects, with the given code, a start time or an end of a pause that JSON cannot encode. A gateway calls it
// before the port, which may have to forward the time to another node.
func CheckQueueTimes(code fault.Code, times ...time.Time) error {
	for _, t := range times {
		if !encodable(t) {
			return fault.New(code, "a queue cannot start in, or be paused until, the year %d", t.UTC().Year()).
				WithHint("name a time up to the year 9999")
		}
	}
	return nil
}

// recordTime returns the timestamp of a record for a description, or zero if JSON cannot encode it.
func recordTime(t time.Time) time.Time {
	if !encodable(t) {
		return time.Time{}
	}
	return t.UTC()
}
