package nats

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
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

// Goal: only gaps that the copy passes are reported, also if the audit that has found their cause is over. Method: a stream with old gaps
// and a limit within reach, audited four times. The copy lags, and in the third audit passes the end that the stream had in the second.
func TestOnlyPassedGapsAreDrops(t *testing.T) {
	type step struct {
		end, copyEnd record.Offset
		gaps, want   int64
	}
	for name, steps := range map[string][]step{
		"no gaps":         {{3000, 2900, 0, 0}, {4000, 3500, 0, 0}, {4000, 4000, 0, 0}, {4010, 4010, 0, 0}},
		"gaps come later": {{3000, 2900, 2, 2}, {4000, 3950, 0, 0}, {4000, 4000, 7, 7}, {4010, 4010, 3, 0}},
	} {
		at := func(end record.Offset) *original {
			c := jsapi.StreamConfig{Retention: jsapi.WorkQueuePolicy, Discard: jsapi.DiscardOld, MaxMsgsPerSubject: 100}
			return &original{config: c, State: jsapi.StreamState{Msgs: 1000, FirstSeq: 1, LastSeq: uint64(end)}}
		}
		s := sample{}.next(at(2000), 2000)
		for i, step := range steps {
			a := &audit{stored: s, last: s, copied: int64(step.copyEnd-s.Uncopied) - step.gaps}
			c := &streamCopy{original: at(step.end), end: step.copyEnd}
			if found, err := c.findDrops(t.Context(), a); err != nil || found.AtMost != step.want {
				t.Errorf("%s: audit %d finds %+v, %v; want %d", name, i+1, found, err, step.want)
			}
			s = a.last
		}
	}
}

// Goal: a stored sample keeps its meaning. Method: read one that has every field, and write it again.
func TestStoredSample(t *testing.T) {
	text, err := os.ReadFile("../../../tests/stored/testdata/mirror-checkpoint-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	where, note, _ := strings.Cut(strings.Split(string(text), "\n")[2], " ")
	topic := mirror.Topic{Name: "t", ID: record.TopicID{1}}
	want := sample{
		TopicID: topic.ID.String(), Time: time.Unix(9, 0).UTC(), First: 4, End: 12, Msgs: 5, Bytes: 500, Uncopied: 10,
		Limits: limits{Age: time.Second, Msgs: 6, Bytes: 700, PerSubject: 3, TTL: true}, Since: time.Unix(8, 0).UTC(), MeanBytes: 100,
		Witnesses: []witness{{Created: 1, Deliveries: 7, Pending: 2}}, Ahead: doubt{mirror.Drops{AtMost: 1, Cause: "max_msgs"}, 11},
	}
	a := storedAudit(map[string]connect.Position{where: {Note: note}}, topic)
	if written, _ := json.Marshal(want); a == nil || !reflect.DeepEqual(a.stored, want) || string(written) != note {
		t.Errorf("it is read as %+v, and written as %s", a, written)
	}
}
