package client

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Delayed returns a copy of the record that no queue delivers until d after its timestamp. Consumers and groups read it at once.
// Error: fault.InvalidRecord for a negative delay, or one that is not shorter than the record's time to live.
func (r Record) Delayed(d time.Duration) (Record, error) {
	if d < 0 {
		return r, fault.New(fault.InvalidRecord, "the delay %s is negative", d).WithHint("0 is no delay")
	}
	return r.withDuration(record.HeaderDelay, d)
}

// Expiring returns a copy of the record that queues stop delivering ttl after its timestamp. Consumers and groups still read it.
// Error: fault.InvalidRecord for a time to live that is not positive, or not longer than the record's delay.
func (r Record) Expiring(ttl time.Duration) (Record, error) {
	if ttl <= 0 {
		return r, fault.New(fault.InvalidRecord, "the time to live %s is not positive", ttl).
			WithHint("a record that is to stay needs none")
	}
	return r.withDuration(record.HeaderTTL, ttl)
}

// withDuration replaces a header, or removes it if d is 0.
func (r Record) withDuration(key string, d time.Duration) (Record, error) {
	out := r
	out.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h record.Header) bool { return h.Key == key })
	if d > 0 {
		out.Headers = append(out.Headers, record.Header{Key: key, Value: []byte(wholeMs(d).String())})
	}
	if delay, ttl := out.duration(record.HeaderDelay), out.duration(record.HeaderTTL); ttl > 0 && ttl <= delay {
		return r, fault.New(fault.InvalidRecord, "a record with a delay of %s and a time to live of %s is never delivered", delay, ttl).
			WithHint("both count from its timestamp: let it live longer than it is delayed")
	}
	return out, nil
}

// duration parses a header. It returns 0 if the header is missing or not a duration.
func (r Record) duration(key string) time.Duration {
	for _, h := range r.Headers {
		if h.Key != key {
			continue
		}
		if d, ok := nats.ParseTTL(string(h.Value)); ok {
			return d
		}
	}
	return 0
}
