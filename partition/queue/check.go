package queue

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// Limits of names and settings.
const (
	MaxNameBytes   = 255
	MaxFilters     = 1024
	MaxFilterBytes = 64 << 10 // of all filters together
	MaxBackoffs    = 1024
	MaxClientBytes = 160 << 10
)

// CheckName rejects names that JetStream does not accept for a consumer, and control characters. Error: fault.InvalidConfig.
func CheckName(name string) error {
	odd := func(r rune) bool { return r <= ' ' || r == 0x7f || strings.ContainsRune(`.*>/\`, r) }
	if name == "" || len(name) > MaxNameBytes || strings.ContainsFunc(name, odd) {
		return fault.New(fault.InvalidConfig, "%.300q cannot be the name of a queue", name).
			WithHint(`give it 1 to %d bytes, without spaces, control characters and any of . * > / \`, MaxNameBytes)
	}
	return nil
}

// WithDefaults returns the settings with defaults for zero values. With a Backoff, AckWait is its first element.
func (c Config) WithDefaults() Config {
	if len(c.Backoff) > 0 {
		c.AckWait = c.Backoff[0]
	}
	c.AckWait = cmp.Or(c.AckWait, DefaultAckWait)
	c.MaxOut = cmp.Or(c.MaxOut, DefaultMaxOut)
	c.MaxWaiting = cmp.Or(c.MaxWaiting, DefaultMaxWaiting)
	return c
}

// Validate reports all problems of the settings. Error: fault.InvalidConfig.
func (c Config) Validate() error {
	var wrong []string
	check := func(ok bool, format string, args ...any) {
		if !ok {
			wrong = append(wrong, fmt.Sprintf(format, args...))
		}
	}
	filters := checkFilters(c.Filters)
	check(filters == "", "%s", filters)
	check(c.Start <= StartTime, "there is no start %d", c.Start)
	check(c.StartOffset >= 0, "the start offset is negative")
	check(c.StartOffset == 0 || c.Start == StartOffset, "it has a start offset, but does not start at an offset")
	check(c.StartTime.IsZero() != (c.Start == StartTime), "a start time goes with a start by time, and only with that")
	check(c.Acks <= AckNone, "there is no way %d to acknowledge", c.Acks)
	check(c.AckWait >= 0, "the ack wait is negative")
	check(len(c.Backoff) <= MaxBackoffs, "%d backoffs are more than %d", len(c.Backoff), MaxBackoffs)
	check(len(c.Backoff) == 0 || slices.Min(c.Backoff) >= 0, "a backoff is negative")
	check(c.MaxDeliveries >= 0, "the most deliveries are negative; 0 is no limit")
	check(c.MaxDeliveries <= 0 || len(c.Backoff) <= c.MaxDeliveries, "it has more backoffs than deliveries")
	check(c.DeadLetters == "" || config.CheckName(c.DeadLetters) == nil, "%.300q, for dead letters, is no topic name", c.DeadLetters)
	check(c.DeadLetters == "" || c.Acks != AckNone, "without acknowledgements there are no dead letters")
	check(c.MaxOut >= -1, "the most records out are below -1")
	check(c.MaxWaiting >= 0, "the most waiting takes are negative")
	check(c.Idle >= 0, "the idle time is negative")
	check(len(c.Client) <= MaxClientBytes, "the client's own settings have %d bytes, more than %d", len(c.Client), MaxClientBytes)
	if len(wrong) > 0 {
		return fault.New(fault.InvalidConfig, "the queue cannot have these settings: %s", strings.Join(wrong, "; ")).
			WithHint("change them, or leave them out for the defaults")
	}
	return nil
}

func checkFilters(filters []string) (wrong string) {
	size := 0
	for _, f := range filters {
		size += len(f)
	}
	if len(filters) > MaxFilters || size > MaxFilterBytes {
		return fmt.Sprintf("%d filters of %d bytes are more than %d or %d bytes", len(filters), size, MaxFilters, MaxFilterBytes)
	}
	for i, f := range filters {
		if !nats.ValidFilter(f) {
			return fmt.Sprintf("%.300q is no filter", f)
		}
		for _, other := range filters[:i] {
			if nats.Covers(f, other) || nats.Covers(other, f) {
				return fmt.Sprintf("one of the filters %.300q and %.300q includes the other", other, f)
			}
		}
	}
	return ""
}

// FiltersOverlap reports whether some subject passes two of the filters.
func (c Config) FiltersOverlap() bool {
	for i, f := range c.Filters {
		if slices.ContainsFunc(c.Filters[:i], func(other string) bool { return nats.Overlap(f, other) }) {
			return true
		}
	}
	return false
}

// Equal reports whether two settings mean the same. The order of filters, PausedUntil and Share do not count.
func (c Config) Equal(o Config) bool {
	c, o = c.WithDefaults(), o.WithDefaults()
	return c.fixed(o) == "" && sameSet(c.Filters, o.Filters) && c.AckWait == o.AckWait && slices.Equal(c.Backoff, o.Backoff) &&
		c.MaxDeliveries == o.MaxDeliveries && c.DeadLetters == o.DeadLetters && c.MaxOut == o.MaxOut &&
		c.MaxWaiting == o.MaxWaiting && c.Idle == o.Idle && bytes.Equal(c.Client, o.Client)
}

// CheckUpdate rejects new settings that change an immutable one. Error: fault.InvalidConfig.
func (c Config) CheckUpdate(to Config) error {
	if what := c.fixed(to); what != "" {
		return fault.New(fault.InvalidConfig, "%s can not be updated", what).WithHint("delete the queue and make it again")
	}
	return nil
}

// fixed returns the JetStream name of an immutable setting that differs.
func (c Config) fixed(o Config) string {
	switch {
	case c.Start != o.Start:
		return "deliver policy"
	case c.Transient != o.Transient:
		return "storage type"
	case c.StartOffset != o.StartOffset:
		return "start sequence"
	case !c.StartTime.Equal(o.StartTime):
		return "start time"
	case c.Acks != o.Acks:
		return "ack policy"
	}
	return ""
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// wait returns the ack wait for the delivery with this count. It is never zero; otherwise a record could be delivered to every
// waiting take at the same instant.
func (c *Config) wait(count int32) time.Duration {
	wait := c.AckWait
	if len(c.Backoff) > 0 {
		wait = c.Backoff[min(max(int(count), 1), len(c.Backoff))-1]
	}
	return max(wait, time.Millisecond)
}
