//go:build integration

package connect

import (
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// A topic goes through a stream and into a topic again, with two tasks in each direction.
var _ = scenario("redis", func(t *testing.T, w *world) {
	url := "redis://" + servers.SharedRedis(t).Address
	w.topic(t, "redis-out")
	sent := w.numbersUnderKills(t, "redis-in",
		settings{"name": "redis-sink", "connector.class": "redis-sink", "url": url, "topics": "redis-in", "tasks.max": "2"},
		settings{
			"name": "redis-source", "connector.class": "redis-source", "url": url, "streams": "redis-in", "topic": "redis-out",
			"key.field": "key", "value.field": "value", "tasks.max": "2",
		})
	atLeastOnce(t, sent, func() []int { return w.numbers(t, "redis-out", sent) })
})
