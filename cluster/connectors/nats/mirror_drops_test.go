package nats

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a short work queue is within reach of its limits only if much time or many messages pass between two descriptions. Method: an hour
// with ten messages a second, seen each second. The control is the same hour, seen at its ends.
func TestLimitsAreReachedOnlyUnseen(t *testing.T) {
	for limit, c := range map[string]jsapi.StreamConfig{
		"max_age": {MaxAge: time.Minute}, "max_msgs": {MaxMsgs: 100}, "max_bytes": {MaxBytes: 10_000},
		"max_msgs_per_subject": {MaxMsgsPerSubject: 100},
	} {
		c.Retention, c.Discard = jsapi.WorkQueuePolicy, jsapi.DiscardOld
		at := func(second int) (*original, record.Offset) {
			o, last := &original{config: c, Time: time.Unix(int64(second), 0)}, uint64(10*second)
			o.State = jsapi.StreamState{Msgs: 2, Bytes: 200, FirstSeq: last - 1, LastSeq: last, FirstTime: o.Time}
			return o, o.end() - 1
		}
		first := sample{}.next(at(1))
		seen, unseen := audit{stored: first, last: first}, audit{stored: first, last: first}
		for second := 2; second <= 3600; second++ {
			seen.observe(at(second))
		}
		if unseen.observe(at(3600)); seen.reached != "" || unseen.reached != limit {
			t.Errorf("%s: %q is reached, and unseen %q", limit, seen.reached, unseen.reached)
		}
	}
}
