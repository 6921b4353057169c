package broker_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
)

// Goal: uncommitted records, which acks=1 may have acknowledged, are neither before nor after a growth. Method: a view with two of them.
func TestEndsCoverUncommittedRecords(t *testing.T) {
	m := start(t, 1, nil)
	m.put(0, 1)
	for _, view := range m.views {
		ahead := *view.Load()
		ahead.LogEnd += 2
		view.Store(&ahead)
	}
	more := []broker.MorePartitions{{Topic: "t", OnlyEnds: true}}
	results := <-once(t, func(done func([]broker.TopicResult)) {
		m.broker.CreatePartitions(broker.Who{}, more, false, soon(), done)
	})
	if got := fmt.Sprint(m.broker.Table().Topics["t"].Ends); results[0].Err != nil || got != "[{[1] [3]}]" {
		t.Error(got, results[0].Err)
	}
}
