package broker

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a loss names the streams that copy its topic, since they may not notice it. Method: a plain and a compacted topic.
func TestLossNamesCopies(t *testing.T) {
	for _, compact := range []bool{false, true} {
		id := record.TopicID{9}
		table := &placement.Table{ByID: map[record.TopicID]*placement.Topic{id: {Config: config.Topic{Compact: compact}}}}
		if got := consequenceOf(table, meta.Loss{Topic: id, Name: "orders"}); !strings.Contains(got, "mirrors and sources") {
			t.Errorf("compacted %t: %s", compact, got)
		}
	}
}
