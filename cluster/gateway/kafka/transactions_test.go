package kafka

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var payer = broker.Transactor{ID: "pay", Producer: 7, Epoch: 2}

// transactingPort has, in every partition, two aborted transactions and an open one, which is about to move the offset of
// partition 1.
type transactingPort struct{ *memPort }

func (p transactingPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	a := broker.FetchedPartition{HighWatermark: 40, LastStable: 30, Batches: [][]byte{testBatch("v", 1)}}
	if f.ReadCommitted && f.ListAborted {
		a.Aborted = []record.Aborted{{Producer: 7, First: 0, Last: 9}, {Producer: 9, First: 4, Last: 12}}
	}
	done(broker.Fetched{Partitions: slices.Repeat([]broker.FetchedPartition{a}, len(f.Partitions)), Release: nothing})
	return nothing
}

func (p transactingPort) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	done(broker.Committed{Offsets: []broker.CommitOffset{
		{Topic: "t", Offset: 5}, {Topic: "t", Partition: 1, Offset: 6, Metadata: "old", Unstable: q.Stable},
	}})
}

func (p transactingPort) CommitGroup(c broker.CommitGroup, done func([]error)) {
	p.note(c)
	errs := make([]error, len(c.Offsets))
	errs[len(errs)-1] = fault.New(fault.OffsetMetadataTooLarge, "the last")
	done(errs)
}

// transacting opens a listener to a transactingPort with the topic "t" of two partitions.
func transacting(t *testing.T) (*memPort, record.TopicID, *raw) {
	port := newMemPort()
	id := port.topic("t", 2).ID
	return port, id, openDoorOn(t, transactingPort{port}).dial()
}

// theOne returns the one request that the port got.
func theOne[T any](t *testing.T, port *memPort) T {
	t.Helper()
	asked := port.asked()
	if len(asked) != 1 {
		t.Fatalf("the port was asked %+v", asked)
	}
	return asked[0].(T)
}

func wantCodes(t *testing.T, resp kmsg.Response, want ...int16) {
	t.Helper()
	if got := codesIn(nil, reflect.ValueOf(resp)); !slices.Equal(got, want) {
		t.Errorf("%s v%d: codes %v, want %v", kmsg.NameForKey(resp.Key()), resp.GetVersion(), got, want)
	}
}

// Goal: clients that know transaction version 2 are told to speak it, and no older one sees a range from 0, at which it would
// fail. Method: the versions of ApiVersions that have features.
func TestTransactionVersionIsAnnounced(t *testing.T) {
	_, _, r := transacting(t)
	for v, supported := range map[int16]int{3: 1, 4: 4} {
		resp := r.ask(&kmsg.ApiVersionsRequest{Version: v, ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).(*kmsg.ApiVersionsResponse)
		f := resp.FinalizedFeatures
		if len(resp.SupportedFeatures) != supported || resp.FinalizedFeaturesEpoch < 0 || len(f) != 4 ||
			f[0].Name != "transaction.version" || f[0].MaxVersionLevel != 2 {
			t.Errorf("v%d: %+v", v, resp)
		}
	}
}

// Goal: each type of key is looked for where it belongs. Method: one request for each, alone and in the form for several.
func TestFindCoordinatorByType(t *testing.T) {
	port, _, r := transacting(t)
	for _, v := range []int16{1, 4} {
		for kind, code := range []int16{0, 0, 42} {
			resp := r.ask(&kmsg.FindCoordinatorRequest{
				Version: v, CoordinatorType: int8(kind), CoordinatorKey: "pay", CoordinatorKeys: []string{"pay", "pay"},
			})
			got := slices.Max(codesIn(nil, reflect.ValueOf(resp)))
			if asked := port.asked(); got != code || slices.Equal(asked, []any{"pay"}) != (kind == 1) {
				t.Errorf("v%d, type %d: %+v; the coordinators of transactions were asked %v", v, kind, resp, asked)
			}
		}
	}
}

// Goal: a transaction's requests reach the port whole, and their versions decide who adds partitions and whether the epoch
// ends. Method: every version of each against a port that remembers.
func TestTransactionReachesThePort(t *testing.T) {
	port, id, r := transacting(t)
	for v := range apis[keyInitProducerID].max + 1 {
		resp := r.ask(&kmsg.InitProducerIDRequest{Version: v, TransactionalID: &payer.ID, TransactionTimeoutMillis: 1500, ProducerID: -1})
		got := theOne[broker.InitProducer](t, port)
		if a := resp.(*kmsg.InitProducerIDResponse); *got.TransactionalID != "pay" || got.Timeout != 1500*time.Millisecond ||
			got.ID != record.NoProducer || a.ProducerID != 7 || a.ProducerEpoch != 2 {
			t.Errorf("init v%d: %+v, %+v", v, got, a)
		}
	}
	for v := produceOldest; v <= apis[keyProduce].max; v++ {
		for _, name := range []*string{nil, &payer.ID} {
			req := produceRequest(v, "t", id, 0, testBatch("v", 1))
			req.TransactionID = name
			wantCodes(t, r.ask(req), 0)
			port.mu.Lock()
			got := port.produced[len(port.produced)-1]
			port.mu.Unlock()
			if got.TransactionalID != orEmpty(name) || got.Enlist != (name != nil && v >= 12) {
				t.Errorf("produce v%d: %+v", v, got)
			}
		}
	}
	for v := range apis[keyAddOffsetsToTxn].max + 1 {
		req := &kmsg.AddOffsetsToTxnRequest{Version: v, TransactionalID: "pay", ProducerID: 7, ProducerEpoch: 2}
		wantCodes(t, r.ask(req), 24)
		req.Group = "g"
		wantCodes(t, r.ask(req), 0)
		if got := theOne[broker.AddToTransaction](t, port); got.Transactor != payer || got.Group != "g" || got.Bump || got.OnlyVerify {
			t.Errorf("add offsets v%d: %+v", v, got)
		}
	}
	for v := range apis[keyEndTxn].max + 1 {
		resp := r.ask(&kmsg.EndTxnRequest{Version: v, TransactionalID: "pay", ProducerID: 7, ProducerEpoch: 2, Commit: v%2 == 1})
		got := theOne[broker.EndTransaction](t, port)
		if a := resp.(*kmsg.EndTxnResponse); got.Transactor != payer || got.Commit != (v%2 == 1) || got.Bump != (v == 5) ||
			a.ErrorCode != 0 || (a.ProducerID == 7 && a.ProducerEpoch == 3) != got.Bump {
			t.Errorf("end v%d: %+v, %+v", v, got, a)
		}
	}
}

// Goal: partitions are added all or none. Method: two that exist; then beside them three that do not.
func TestAddPartitionsAllOrNone(t *testing.T) {
	port, _, r := transacting(t)
	for v := range apis[keyAddPartitionsToTxn].max + 1 {
		req := &kmsg.AddPartitionsToTxnRequest{Version: v, TransactionalID: "pay", ProducerID: 7, ProducerEpoch: 2}
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{1, 0}}}
		wantCodes(t, r.ask(req), 0, 0, 0) // the first is of later versions
		got := theOne[broker.AddToTransaction](t, port)
		if got.Transactor != payer || !slices.Equal(got.Partitions, []broker.PartitionName{{Topic: "t", Partition: 1}, {Topic: "t"}}) {
			t.Errorf("v%d: %+v", v, got)
		}
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{1, 2, -1, 0}}, {Topic: "u", Partitions: []int32{0}}}
		wantCodes(t, r.ask(req), 0, 55, 3, 3, 55, 3)
		if asked := port.asked(); len(asked) > 0 {
			t.Errorf("v%d: %+v", v, asked)
		}
	}
}

// Goal: offsets reach the port with their transaction and member, and each response finds its partition. Method: every version;
// in front of the topic stand two that are not known by id, and the port refuses the last offset.
func TestTxnOffsetCommit(t *testing.T) {
	port, id, r := transacting(t)
	for v := range apis[keyTxnOffsetCommit].max + 1 {
		positions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}, {Partition: 1, Offset: 6, LeaderEpoch: 3, Metadata: orNull("m")}}
		resp := r.ask(&kmsg.TxnOffsetCommitRequest{
			Version: v, TransactionalID: "pay", ProducerID: 7, ProducerEpoch: 2, Group: "g", Generation: 4, MemberID: "me",
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "u", Partitions: positions[:1]}, {Topic: "v", TopicID: [16]byte{9}, Partitions: positions[:1]},
				{Topic: "t", TopicID: id, Partitions: positions},
			},
		})
		unknown, generation, member := int16(0), int32(4), "me"
		last := broker.CommitOffset{Topic: "t", Partition: 1, Offset: 6, LeaderEpoch: 3, Metadata: "m"}
		if v < 2 {
			last.LeaderEpoch = record.NoEpoch
		}
		if v < 3 {
			generation, member = -1, ""
		}
		if v == 6 {
			unknown = 100
		}
		wantCodes(t, resp, unknown, unknown, 0, 12)
		got := theOne[broker.CommitGroup](t, port)
		if *got.Within != (broker.Within{Transactor: payer, Enlist: v >= 5}) || got.Group != "g" || got.Generation != generation ||
			got.Member.ID != member || got.Offsets[len(got.Offsets)-1] != last {
			t.Errorf("v%d: %+v", v, got)
		}
	}
}

// Goal: a reader of committed records is told what to leave out and where to stop. Method: every version of Fetch at both levels;
// the response, which is encoded by hand, must be kmsg's.
func TestFetchListsAborted(t *testing.T) {
	_, id, r := transacting(t)
	for v := apis[keyFetch].min; v <= apis[keyFetch].max; v++ {
		for level, want := range []string{"", "7@0 9@4 "} {
			req := fetchRequest(v, "t", id, 0)
			req.IsolationLevel = int8(level)
			p, got := r.ask(req).(*kmsg.FetchResponse).Topics[0].Partitions[0], ""
			for _, a := range p.AbortedTransactions {
				got += fmt.Sprintf("%d@%d ", a.ProducerID, a.FirstOffset)
			}
			if got != want || p.LastStableOffset != 30 || len(p.RecordBatches) == 0 {
				t.Errorf("v%d, level %d: %+v", v, level, p)
			}
		}
	}
}

// Goal: who asks for stable offsets gets none that a transaction is about to move. Method: both forms of the request, with and
// without asking for it.
func TestOffsetFetchStable(t *testing.T) {
	_, _, r := transacting(t)
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}}
	wantCodes(t, r.ask(req), 0, 0, 0)
	req.RequireStable = true
	wantCodes(t, r.ask(req), 0, 88, 0)
	req.Version = 9
	ps := r.ask(req).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions
	if ps[0].Offset != 5 || ps[0].ErrorCode != 0 || ps[1].Offset != -1 || ps[1].ErrorCode != 88 || *ps[1].Metadata != "" {
		t.Errorf("%+v", ps)
	}
}

// Goal: a tool can abort by hand, and nobody can commit so. Method: one marker of each kind in one request.
func TestMarkersOnlyAbort(t *testing.T) {
	port, _, r := transacting(t)
	topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{1}}}
	for v := range apis[keyWriteTxnMarkers].max + 1 {
		wantCodes(t, r.ask(&kmsg.WriteTxnMarkersRequest{Version: v, Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{ProducerID: 9, Committed: true, Topics: topics}, {ProducerID: 7, ProducerEpoch: 2, CoordinatorEpoch: 4, Topics: topics},
		}}), 42, 0)
		got := theOne[broker.Mark](t, port)
		if got.Topic != "t" || got.Partition != 1 || got.Marker != (record.Marker{Producer: 7, Epoch: 2, CoordinatorEpoch: 4}) {
			t.Errorf("v%d: %+v", v, got)
		}
	}
}

// knowingThree opens a listener to a port that knows three transactional ids; the transaction of the second is too young for any
// duration.
func knowingThree(t *testing.T) *raw {
	port := newMemPort()
	port.known = []broker.DescribedTransaction{
		{Transactor: payer, State: "Ongoing", Timeout: time.Minute, StartMs: 1000, Partitions: []broker.PartitionName{
			{Topic: "t"}, {Topic: "u", Partition: 3}, {Topic: "t", Partition: 1},
		}},
		{Transactor: broker.Transactor{ID: "pay-2", Producer: 8}, State: "Ongoing", StartMs: time.Now().Add(time.Hour).UnixMilli()},
		{Transactor: broker.Transactor{ID: "repay", Producer: 9}, State: "CompleteAbort", StartMs: 1000},
	}
	return openDoor(t, port).dial()
}

// Goal: an id is described with its partitions by topic, once. Method: one that is known, twice, and one that is not.
func TestDescribeTransactions(t *testing.T) {
	resp := knowingThree(t).ask(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"pay", "none", "pay"}})
	want := []kmsg.DescribeTransactionsResponseTransactionState{
		{
			TransactionalID: "pay", State: "Ongoing", TimeoutMillis: 60_000, StartTimestamp: 1000, ProducerID: 7, ProducerEpoch: 2,
			Topics: []kmsg.DescribeTransactionsResponseTransactionStateTopic{
				{Topic: "t", Partitions: []int32{0, 1}}, {Topic: "u", Partitions: []int32{3}},
			},
		},
		{TransactionalID: "none", ErrorCode: 105, StartTimestamp: -1, ProducerID: -1, ProducerEpoch: -1},
	}
	if got := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v", got)
	}
}

// Goal: each filter chooses as Kafka's does, and a pattern that is none or dear is rejected. Method: three ids.
func TestListTransactionsFilters(t *testing.T) {
	r := knowingThree(t)
	for _, tt := range []struct {
		states     []string
		producers  []int64
		durationMs int64
		pattern    string
		want       string
	}{
		{want: "0 [] pay pay-2 repay"},
		{states: []string{"Ongoing", "Dead"}, want: "0 [] pay pay-2"},
		{states: []string{"ongoing", "ongoing"}, want: "0 [ongoing]"},
		{states: []string{"Ongoing"}, producers: []int64{8, 9}, want: "0 [] pay-2"},
		{durationMs: 60_000, want: "0 [] pay repay"},
		{pattern: "pay", want: "0 [] pay"},
		{pattern: "pay|pay-.", want: "0 [] pay pay-2"},
		{pattern: "pay(", want: "128 []"},
		{pattern: "a{1000}b{1000}c{1000}", want: "128 []"},
		{pattern: strings.Repeat("a", maxPatternBytes+1), want: "128 []"},
	} {
		req := kmsg.NewPtrListTransactionsRequest()
		req.Version, req.StateFilters, req.ProducerIDFilters, req.TransactionalIDPattern = 2, tt.states, tt.producers, orNull(tt.pattern)
		if tt.durationMs > 0 {
			req.DurationFilterMillis = tt.durationMs
		}
		resp := r.ask(req).(*kmsg.ListTransactionsResponse)
		got := fmt.Sprint(resp.ErrorCode, resp.UnknownStateFilters)
		for _, s := range resp.TransactionStates {
			got += " " + s.TransactionalID
		}
		if got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// Goal: a pattern that is too dear is rejected before it has cost anything, and those at the bound are taken. Method: short ones
// that stand for up to a million instructions; what is allocated is counted.
func TestDearPatternIsNotCompiled(t *testing.T) {
	long := strings.Repeat("a", 980)
	for _, pattern := range []string{
		"(?:" + long + "){1000}", "(?:" + long + "){1000,}", "(?:" + long + "){0,1000}", "(?:(?:" + long + "){30}){30}",
		strings.Repeat("(a){999}", 120),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		compiled := compilePattern(pattern)
		runtime.ReadMemStats(&after)
		if spent := after.TotalAlloc - before.TotalAlloc; compiled != nil || spent > maxPatternInstructions*elementBytes {
			t.Errorf("…%s: taken: %v, at %d bytes", pattern[len(pattern)-12:], compiled != nil, spent)
		}
	}
	for _, pattern := range []string{long, "a{1000}b{998}", ".{0,999}", "(?:ab){999}"} {
		if compilePattern(pattern) == nil {
			t.Errorf("%.20s is refused", pattern)
		}
	}
}

// Goal: an error of a transaction has the code that Kafka sends in that version. Method: a port that refuses, asked in the
// version that brought a code and in the one before.
func TestTransactionCodesByVersion(t *testing.T) {
	port := &refusingPort{memPort: newMemPort()}
	id := port.topic("t", 1).ID
	r := openDoorOn(t, port).dial()
	for _, tt := range []struct {
		code                      fault.Code
		key, since, before, after int16
	}{
		{fault.ProducerFenced, keyInitProducerID, 4, 47, 90},
		{fault.ProducerFenced, keyAddPartitionsToTxn, 2, 47, 90},
		{fault.ProducerFenced, keyAddOffsetsToTxn, 2, 47, 90},
		{fault.ProducerFenced, keyEndTxn, 2, 47, 90},
		{fault.ProducerFenced, keyTxnOffsetCommit, 6, 47, 47},
		{fault.ProducerFenced, keyProduce, 13, 47, 47},
		{fault.TransactionAbortable, keyProduce, 11, 48, 120},
		{fault.TransactionAbortable, keyAddOffsetsToTxn, 4, 48, 120},
		{fault.TransactionAbortable, keyEndTxn, 4, 48, 120},
		{fault.TransactionAbortable, keyTxnOffsetCommit, 4, 48, 120},
		{fault.ConcurrentTransactions, keyProduce, 12, 19, 51},
		{fault.ConcurrentTransactions, keyTxnOffsetCommit, 5, 15, 51},
		{fault.NotCoordinator, keyProduce, 12, 19, 19},
		{fault.CoordinatorLoadInProgress, keyProduce, 12, 19, 19},
		{fault.CoordinatorLoadInProgress, keyTxnOffsetCommit, 2, 15, 14},
		{fault.NotCoordinator, keyInitProducerID, 5, 16, 16},
		{fault.InvalidTransactionTimeout, keyInitProducerID, 5, 50, 50},
		{fault.RebalanceInProgress, keyTxnOffsetCommit, 4, 22, 22},
	} {
		port.refuse(tt.code)
		for v, want := range map[int16]int16{tt.since - 1: tt.before, tt.since: tt.after} {
			if got := slices.Max(codesIn(nil, reflect.ValueOf(r.ask(refusable(tt.key, v, id))))); got != want {
				t.Errorf("%s v%d answers %q with %d, want %d", kmsg.NameForKey(tt.key), v, tt.code, got, want)
			}
		}
	}
	port.refuse(fault.NotCoordinator) // a producer without a transactional id has no coordinator to look for
	wantCodes(t, r.ask(&kmsg.InitProducerIDRequest{Version: 5}), 14)
}
