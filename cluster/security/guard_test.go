package security

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// byRef asks every request that takes a topic's id.
func byRef(w *world, as who, t broker.TopicRef) (text string) {
	for _, r := range rows() {
		if len(r.args) == 0 {
			continue
		}
		with := slices.Clone(r.args)
		switch with[0].(type) {
		case broker.At:
			with[0] = broker.At{Topic: t.Name, TopicID: t.ID}
		case broker.TopicRef:
			with[0] = t
		case []broker.TopicRef:
			with[0] = one(t)
		case broker.Produce:
			with[0] = broker.Produce{Topic: t.Name, TopicID: t.ID}
		case broker.Fetch:
			with[0] = broker.Fetch{Partitions: one(broker.FetchPartition{Topic: t.Name, TopicID: t.ID})}
		default:
			continue
		}
		text += r.method + ": " + w.ask(as, r.name(), with...).text + "\n"
	}
	return text
}

// Goal: an id opens no way to a topic, and tells neither its name nor that it exists. Method: who may do all to orders asks every
// request for the id of secret, alone and beside either name, with and without that topic.
func TestTopicByID(t *testing.T) {
	t.Parallel()
	rules := least(onOrders(access.All), onGroup(access.All), onTopic(access.All, "new"))
	for _, ref := range []broker.TopicRef{{ID: secretID}, {Name: "orders", ID: secretID}, {Name: "secret", ID: secretID}} {
		w, gone := newWorld(rules...), newWorld(rules...)
		delete(gone.table.ByID, secretID)
		delete(gone.table.Topics, "secret")
		got, want := byRef(w, ann, ref), byRef(gone, ann, ref)
		if got != want || len(w.calls)+len(gone.calls) > 0 || ref.Name != "secret" && strings.Contains(got, "secret") {
			t.Errorf("%+v: the port got %v. Answers:\n%s\nwithout the topic:\n%s", ref, w.calls, got, want)
		}
	}
	w := newWorld(rules...)
	if byRef(w, ann, broker.TopicRef{Name: "secret", ID: ordersID}); len(w.calls) > 0 {
		t.Errorf("a name that is denied passes beside an id that is not: %v", w.calls)
	}
	if got := byRef(newWorld(rules...), ann, broker.TopicRef{ID: ordersID}); strings.Contains(got, "[") {
		t.Errorf("by the id of her own topic:\n%s", got)
	}
	newWorld(onOrders(read)).ask(ann, "Produce", broker.Produce{TopicID: ordersID}).is(t, fault.TopicDenied)
	newWorld().ask(admin, "Produce", broker.Produce{TopicID: strangeID}).is(t, fault.UnknownTopicID)
	newWorld().ask(nobody, "Produce", broker.Produce{TopicID: strangeID}).is(t, fault.AuthenticationFailed)
}

// Goal: of a batch the allowed items go on, and all responses keep their places. Method: every pattern of allowed and denied
// among six.
func TestBatchesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	const items = 6
	for pattern := range 1 << items {
		var offsets []broker.OffsetQuery
		var publish stream.Publish
		fetch, allowed := broker.Fetch{MinBytes: 100, Near: true}, 0
		for i := range items {
			topic, r := "secret", rollup
			if pattern>>i&1 == 1 {
				topic, r, allowed = "orders", record.Record{Offset: record.Offset(i)}, allowed+1
			}
			offsets = append(offsets, broker.OffsetQuery{Topic: topic, Partition: record.Partition(i)})
			fetch.Partitions = append(fetch.Partitions, broker.FetchPartition{Topic: topic, From: record.Offset(i)})
			publish.Records = append(publish.Records, stream.Proposal{Record: r})
		}
		w, before := newWorld(onOrders(read), onOrders(write)), textOf(args(offsets, fetch, publish))
		listed := w.ask(ann, "ListOffsets", offsets).values[0].([]broker.OffsetAnswer)
		fetched := w.ask(ann, "Fetch", fetch).values[0].(broker.Fetched)
		receipts := w.ask(ann, "Publish", atOrders, publish).values[0].(stream.Published).Receipts
		for i := range items {
			l, f, r := listed[i], fetched.Partitions[i], receipts[i]
			ok := int(l.Offset) == i && int(f.HighWatermark) == i && int(r.Sequence) == i && cmp.Or(l.Err, f.Err, r.Err) == nil
			refused := errors.Is(l.Err, fault.TopicDenied) && errors.Is(f.Err, fault.TopicDenied) && r.Verdict == stream.Failed
			if want := pattern>>i&1 == 1; ok != want || refused == want {
				t.Fatalf("pattern %06b, item %d: %+v, %+v, %+v", pattern, i, l, f, r)
			}
		}
		if fetched.Release(); w.released != min(allowed, 1) {
			t.Errorf("pattern %06b: released %d times", pattern, w.released)
		}
		for _, f := range w.reached("Fetch") {
			if f := f.(broker.Fetch); (f.MinBytes > 0 || f.Near) != (allowed == items) {
				t.Errorf("pattern %06b: the port got %+v", pattern, f)
			}
		}
		if sent := fmt.Sprint(w.calls); strings.Contains(sent, "secret") || strings.Contains(sent, nats.HeaderRollup) ||
			textOf(args(offsets, fetch, publish)) != before {
			t.Errorf("pattern %06b: the batches were changed, or the port got %s", pattern, sent)
		}
	}
}

// Goal: offsets of other topics are rejected one by one where each has a response, else all. Method: secret stands before orders.
func TestPositionsOfSeveralTopics(t *testing.T) {
	t.Parallel()
	w, both := newWorld(onGroup(access.All), onOrders(read)), []broker.CommitOffset{{Topic: "secret"}, {Topic: "orders"}}
	for _, a := range []*answer{
		w.ask(ann, "CommitGroup", broker.CommitGroup{Group: "billing", Offsets: both}),
		w.ask(ann, "DeleteGroupOffsets", "billing", []group.TopicPartition{{Topic: "secret"}, {Topic: "orders"}}),
	} {
		if errs := a.values[0].([]error); len(errs) != 2 || !errors.Is(errs[0], fault.TopicDenied) || errs[1] != nil {
			t.Errorf("got %v", errs)
		}
	}
	slices.Reverse(both)
	w.ask(ann, "Commit", broker.Commit{Group: "billing", Offsets: both}).is(t, fault.TopicDenied)
	w.ask(ann, "Committed", broker.CommittedQuery{Group: "billing", Partitions: both}).is(t, fault.TopicDenied)
	if len(w.calls) != 2 {
		t.Errorf("the port got %v", w.calls)
	}
}

// Goal: nobody changes what the audit has. Method: a super user and one with all ACLs try every way, and then what is allowed.
func TestAuditIsForMembersAlone(t *testing.T) {
	t.Parallel()
	at, partition := broker.At{TopicID: auditID}, broker.PartitionName{Topic: audit.Topic}
	for _, as := range []who{admin, ann} {
		w := newWorld(onTopic(access.All, "*"), onCluster(access.All), onID(access.All), onGroup(access.All), readSales)
		for _, try := range [][]any{
			{"CreateTopics", one(broker.NewTopic{Name: audit.Topic}), false},
			{"CreateTopics", one(broker.NewTopic{Name: "._audit"}), false},
			{"Produce", broker.Produce{Topic: audit.Topic}},
			{"Produce", broker.Produce{Topic: "orders", TopicID: auditID}},
			{"CheckProduce", broker.TopicRef{ID: auditID}, 0, 100},
			{"Publish", at, stream.Publish{}},
			{"DeleteTopics", one(broker.TopicRef{ID: auditID})},
			{"DeleteRecords", one(broker.DeleteRecords{Topic: audit.Topic})},
			{"PurgeStream", at, stream.Purge{}},
			{"RemoveRecord", at, stream.Remove{Erase: true}},
			{"AlterConfigs", setting(audit.Topic, config.KeyStream, binding), false},
			{"AlterConfigs", setting(audit.Topic, config.KeyCleanupPolicy, "compact"), false},
			{"AlterConfigs", setting(audit.Topic, config.KeyMaxMessageBytes, "1"), false},
			{"AddToTransaction", broker.AddToTransaction{Transactor: payer, Partitions: one(partition)}},
			{"AbortInPartition", broker.Mark{PartitionName: partition}},
			{"PutQueue", broker.At{Topic: "orders", Partition: 1}, stream.PutQueue{
				Name: "billing", Spread: true, Config: queue.Config{DeadLetters: audit.Topic},
			}},
		} {
			if a := w.ask(as, try[0].(string), try[1:]...); a.code() != fault.TopicDenied || len(w.calls) > 0 {
				t.Fatalf("%s: %v: %s, and the port got %v", as.Principal.Name, try, a.text, w.calls)
			}
		}
		w.ask(as, "FindRecords", at, stream.Find{}).is(t, fault.None)
		w.ask(as, "AlterConfigs", setting(audit.Topic, config.KeyRetentionMs, "1000"), false).is(t, fault.None)
		if ops := w.port.Operations(as, topicNamed(audit.Topic)); !ops.Has(read) || ops.Has(write) || ops.Has(remove) {
			t.Errorf("its operations are %b", ops)
		}
	}
}

// Goal: a rollup needs Delete through Produce too. Method: batches with and without the header, plain, compressed and too large.
func TestRollupInABatch(t *testing.T) {
	t.Parallel()
	innocent := record.Record{Value: []byte(nats.HeaderRollup)}
	for _, c := range []struct {
		frame []byte
		want  fault.Code
	}{
		{frameOf(t, record.CodecNone, innocent, rollup), fault.TopicDenied},
		{frameOf(t, record.CodecSnappy, record.Record{Value: make([]byte, 1000)}, rollup), fault.TopicDenied},
		{append(frameOf(t, record.CodecNone, innocent), frameOf(t, record.CodecNone, rollup)[broker.FrameRoom:]...), fault.TopicDenied},
		{frameOf(t, record.CodecSnappy, record.Record{Value: make([]byte, maxDecompressedBytes+1)}), fault.TopicDenied},
		{frameOf(t, record.CodecNone, innocent), fault.None},
		{frameOf(t, record.CodecSnappy, record.Record{Value: make([]byte, 1000)}), fault.None},
		{make([]byte, broker.FrameRoom+3), fault.None},
	} {
		newWorld(onOrders(write)).ask(ann, "Produce", broker.Produce{TopicID: ordersID, Frame: c.frame}).is(t, c.want)
		newWorld(onOrders(write), onOrders(remove)).ask(ann, "Produce", broker.Produce{Topic: "orders", Frame: c.frame}).is(t, fault.None)
		newWorld(onTopic(write, "letters")).ask(ann, "Produce", broker.Produce{Topic: "letters", Frame: c.frame}).is(t, fault.None)
	}
}

// Goal: a stream takes only subjects that its maker may read. Method: bindings that are old, wider than the ACL, and unreadable.
func TestSubjectsOfAStream(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]fault.Code{
		`{"subjects":["orders.>"],"max_records":5}`:  fault.None,
		`{"subjects":["orders.>","sales.eu.*"]}`:     fault.None,
		``:                                           fault.None,
		`{"subjects":["*.eu"]}`:                      fault.SubjectDenied,
		`{"subjects":["sales.>"]}`:                   fault.SubjectDenied,
		`{"subjects":["sales.eu"],"Subjects":[">"]}`: fault.SubjectDenied,
		`{"subjects":["sales.eu"],"sources":["x"]}`:  fault.InvalidConfig,
	} {
		w := newWorld(onOrders(access.AlterConfigs), readSales, deny(allow(read, access.Subject, "sales.board")))
		if a := w.ask(ann, "AlterConfigs", setting("orders", config.KeyStream, value), false); a.code() != want {
			t.Errorf("%s: %s", value, a.text)
		}
	}
}

// Goal: errors about a topic or a queue name no other. Method: the controller's own errors come from behind.
func TestErrorsNameNoOthers(t *testing.T) {
	t.Parallel()
	w := newWorld(onTopic(access.All, "a_secret"), onOrders(access.All), onGroup(read))
	w.table.Topics["a.secret"] = &placement.Topic{Name: "a.secret", Config: config.Topic{Stream: &config.Stream{Subjects: one("sales.eu")}}}
	_, collides := meta.Policy{}.CreateTopic(w.table, meta.NewTopic{Name: "a_secret"})
	_, overlaps := meta.Policy{}.AlterTopic(w.table, meta.TopicChange{Topic: "secret", Ops: setting("", config.KeyStream, binding)[0].Ops})
	w.objects = stream.Put{Objection: stream.WorkOverlaps, Why: `queue "a.secret" gets some of the same subjects`}
	for _, as := range []who{ann, admin} {
		var answers []*answer
		for _, w.err = range []error{collides, overlaps} {
			answers = append(answers, w.ask(as, "CreateTopics", one(broker.NewTopic{Name: "a_secret"}), true).is(t, fault.CodeOf(w.err)))
		}
		answers = append(answers, w.ask(as, "AlterConfigs", setting("orders", config.KeyRetentionMs, "1"), true))
		w.err = nil
		for _, a := range append(answers, w.ask(as, "PutQueue", atOrders, stream.PutQueue{Name: "billing"})) {
			if strings.Contains(a.text, "a.secret") != (as == admin) {
				t.Errorf("%s hears %s", as.Principal.Name, a.text)
			}
		}
	}
}

// Goal: an ACL that denies one topic of an application holds for its store and its reset. Method: all else of it is allowed.
func TestOneTopicOfAnApplicationDenied(t *testing.T) {
	t.Parallel()
	w := newWorld(onApp(access.All), allow(read, access.Group, "shop"), deny(onTopic(access.All, "shop-sums-changelog")))
	other := query.Target{App: "shop", Store: "other"}
	w.ask(ann, "QueryRows", []query.Get{{Target: other}, {Target: sums}}).is(t, fault.TopicDenied)
	if a := w.ask(ann, "ResetApp", "shop", true).is(t, fault.TopicDenied); strings.Contains(a.text, "sums") || len(w.calls) > 0 {
		t.Errorf("the answer is %s, the port got %v", a.text, w.calls)
	}
	w.ask(ann, "QueryRow", query.Get{Target: other}).is(t, fault.None)
}

// Goal: Explain says what the guard does. Method: it is asked about super users and about the audit, which the ACLs know nothing
// of.
func TestExplainKnowsWhatRulesDoNot(t *testing.T) {
	t.Parallel()
	w := newWorld(onCluster(describe))
	byToken := authenticated(caller.Principal{Name: "admin"})
	for _, c := range []struct {
		as    who
		topic string
		want  bool
	}{{admin, "orders", true}, {ann, "orders", true}, {admin, audit.Topic, false}, {byToken, "orders", false}} {
		e, err := w.port.Explain(c.as, access.Question{User: "admin", Operation: write, Resource: topicNamed(c.topic)})
		if err != nil || e.Allowed != c.want {
			t.Errorf("%+v: %+v, %v", c, e, err)
		}
	}
}

// Goal: a guard works with a table alone, also before there is one. Method: no other option is set.
func TestBeforeTheMetadata(t *testing.T) {
	t.Parallel()
	w := emptyWorld()
	w.port = NewGuard(w.behind, Options{Table: func() *placement.Table { return nil }})
	w.ask(ann, "Produce", broker.Produce{Topic: "orders"}).is(t, fault.TopicDenied)
	w.ask(admin, "DeleteTopics", one(ordersRef)).is(t, fault.None)
}

// frequent is the requests that come with every record, for a user among a thousand with fifty ACLs each.
func frequent(t testing.TB, users int) map[string]func() {
	rules := least(onOrders(read), onOrders(write), onGroup(read), onID(write))
	for i := range users * 50 {
		r := onTopic(write, fmt.Sprintf("topic-%d", i))
		if i%users > 0 {
			r.Principal = fmt.Sprintf("User:user-%d", i%users)
		}
		rules = append(rules, r)
	}
	w := newWorld(rules...)
	w.mute = true
	g, at := w.port, broker.At{Who: ann, Topic: "orders", TopicID: ordersID}
	produce := broker.Produce{Who: ann, TopicID: ordersID, TransactionalID: "payer", Frame: frameOf(t, record.CodecNone, record.Record{})}
	fetch := broker.Fetch{Who: ann, Partitions: []broker.FetchPartition{{TopicID: ordersID}, {TopicID: ordersID}, {Topic: "orders"}}}
	publish := stream.Publish{Records: make([]stream.Proposal, 10)}
	t.Cleanup(func() {
		if len(w.events) > 0 {
			t.Errorf("refused: %+v", w.events[0])
		}
	})
	return map[string]func(){
		"Produce":      func() { g.Produce(produce, func(broker.Produced) {}) },
		"CheckProduce": func() { _ = g.CheckProduce(ann, ordersRef, 0, 100) },
		"Fetch":        func() { g.Fetch(fetch, func(broker.Fetched) {}) },
		"Publish":      func() { g.Publish(at, publish, func(stream.Published, error) {}) },
		"Leader":       func() { g.Leader(ann, broker.TopicRef{ID: ordersID}, 0) },
		"Heartbeat":    func() { g.Heartbeat(broker.Heartbeat{Who: ann, Group: "billing"}, func(error) {}) },
	}
}

// Goal: a yes to a frequent request allocates nothing. Method: counted before a port that allocates nothing either.
func TestYesAllocatesNothing(t *testing.T) {
	for name, ask := range frequent(t, 2) {
		if n := testing.AllocsPerRun(100, ask); n != 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}

func BenchmarkYes(b *testing.B) {
	intents := frequent(b, 1000)
	for _, name := range slices.Sorted(maps.Keys(intents)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for ask := intents[name]; b.Loop(); {
				ask()
			}
		})
	}
}

// Goal: to describe one's own topic is no error, although its sizes are the cluster's. Method: with and without that ACL.
func TestDescribeLogsIsNoRefusal(t *testing.T) {
	t.Parallel()
	for sizes, w := range []*world{newWorld(onOrders(read)), newWorld(onOrders(read), onCluster(describe))} {
		var logs []broker.PartitionLog
		broker.DescribeLogs(w.port, ann, one(orders0), when{}, func(l []broker.PartitionLog) { logs = l })
		if len(logs) != 1 || logs[0].Err != nil || len(w.events) > 0 || len(w.reached("DescribeLogDir")) != sizes {
			t.Errorf("got %+v, the port got %v, the audit has %v", logs, w.calls, w.events)
		}
	}
}
