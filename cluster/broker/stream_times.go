package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Requests about streams and their descriptions travel as JSON, between members and to NATS clients. That spells the years 0 to 9999.
func spelled(t time.Time) bool {
	year := t.UTC().Year()
	return year >= 0 && year <= 9999
}

// CheckQueueTimes refuses, with that code, a start or an end of a pause with which a queue could not be described. Whoever takes such a
// time from a client calls it before the port, which may have to send it on.
func CheckQueueTimes(code fault.Code, times ...time.Time) error {
	for _, t := range times {
		if !spelled(t) {
			return fault.New(code, "a queue cannot start in, or be paused until, the year %d", t.UTC().Year()).
				WithHint("name a time up to the year 9999")
		}
	}
	return nil
}

// recordTime is the time of a record for a description: zero where its producer has given it one that cannot be spelled.
func recordTime(t time.Time) time.Time {
	if !spelled(t) {
		return time.Time{}
	}
	return t.UTC()
}
