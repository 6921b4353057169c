//go:build integration

package connect

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A second node, which is not killed, is mirrored with a group's offset, and is written to.
var _ = scenario("kafka", func(t *testing.T, w *world) {
	other := newWorld(t)
	sendThere, flushThere := other.feed(t, "there")
	sendHere, flushHere := w.feed(t, "kafka-here")
	other.topic(t, "kafka-here")
	sent := 0
	w.underKills(t, func(int) {
		for range 10 {
			key, value := fmt.Append(nil, "k", sent%17), []byte(strconv.Itoa(sent))
			sendThere(key, value)
			sendHere(key, value)
			sent++
		}
	}, settings{
		"name": "kafka-source", "connector.class": "kafka-source", "bootstrap.servers": other.kafka, "source.topics": "there",
		"topic.prefix": "kafka-", "groups.regex": "kafka-readers", "refresh.interval.ms": "300", "tasks.max": "2",
	}, settings{"name": "kafka-sink", "connector.class": "kafka-sink", "bootstrap.servers": other.kafka, "topics": "kafka-here"})
	for range 17 { // the last task attempt learns where each partition ends
		sendThere(fmt.Append(nil, "k", sent%17), []byte(strconv.Itoa(sent)))
		sent++
	}
	flushThere()
	flushHere()
	atLeastOnce(t, sent-17, func() []int { return other.numbers(t, "kafka-here", sent-17) })
	exactlyOnce(t, sent, func() []int { return w.numbers(t, "kafka-there", sent) })

	ends, err := other.admin.ListEndOffsets(t.Context(), "there")
	succeed(t, err)
	succeed(t, other.admin.CommitAllOffsets(t.Context(), "kafka-readers", ends.Offsets()))
	await(t, func() bool {
		here, _ := w.admin.FetchOffsets(t.Context(), "kafka-readers")
		same := true
		ends.Each(func(end kadm.ListedOffset) {
			o, _ := here.Lookup("kafka-there", end.Partition)
			same = same && o.At == end.Offset
		})
		return same
	}, "the group to have read all here too")
})

// Goal: two clusters that mirror one topic of each other have each record once, and the settings of a topic are copied; a source
// on the other's NATS listener claims no stronger guarantee than it gives.
// Method: two nodes. A second record follows the first in each direction, so an echo of the first would be there before it.
func TestClustersMirrorEachOther(t *testing.T) {
	east, west := newWorld(t), newWorld(t)
	_, err := east.admin.CreateTopic(t.Context(), 5, -1, map[string]*string{"cleanup.policy": new("compact")}, "table")
	succeed(t, err)
	var send [2]func(key, value []byte)
	for i, w := range []*world{east, west} {
		send[i], _ = w.feed(t, "both")
	}
	mirror := func(from *world, topics string) settings {
		return settings{"name": "mirror", "connector.class": "kafka-source", "bootstrap.servers": from.kafka, "source.topics": topics}
	}
	east.create(t, mirror(west, "both"))
	west.create(t, mirror(east, "both,table"))
	for n := 0; n < 4; n += 2 {
		send[0]([]byte("k"), []byte(strconv.Itoa(n)))
		send[1]([]byte("k"), []byte(strconv.Itoa(n+1)))
		for _, w := range []*world{east, west} {
			exactlyOnce(t, n+2, func() []int { return w.numbers(t, "both", n+2) })
		}
	}
	east.create(t, settings{
		"name": "listen", "connector.class": "nats-source", "url": "nats://" + west.node.NATS(), "subjects": "a", "topic": "heard",
	})
	if _, status := east.call("GET", "/connectors/listen/status", nil); !bytes.Contains(status, []byte("at most once")) {
		t.Errorf("%s", status)
	}
	described, err := west.admin.DescribeTopicConfigs(t.Context(), "table")
	succeed(t, err)
	topics, err := west.admin.ListTopics(t.Context(), "table")
	succeed(t, err)
	compacted := func(c kadm.Config) bool { return c.Key == "cleanup.policy" && c.MaybeValue() == "compact" }
	if !slices.ContainsFunc(described[0].Configs, compacted) || len(topics["table"].Partitions) != 5 {
		t.Error(described, topics)
	}
}
