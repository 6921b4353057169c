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

// starts has the engine's word for each of the client's.
var starts = []queue.Start{
	client.QueueFromFirst: queue.StartFirst, client.QueueFromNew: queue.StartNew, client.QueueFromLast: queue.StartLast,
	client.QueueFromLastPerKey: queue.StartLastPerSubject, client.QueueFromOffset: queue.StartOffset,
	client.QueueFromTime: queue.StartTime,
}

// prefix is what stands before the keys of the topic in their subjects.
func (t target) prefix() string { return t.topic.Config.SubjectPrefix(t.topic.Name) }

// engineConfig translates settings. What does not depend on the words of the client is checked by the partitions.
func engineConfig(c client.QueueConfig, prefix string) (queue.Config, error) {
	if int(c.Start) >= len(starts) {
		return queue.Config{}, fault.New(fault.InvalidConfig, "start %d is none that this member knows", c.Start)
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
			return queue.Config{}, fault.New(fault.InvalidConfig, "%q is no pattern of keys", pattern).
				WithHint("words with dots between them, * for one word, > for the rest; write a space as %%20")
		}
	}
	return out, nil
}

// changed is the settings that a queue has, with those replaced that a client can change.
func changed(has, to queue.Config) queue.Config {
	has.Filters, has.AckWait, has.Backoff = to.Filters, to.AckWait, to.Backoff
	has.MaxDeliveries, has.DeadLetters, has.MaxOut = to.MaxDeliveries, to.DeadLetters, to.MaxOut
	return has
}

// fromFirst is the settings for a partition that was added after the queue was made.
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

// patternOf is a filter of subjects as a pattern of keys. A NATS client may have put wildcards where the prefix is. A filter
// that matches nothing behind the prefix stays as it is.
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

// inMs is a time as it comes over a wire.
func inMs(t time.Time) time.Time {
	if t.IsZero() {
		return time.Time{}
	}
	return time.UnixMilli(t.UnixMilli())
}
