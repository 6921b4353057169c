//go:build node || integration

package api_test

import (
	"net/http"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/observe/live"
)

const groupHistory = "history?kind=group&name=a%2Fb"

// Goal: the feed has a topic's size and retention and the node's usage, and the history's route checks its parameters. Method: the size
// is compared with the one that the topic's route measures.
func TestSizesAndUsage(t *testing.T) {
	t.Parallel()
	r := startLive(t, nil)
	_, err := r.Client().CreateTopic(t.Context(), client.NewTopic{
		Name: "day", Partitions: 2, Configs: map[string]string{"retention.ms": "86400000", "cleanup.policy": "compact,delete"},
	})
	check(t, err)
	r.lagging(1)
	var topic struct{ Partitions []struct{ Bytes int64 } }
	r.get("topics/t", http.StatusOK, &topic)
	s := r.view().until(facts{
		"the size is measured": func(s live.State) bool {
			return s.Topics["t"].Bytes > 0 && s.Topics["t"].Bytes == topic.Partitions[0].Bytes
		},
		"the node has a usage": func(s live.State) bool { return s.Members["1"].CPU >= 0 && s.Members["1"].MemoryBytes > 1<<20 },
		"the lag has an age":   func(s live.State) bool { return s.Groups["a/b"].LagSinceMs > 0 },
	})
	if got := s.Topics["day"]; got.RetentionMs != 86400000 || got.RetentionBytes != -1 || !got.Compacted {
		t.Errorf("topic: %+v", got)
	}
	var node, none live.Series
	r.get("history?kind=node&name=1", http.StatusOK, &node)
	r.get("history?kind=topic&name=none", http.StatusOK, &none)
	if len(node.Series["memory_bytes"]) != live.HourSteps || len(none.Series) != 0 || none.Full {
		t.Errorf("the node has %+v, an unknown topic %+v", node, none)
	}
	for _, query := range []string{"", "kind=queue&name=t", "kind=topic", "kind=cluster&name=t", "kind=cluster&from=0"} {
		r.get("history?"+query, http.StatusBadRequest, nil)
	}
}
