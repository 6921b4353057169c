//go:build integration

package connect

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/mqtt"
	"github.com/millstream-io/millstream/tests/servers"
	plugin "github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// A topic goes through the broker and into a topic again, with two tasks in each direction.
var _ = scenario("mqtt", func(t *testing.T, w *world) {
	url := "mqtt://" + servers.SharedMosquitto(t).Address
	in := plugin.Config{"url": url, "client.id": "in", "mqtt.topics": "numbers/#", "topic": "mqtt-out"}
	// A broker keeps nothing for a session that has not begun, and the sink may be quicker than the source.
	for n := range 2 {
		task := connecttest.Task(t, mqtt.Source(), in)
		task.Number, task.Count = n, 2
		succeed(t, connecttest.Read(t, mqtt.Source(), task, nil).Close())
	}
	in["name"], in["connector.class"], in["tasks.max"] = "mqtt-source", "mqtt-source", "2"
	w.topic(t, "mqtt-out")
	sent := w.numbersUnderKills(t, "mqtt-in", settings(in), settings{
		"name": "mqtt-sink", "connector.class": "mqtt-sink", "url": url, "topics": "mqtt-in", "mqtt.topic": "numbers/${key}", "tasks.max": "2",
	})
	atLeastOnce(t, sent, func() []int { return w.numbers(t, "mqtt-out", sent) })
})
