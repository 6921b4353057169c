package kafka

import (
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

// refusingPort refuses everything with one error, and knows the topic "t".
type refusingPort struct {
	*memPort
	code atomic.Int32 // a fault.Code; connections read it
}

func (p *refusingPort) refuse(c fault.Code) { p.code.Store(int32(c)) }
func (p *refusingPort) refusal() error      { return fault.New(fault.Code(p.code.Load()), "refused") }

func nothing() {}

func (p *refusingPort) Produce(_ broker.Produce, done func(broker.Produced)) {
	done(broker.Produced{Base: -1, Err: p.refusal()})
}

func (p *refusingPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	r := broker.Fetched{Partitions: make([]broker.FetchedPartition, len(f.Partitions)), Release: nothing}
	for i := range r.Partitions {
		r.Partitions[i].Err = p.refusal()
	}
	done(r)
	return nothing
}

func (p *refusingPort) ListOffsets(_ broker.Who, q []broker.OffsetQuery, _ time.Time,
	done func([]broker.OffsetAnswer)) {
	out := make([]broker.OffsetAnswer, len(q))
	for i := range out {
		out[i].Err = p.refusal()
	}
	done(out)
}

func (p *refusingPort) CreateTopics(_ broker.Who, ts []broker.NewTopic, _ bool, _ time.Time,
	done func([]broker.CreatedTopic)) {
	out := make([]broker.CreatedTopic, len(ts))
	for i, t := range ts {
		out[i] = broker.CreatedTopic{Name: t.Name, Err: p.refusal()}
	}
	done(out)
}

func (p *refusingPort) DeleteTopics(_ broker.Who, ts []broker.TopicRef, _ time.Time,
	done func([]broker.DeletedTopic)) {
	out := make([]broker.DeletedTopic, len(ts))
	for i, t := range ts {
		out[i] = broker.DeletedTopic{Name: t.Name, Err: p.refusal()}
	}
	done(out)
}

func (p *refusingPort) CreatePartitions(_ broker.Who, ts []broker.MorePartitions, _ bool, _ time.Time,
	done func([]broker.TopicResult)) {
	out := make([]broker.TopicResult, len(ts))
	for i, t := range ts {
		out[i] = broker.TopicResult{Topic: t.Topic, Err: p.refusal()}
	}
	done(out)
}

func (p *refusingPort) EpochEnds(_ broker.Who, q []broker.EpochQuery) []broker.EpochAnswer {
	out := make([]broker.EpochAnswer, len(q))
	for i := range out {
		out[i].Err = p.refusal()
	}
	return out
}

func (p *refusingPort) DescribeConfigs(_ broker.Who, rs []broker.ConfigResource) []broker.ConfigDescription {
	out := make([]broker.ConfigDescription, len(rs))
	for i, r := range rs {
		out[i] = broker.ConfigDescription{Resource: r, Err: p.refusal()}
	}
	return out
}

func (p *refusingPort) AlterConfigs(_ broker.Who, as []broker.AlterConfig, _ bool, _ time.Time,
	done func([]broker.AlteredConfig)) {
	out := make([]broker.AlteredConfig, len(as))
	for i, a := range as {
		out[i] = broker.AlteredConfig{Type: a.Type, Name: a.Name, Err: p.refusal()}
	}
	done(out)
}

func (p *refusingPort) DeleteRecords(_ broker.Who, rs []broker.DeleteRecords, _ time.Time,
	done func([]broker.DeletedRecords)) {
	out := make([]broker.DeletedRecords, len(rs))
	for i, r := range rs {
		out[i] = broker.DeletedRecords{Topic: r.Topic, Err: p.refusal()}
	}
	done(out)
}

func (p *refusingPort) DescribeLogDir(_ broker.Who, _ []broker.PartitionName, _ time.Time,
	done func(broker.LogDir)) {
	done(broker.LogDir{Err: p.refusal()})
}

func (p *refusingPort) DescribeProducers(_ broker.Who, w []broker.PartitionName, _ time.Time,
	done func([]broker.DescribedProducers)) {
	out := make([]broker.DescribedProducers, len(w))
	for i := range out {
		out[i].Err = p.refusal()
	}
	done(out)
}

func (p *refusingPort) InitProducer(_ broker.InitProducer, done func(broker.InitedProducer)) {
	done(broker.InitedProducer{Err: p.refusal()})
}

func (p *refusingPort) Committed(_ broker.CommittedQuery, done func(broker.Committed)) {
	done(broker.Committed{Err: p.refusal()})
}

func (p *refusingPort) Coordinator(_ broker.Who, _ string, _ time.Time, done func(broker.Coordinated)) {
	done(broker.Coordinated{Err: p.refusal()})
}

func (p *refusingPort) JoinGroup(_ broker.JoinGroup, done func(group.Joined, error)) func() {
	done(group.Joined{}, p.refusal())
	return nothing
}

func (p *refusingPort) SyncGroup(_ broker.SyncGroup, done func(group.Synced, error)) func() {
	done(group.Synced{}, p.refusal())
	return nothing
}

func (p *refusingPort) Heartbeat(_ broker.Heartbeat, done func(error)) { done(p.refusal()) }

func (p *refusingPort) MemberHeartbeat(_ broker.MemberHeartbeat, done func(group.MemberAssignment, error)) {
	done(group.MemberAssignment{}, p.refusal())
}

func (p *refusingPort) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	done(slices.Repeat([]error{p.refusal()}, len(l.Members)), nil)
}

func (p *refusingPort) CommitGroup(c broker.CommitGroup, done func([]error)) {
	done(slices.Repeat([]error{p.refusal()}, len(c.Offsets)))
}

func (p *refusingPort) DescribeGroups(_ broker.Who, names []string, _ time.Time,
	done func([]broker.DescribedGroup)) {
	out := make([]broker.DescribedGroup, len(names))
	for i := range out {
		out[i].Err = p.refusal()
	}
	done(out)
}

func (p *refusingPort) ListGroups(_ broker.Who, _ time.Time, done func([]broker.ListedGroup, error)) {
	done(nil, p.refusal())
}

func (p *refusingPort) DeleteGroups(_ broker.Who, names []string, _ time.Time, done func([]error)) {
	done(slices.Repeat([]error{p.refusal()}, len(names)))
}

func (p *refusingPort) DeleteGroupOffsets(_ broker.Who, _ string, ps []group.TopicPartition, _ time.Time,
	done func([]error, error)) {
	done(slices.Repeat([]error{p.refusal()}, len(ps)), nil)
}

func (p *refusingPort) AddToTransaction(_ broker.AddToTransaction, done func(error)) {
	done(p.refusal())
}

func (p *refusingPort) EndTransaction(_ broker.EndTransaction, done func(broker.EndedTransaction)) {
	done(broker.EndedTransaction{Err: p.refusal()})
}

func (p *refusingPort) AbortInPartition(_ broker.Mark, done func(error)) { done(p.refusal()) }

func (p *refusingPort) DescribeTransactions(_ broker.Who, ids []string, _ time.Time, done func([]broker.DescribedTransaction)) {
	done(slices.Repeat([]broker.DescribedTransaction{{Err: p.refusal()}}, len(ids)))
}

func (p *refusingPort) ListTransactions(_ broker.Who, _ time.Time, done func([]broker.DescribedTransaction, error)) {
	done(nil, p.refusal())
}

// known lists, by key, the codes that the Java client, librdkafka and franz-go have a handler for, by Kafka's numbers. Beside
// them all take -1. Keys that are not here are those of administration, whose clients hand every code of Kafka's table on.
var known = map[int16][]int16{
	keyProduce: {
		2, 3, 5, 6, 7, 10, 17, 18, 19, 20, 21, 29, 32, 35, 42, 43, 44, 45, 46, 47, 48, 49, 51, 53, 56, 59, 76, 87, 100, 120,
	},
	keyFetch: {1, 2, 3, 6, 9, 29, 56, 70, 71, 74, 75, 100, 103, 106},

	keyShareFetch:         {2, 3, 6, 29, 30, 35, 42, 56, 74, 75, 100, 103, 121, 122, 123, 133},
	keyShareGroupDescribe: {14, 15, 16, 24, 29, 30, 69},

	keyListOffsets:          {2, 3, 5, 6, 7, 9, 29, 35, 42, 43, 56, 74, 75, 78},
	keyMetadata:             {3, 5, 17, 29, 100},
	keyOffsetForLeaderEpoch: {3, 5, 6, 9, 29, 56, 74, 75, 78},
	keyInitProducerID:       {14, 15, 16, 31, 42, 47, 48, 49, 50, 51, 53, 90, 120},
	keyAddPartitionsToTxn:   {3, 14, 15, 16, 17, 29, 42, 44, 47, 48, 49, 51, 53, 55, 90}, // any error of a partition aborts the transaction
	keyAddOffsetsToTxn:      {14, 15, 16, 24, 30, 42, 47, 48, 49, 51, 53, 90, 120},
	keyEndTxn:               {14, 15, 16, 42, 47, 48, 49, 51, 53, 90, 120},
	keyWriteTxnMarkers:      {3, 6, 17, 31, 42, 47, 48, 52},
	keyTxnOffsetCommit:      {3, 7, 12, 14, 15, 16, 22, 24, 25, 29, 30, 42, 47, 48, 49, 51, 53, 69, 82, 100, 113, 120},
	keyDescribeTransactions: {14, 15, 16, 42, 53, 105},
	keyListTransactions:     {14, 15, 128},
	keyDescribeProducers:    {3, 6, 17, 29, 42},
	keyFindCoordinator:      {14, 15, 24, 30, 35, 42, 53},
	keyJoinGroup:            {14, 15, 16, 23, 24, 25, 26, 30, 35, 79, 81, 82},
	keySyncGroup:            {15, 16, 22, 23, 24, 25, 27, 30, 82},
	keyHeartbeat:            {15, 16, 22, 24, 25, 27, 30, 82},
	keyLeaveGroup:           {14, 15, 16, 24, 25, 30, 82},
	keyOffsetCommit:         {3, 7, 12, 14, 15, 16, 22, 24, 25, 27, 28, 29, 30, 69, 82, 100, 113},
	keyOffsetFetch:          {3, 14, 16, 24, 25, 29, 30, 88, 100, 113},
	keyDescribeGroups:       {14, 15, 16, 24, 30, 69},
	keyListGroups:           {14, 15, 30},
	keyDeleteGroups:         {14, 15, 16, 24, 30, 68, 69},
	keyOffsetDelete:         {3, 14, 15, 16, 24, 29, 30, 68, 69, 86},

	keyConsumerGroupHeartbeat: {14, 15, 16, 24, 25, 29, 30, 35, 42, 69, 81, 82, 110, 111, 112, 128},
	keyConsumerGroupDescribe:  {14, 15, 16, 24, 29, 30, 69},
}

// single fills every list with one element and every string with "t".
func single(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if _, tags := v.Addr().Interface().(*kmsg.Tags); tags {
			return
		}
		for i := range v.NumField() {
			single(v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		single(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		single(v.Elem())
	case reflect.String:
		v.SetString("t")
	}
}

// refusable makes a request of a key that a port can refuse.
func refusable(key, version int16, t [16]byte) kmsg.Request {
	if key == keyProduce {
		return produceRequest(version, "t", t, 0, testBatch("v", 1))
	}
	req := kmsg.RequestForKey(key)
	single(reflect.ValueOf(req).Elem())
	req.SetVersion(version)
	switch q := req.(type) {
	case *kmsg.MetadataRequest:
		*q.Topics[0].Topic, q.AllowAutoTopicCreation = "new", true
	case *kmsg.OffsetCommitRequest:
		q.Topics[0].TopicID = t
	case *kmsg.TxnOffsetCommitRequest:
		q.Topics[0].TopicID = t
	case *kmsg.ShareFetchRequest:
		q.MaxRecords, q.ForgottenTopicsData, q.Topics[0].Partitions[0].AcknowledgementBatches = 1, nil, nil
	case *kmsg.FetchRequest:
		q.Topics[0].TopicID = t
	}
	return req
}

// codesIn appends every error code of a response.
func codesIn(list []int16, v reflect.Value) []int16 {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			list = codesIn(list, v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			list = codesIn(list, v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Name == "ErrorCode" {
				list = append(list, int16(v.Field(i).Int()))
			} else if v.Type().Field(i).IsExported() {
				list = codesIn(list, v.Field(i))
			}
		}
	}
	return list
}

// faultCodes are all codes of errors.
func faultCodes() (list []fault.Code) {
	for c := fault.Unknown; c == fault.Unknown || c.String() != fault.Unknown.String(); c++ {
		list = append(list, c)
	}
	return list
}

// Goal: no error reaches a client as a code that it takes for a fault of the broker, whatever the key and whatever went wrong.
// Method: a port that refuses everything with each of our codes in turn, asked with every key in every version; each code in the
// responses is one of those that clients have a handler for.
func TestOnlyKnownCodes(t *testing.T) {
	port := &refusingPort{memPort: newMemPort()}
	port.autoCreate, port.noQueues = true, noQueues{port.refusal}
	id := port.topic("t", 1).ID
	d := openDoorOn(t, port)
	r := d.dial()
	for _, a := range served() {
		refused := false
		for version := a.min; version <= a.max; version++ {
			for _, code := range faultCodes() {
				port.refuse(code)
				for _, got := range codesIn(nil, reflect.ValueOf(r.ask(refusable(a.key, version, id)))) {
					refused = refused || got > 0
					list, particular := known[a.key]
					if got > 0 && (particular && !slices.Contains(list, got) || kerr.TypedErrorForCode(got) == nil) {
						t.Errorf("%s v%d answers %q with %d", kmsg.NameForKey(a.key), version, code, got)
					}
				}
			}
		}
		if _, particular := known[a.key]; particular && !refused {
			t.Errorf("%s was never refused", kmsg.NameForKey(a.key))
		}
	}
}

// Goal: what passes by itself goes out as something that clients try again. Method: every code for each of the
// particular keys; a group that goes round is joined again, which is as good.
func TestRetriesSurviveTranslation(t *testing.T) {
	for key := range known {
		for _, code := range faultCodes() {
			said := told(key, apis[key].max, code)
			if said == code || said == fault.None {
				continue
			}
			if code.Retryable() && !said.Retryable() && said != fault.RebalanceInProgress {
				t.Errorf("%s: %q passes, %q does not", kmsg.NameForKey(key), code, said)
			}
		}
	}
}

// Goal: a member whose coordinator loads its log stays one: its heartbeat is taken, and it does not join again.
// Method: a port whose groups load; who asks to join is told to wait.
func TestHeartbeatWhileLoading(t *testing.T) {
	port := &refusingPort{memPort: newMemPort()}
	port.refuse(fault.CoordinatorLoadInProgress)
	r := openDoorOn(t, port).dial()
	for v := int16(0); v <= apis[keyHeartbeat].max; v++ {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Version, req.Group, req.MemberID, req.Generation = v, "g", "m", 1
		if b := r.ask(req).(*kmsg.HeartbeatResponse); b.ErrorCode != 0 {
			t.Errorf("v%d: %+v", v, b)
		}
	}
	if j := r.ask(joinRequest(5, "g", "m")).(*kmsg.JoinGroupResponse); j.ErrorCode != 14 {
		t.Errorf("join: %+v", j)
	}
}
