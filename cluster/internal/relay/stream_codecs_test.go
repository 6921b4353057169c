package relay

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// streamMessages are those of streams for TestCodecs and FuzzDecode: with null beside empty, zero beside none, and times that
// are no deadlines.
func streamMessages() []any {
	at := broker.At{Who: broker.Who{ClientID: "c"}, Topic: "t", TopicID: record.TopicID{1, 15: 2}, Partition: 3, Deadline: noon.Add(time.Hour)}
	past := noon.Add(-100 * 24 * time.Hour).Add(7)
	full := record.Record{
		Offset: 1 << 40, TimestampMs: 5, Key: []byte{}, Value: []byte("v\xff"),
		Headers: []record.Header{{Key: "h\xff"}, {Key: "h", Value: []byte{}}},
	}
	settings := queue.Config{Filters: []string{"a.>"}, StartTime: past, Backoff: []time.Duration{1}, Client: json.RawMessage(`{"a":"<&>"}`)}
	return []any{
		produceIf{produce{broker.Produce{Topic: "t", Frame: []byte("records"), Deadline: noon, ExpectEnd: new(record.Offset(0))}}},
		produceIf{produce{broker.Produce{
			Frame: []byte("r"), Deadline: noon, ExpectEnd: new(record.Offset(9)), TransactionalID: "x", Enlist: true,
		}}},
		ofStream[stream.Publish]{at, stream.Publish{Records: []stream.Proposal{
			{}, {Record: full, LastSequence: new(uint64(0)), SubjectSequence: new(uint64(1 << 63)), Subject: "a.*", LastID: "\xff"},
		}}},
		publishCoupled{ofStream[stream.Publish]{at, stream.Publish{Records: []stream.Proposal{{}}, Coupling: stream.Atomic}}},
		stream.Published{Receipts: []stream.Receipt{
			{Sequence: 8, Total: "-3"},
			{Sequence: 7}, {Verdict: stream.WrongLastID, LastID: "id"}, {Verdict: stream.Failed, Err: fault.New(fault.ConditionFailed, "no")},
		}},
		take{call{2, 1}, at, stream.Take{Name: "q", Claims: &stream.Claims{Gateway: 1 << 63, PinTTL: time.Minute, List: []stream.Claim{
			{}, {Records: 1, Group: "g", Rank: 9, MinPending: 2, MinOut: 3, PinID: "p", New: true, Bytes: 4, Strict: true},
		}}}},
		taken{Taken: broker.Taken{Taken: stream.Taken{Award: &stream.Award{
			To: 1, PinID: "p", Stale: []int{0, 2}, PassedOver: true, OverLimit: true,
		}}}},
		take{call{2, 1 << 63}, at, stream.Take{
			Name: "q", Records: 1, Bytes: 2, Extra: 3, Strict: true, Wait: time.Hour, Holder: "h", Push: true,
		}},
		taken{},
		taken{Taken: broker.Taken{Records: []record.Record{full, {}}, Taken: stream.Taken{
			Deliveries: []queue.Delivery{{Offset: 1, Count: 2, Sequence: 3, Pending: 4}, {}}, Ready: true, TooLarge: true, Hold: queue.HeldPaused,
			Delivered: queue.Position{Next: 5, Sequence: 6, At: past}, AckWait: time.Second, Version: 1 << 63,
		}}},
		ofStream[stream.Settle]{at, stream.Settle{Name: "q", Durable: true, Settlements: []queue.Settlement{
			{Offset: 9, Outcome: queue.Reject, Delay: time.Second, Reason: "why", Count: 2}, {Offset: 1},
		}}},
		stream.Done{},
		ofStream[broker.SaveRows]{at, broker.SaveRows{
			Stream: queuestate.Stream{Topic: at.TopicID, Partition: 1}, Life: queuestate.Life{Term: 2, Count: 3}, Number: 4,
			Rows: []state.StateRow{{Key: []byte("gone")}, {Key: []byte("k"), Value: []byte{}}},
		}},
		queuestate.Loaded{Rows: []state.StateRow{{Key: []byte("\xff"), Value: []byte{}}}, More: true},
		broker.FoundRecords{Records: []record.Record{full}, More: 3},
		ofStream[stream.Find]{at, stream.Find{By: stream.FindNext, Time: past, Filters: []string{"a.>"}, Limit: 2}},
		ofStream[stream.PutQueue]{at, stream.PutQueue{Name: "q", Config: settings, Mode: stream.Ensure}},
		ofStream[stream.ResetQueue]{at, stream.ResetQueue{Name: "q", To: new(record.Offset(0))}},
		stream.Queues{Total: 2, Queues: []queue.Description{{Config: settings, Created: past}, {}}},
	}
}

// Goal: a field that is added to a message which is written field by field is not forgotten on the way. Method: each has been set
// in one of streamMessages, which TestCodecs sends; one that is zero in all of them is named.
func TestEveryFieldTravels(t *testing.T) {
	set := map[reflect.Type]map[string]bool{}
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Struct:
			if set[v.Type()] == nil {
				set[v.Type()] = map[string]bool{}
			}
			for i := range v.NumField() {
				name := v.Type().Field(i).Name
				set[v.Type()][name] = set[v.Type()][name] || !v.Field(i).IsZero()
				walk(v.Field(i))
			}
		}
	}
	for _, m := range streamMessages() {
		walk(reflect.ValueOf(m))
	}
	for _, m := range []any{
		broker.At{}, record.Record{}, stream.Publish{}, stream.Proposal{}, stream.Published{}, stream.Receipt{}, stream.Take{}, stream.Taken{},
		broker.Taken{}, queue.Delivery{}, queue.Position{}, stream.Settle{}, queue.Settlement{}, broker.FoundRecords{}, broker.SaveRows{},
	} {
		for f := range reflect.TypeOf(m).Fields() {
			if !set[reflect.TypeOf(m)][f.Name] {
				t.Errorf("%T.%s is set in no message: give it a place in its codec, and a value here", m, f.Name)
			}
		}
	}
}
