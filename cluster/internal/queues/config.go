package queues

import (
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// starts maps the client's start positions to the engine's.
var starts = []queue.Start{
	client.QueueFromFirst: queue.StartFirst, client.QueueFromNew: queue.StartNew, client.QueueFromLast: queue.StartLast,
	client.QueueFromLastPerKey: queue.StartLastPerSubject, client.QueueFromOffset: queue.StartOffset,
	client.QueueFromTime: queue.StartTime,
}

// prefix returns the prefix that turns the topic's keys into subjects.
func (t target) prefix() string { return t.topic.Config.SubjectPrefix(t.topic.Name) }

// engineConfig translates settings. The partitions validate whatever is not specific to the client's representation.
func engineConfig(c client.QueueConfig, prefix string) (queue.Config, error) {
	if int(c.Start) >= len(starts) {
		return queue.Config{}, fault.New(fault.InvalidConfig, "start %d is unknown to this node", c.Start)
	}
	if c.Start != client.QueueFromOffset && c.StartOffset != 0 || (c.Start == client.QueueFromTime) == c.StartTime.IsZero() {
		return queue.Config{}, fault.New(fault.InvalidConfig, "the start of the queue does not go with its offset or its time").
			WithHint("set an offset only with the start at an offset, and a time with the start at a time")
	}
	if err := broker.CheckQueueTimes(fault.InvalidConfig, c.StartTime); err != nil {
		return queue.Config{}, err
	}
	out := queue.Config{
		Start: starts[c.Start], StartOffset: c.StartOffset, StartTime: c.StartTime.UTC(), AckWait: c.AckWait,
		Backoff: slices.Clone(c.Backoff), MaxDeliveries: c.MaxDeliveries, DeadLetters: c.DeadLetters, MaxOut: c.MaxOut,
	}
	for _, pattern := range c.Filters {
		switch {
		case pattern == "":
			out.Filters = append(out.Filters, string(nats.AppendSubject(nil, prefix, nil)))
		case nats.ValidFilter(pattern):
			out.Filters = append(out.Filters, prefix+pattern)
		default:
			return queue.Config{}, fault.New(fault.InvalidConfig, "%q is not a key pattern", pattern).
				WithHint("words with dots between them, * for one word, > for the rest; write a space as %%20")
		}
	}
	return out, nil
}

// changed returns a queue's current settings, with those that a client can change replaced.
func changed(has, to queue.Config) queue.Config {
	has.Filters, has.AckWait, has.Backoff = to.Filters, to.AckWait, to.Backoff
	has.MaxDeliveries, has.DeadLetters, has.MaxOut = to.MaxDeliveries, to.DeadLetters, to.MaxOut
	return has
}

// fromFirst returns the settings for a partition that was added after the queue was created.
func fromFirst(c queue.Config) queue.Config {
	c.Start, c.StartOffset, c.StartTime = queue.StartFirst, 0, time.Time{}
	return c
}

func clientConfig(c queue.Config, prefix string) client.QueueConfig {
	out := client.QueueConfig{
		Start: client.QueueStart(slices.Index(starts, c.Start)), StartOffset: c.StartOffset, StartTime: inMs(c.StartTime),
		AckWait: c.AckWait.Truncate(time.Millisecond), MaxDeliveries: c.MaxDeliveries, DeadLetters: c.DeadLetters, MaxOut: c.MaxOut,
	}
	for _, d := range c.Backoff {
		out.Backoff = append(out.Backoff, d.Truncate(time.Millisecond))
	}
	for _, filter := range c.Filters {
		out.Filters = append(out.Filters, patternOf(filter, prefix))
	}
	return out
}

// patternOf converts a subject filter to a key pattern. A NATS client may have used wildcards within the prefix. A filter that
// matches nothing after the prefix is returned unchanged.
func patternOf(filter, prefix string) string {
	if filter == string(nats.AppendSubject(nil, prefix, nil)) {
		return ""
	}
	rest := filter
	for prefix != "" && rest != ">" {
		var word, wanted string
		word, rest, _ = strings.Cut(rest, ".")
		wanted, prefix, _ = strings.Cut(prefix, ".")
		if word != wanted && word != "*" {
			return filter
		}
	}
	return rest
}

// inMs truncates a time to milliseconds, as on the wire.
func inMs(t time.Time) time.Time {
	if t.IsZero() {
		return time.Time{}
	}
	return time.UnixMilli(t.UnixMilli())
}
