package restproxy

import (
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

func isNull(text []byte) bool { return len(text) == 0 || string(text) == "null" }

// deadline is the deadline for a request to the port. A streaming request has none of its own.
func (c *call) deadline() time.Time {
	if t, ok := c.Context().Deadline(); ok {
		return t
	}
	return time.Now().Add(router.DefaultTimeout)
}

func topicResource(name string) access.Resource {
	return access.Resource{Kind: access.Topic, Name: name}
}

func (c *call) topicNamed(name string) (broker.Topic, error) {
	return c.Port.Topic(c.Who, broker.TopicRef{Name: name})
}

func (c *call) topicOfPath() (broker.Topic, error) { return c.topicNamed(c.PathValue("topic")) }

// partitionOfPath returns the partition in the path. missing is the error code for a number that the topic does not have.
func (c *call) partitionOfPath(missing code) (broker.Topic, record.Partition, error) {
	t, err := c.topicOfPath()
	if err != nil {
		return t, 0, err
	}
	p, err := partitionIn(t.Name, len(t.Partitions), c.PathValue("partition"), missing)
	return t, p, err
}

func partitionIn(topic string, count int, number string, missing code) (record.Partition, error) {
	n, err := strconv.Atoi(number)
	if err != nil || n < 0 || n >= count {
		return 0, refuse(missing, "topic %q has no partition %.20s; it has %d, numbered from 0", topic, number, count)
	}
	return record.Partition(n), nil
}

// number parses an integer parameter of the query.
func (c *call) number(name string, otherwise int64) (int64, error) {
	text := c.URL.Query().Get(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, refuse(badRequest, "%s is %.40q; it must be a whole number", name, text)
	}
	return n, nil
}

// each converts all items. Its result is never nil, so that JSON has a list.
func each[A, B any](all []A, convert func(A) B) []B {
	out := make([]B, len(all))
	for i, a := range all {
		out[i] = convert(a)
	}
	return out
}

// orNull is nil for the zero value.
func orNull[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}
