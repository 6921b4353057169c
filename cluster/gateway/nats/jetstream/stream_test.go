//go:build node || integration

package jetstream_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
)

// errorIn is the error in a response, or nil.
func errorIn(t testing.TB, answer *nats.Msg) error {
	t.Helper()
	var a struct{ Error *js.APIError }
	succeed(t, json.Unmarshal(answer.Data, &a))
	if a.Error == nil {
		return nil
	}
	return a.Error
}

// Goal: what is wrong or not there is rejected with JetStream's code and by name, and leaves nothing behind. Method: a table of
// requests as they are on the wire.
func TestRefusedRequests(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.create(js.StreamConfig{Name: "S", Subjects: []string{"s.>"}})
	m.create(js.StreamConfig{Name: "D", DenyDelete: true, DenyPurge: true, AllowMsgTTL: true})
	type refusal struct {
		subject, body string
		code          js.ErrorCode
		words         string
	}
	create := func(fields string, code js.ErrorCode, words string) refusal {
		return refusal{"STREAM.CREATE.N", `{"name":"N",` + fields + `}`, code, words}
	}
	cases := []refusal{
		create(`"subjects":["s.a"]`, 10065, "overlap"), create(`"subjects":["a.*","*.b"]`, 10052, "overlap"),
		create(`"subjects":["a","a"]`, 10052, "duplicate"), create(`"subjects":["a..b"]`, 10052, "invalid subject"),
		create(`"subjects":[">"]`, 10052, "no-ack"), create(`"subjects":["$SYS.x"]`, 10052, "system api"),
		create(`"num_replicas":3`, 10074, "replicas"), create(`"num_replicas":6`, 10052, "maximum replicas"),
		create(`"num_replicas":-1`, 10133, "negative"), create(`"sealed":true`, 10052, "sealed"), create(`"max_age":5`, 10052, "100ms"),
		create(`"max_age":1000000000,"duplicate_window":2000000000`, 10052, "max age"), create(`"later":true`, 10025, "later"),
		create(`"max_msgs":-2,"pedantic":true`, 10157, "max_msgs"), create(`"deny_purge":true,"allow_rollup_hdrs":true`, 10052, "purge"),
		create(`"discard_new_per_subject":true`, 10052, "discard new"), create(`"retention":"x"`, 10025, "JSON"),
		create(`"subject_delete_marker_ttl":5`, 10052, "1 second"), create(`"subject_delete_marker_ttl":-1`, 10052, "negative"),
		create(`"subject_delete_marker_ttl":1000000000,"pedantic":true`, 10052, "TTLs are disabled"),
		create(`"subject_delete_marker_ttl":1000000000,"pedantic":true,"allow_msg_ttl":true`, 10052, "roll-ups are disabled"),
		{"STREAM.UPDATE.D", `{"name":"D","deny_delete":true,"deny_purge":true,"subject_delete_marker_ttl":1000000000}`, 10052, "deny purge"},
		create(`"metadata":{"a":"`+strings.Repeat("x", 40_000)+`"}`, 10052, "bytes"),
		{"STREAM.CREATE.N", `{"name":"M"}`, 10056, "match"}, {"STREAM.CREATE.a/b", `{"name":"a/b"}`, 10128, "path"},
		{"STREAM.CREATE.ü", `{"name":"ü"}`, 10052, "a-z"}, {"STREAM.CREATE.S", `{"name":"S"}`, 10058, "in use"},
		{"STREAM.CREATE.__queue_state", `{"name":"__queue_state"}`, 10052, "__queue_state"},
		{"STREAM.UPDATE.N", `{"name":"N"}`, 10059, "not found"}, {"STREAM.UPDATE.S", `{"name":"S","storage":"memory"}`, 10052, "storage"},
		{"STREAM.UPDATE.S", `{"name":"S","retention":"workqueue"}`, 10052, "workqueue"},
		{"STREAM.UPDATE.S", `{"name":"S","subjects":["D"]}`, 10065, "overlap"}, {"STREAM.UPDATE.D", `{"name":"D"}`, 10052, "cancel"},
		{"STREAM.DELETE.S", `{"a":1}`, 10038, "empty"}, {"STREAM.PURGE.D", ``, 10110, "not permitted"},
		{"STREAM.PURGE.S", `{"seq":2,"keep":1}`, 10003, "bad"}, {"STREAM.MSG.DELETE.D", `{"seq":1,"no_erase":true}`, 10057, "not permitted"},
		{"STREAM.MSG.DELETE.D", `{"seq":1}`, 10057, "not permitted"}, {"STREAM.MSG.DELETE.S", `{"seq":9}`, 10043, "9"},
		{"STREAM.MSG.DELETE.S", `{"seq":9,"no_erase":true}`, 10043, "9"},
		{"STREAM.MSG.GET.S", `{"seq":1,"last_by_subj":"s.a"}`, 10003, "bad"}, {"STREAM.MSG.GET.S", `{"seq":18446744073709551615}`, 10037, "no"},
		{"STREAM.INFO.S~0", ``, 10059, "not found"}, {"STREAM.INFO.S.x", ``, 10003, "not supported"},
		{"STREAM.SNAPSHOT.S", `{}`, 10015, "deliver subject"}, {"STREAM.LEADER.STEPDOWN.S", ``, 10010, "cluster"}, {"INFOS", ``, 10003, "INFOS"},
	}
	for field, value := range map[string]string{
		"placement": `{"tags":["a"]}`, "template_owner": `"t"`,
	} {
		cases = append(cases, create(fmt.Sprintf("%q:%s", field, value), 10052, field+" is not supported"))
	}
	for _, c := range cases {
		refused(t, errorIn(t, m.ask("$JS.API."+c.subject, c.body)), c.code, c.words)
	}
	refused(t, errorIn(t, m.ask("$JS.API.STREAM.DELETE.S", "", "Nats-Required-Api-Level", "99")), 10185, "level")
	succeed(t, errorIn(t, m.ask("$JS.API.INFO", "", "Nats-Required-Api-Level", "1")))
	if names := m.streamNames(); !slices.Equal(names, []string{"D", "S"}) {
		t.Errorf("streams: %v", names)
	}
}

func (m *member) streamNames() []string {
	var a struct{ Streams []string }
	succeed(m.t, json.Unmarshal(m.ask("$JS.API.STREAM.NAMES", "").Data, &a))
	return a.Streams
}

// Goal: settings come back as they were set, and the topic's keys follow them. Method: make a stream with all that is taken, make
// it again, and change it until it is no longer compacted.
func TestSettingsBecomeTopicKeys(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	want := js.StreamConfig{
		Name: "S", Description: "a <b>", Subjects: []string{"s.a.>", "s.b"}, MaxConsumers: 3, MaxMsgs: 100, MaxBytes: 1 << 20,
		Discard: js.DiscardNew, MaxAge: time.Hour, MaxMsgsPerSubject: 5, MaxMsgSize: 999, Storage: js.MemoryStorage, Replicas: 1,
		NoAck: true, Duplicates: time.Second, DenyDelete: true, AllowRollup: true, Compression: js.S2Compression, AllowDirect: true,
		ConsumerLimits: js.StreamConsumerLimits{MaxAckPending: 7}, Metadata: map[string]string{"k": "v"},
	}
	check := func(s js.Stream, err error, keys string) {
		t.Helper()
		succeed(t, err)
		if got := s.CachedInfo().Config; !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		k := m.settings("S")
		if got := strings.Join([]string{
			k["cleanup.policy"], k["compaction.keep.per.key"], k["min.compaction.lag.ms"], k["retention.ms"], k["retention.bytes"],
		}, " "); got != keys {
			t.Errorf("keys %q, want %q", got, keys)
		}
	}
	for range 2 {
		check(m.create(want), nil, "compact,delete 5 1000 3600000 -1")
	}
	want.MaxAge, want.MaxMsgsPerSubject = 0, 1
	s, err := m.js.UpdateStream(m.ctx, want)
	check(s, err, "compact,delete 1 1000 -1 -1")
	want.Subjects = []string{"s", "t.>"} // the first is the null key
	s, err = m.js.UpdateStream(m.ctx, want)
	check(s, err, "delete 1 0 -1 -1")
	for _, subject := range []string{"s", "t.u"} {
		succeed(t, m.nc.Publish(subject, nil))
		got, err := s.GetLastMsgForSubject(m.ctx, subject)
		if err != nil || got.Subject != subject {
			t.Errorf("%s: %+v, %v", subject, got, err)
		}
	}
}

// Goal: to bind subjects to a topic costs it neither records nor settings. Method: ask for limits first, then for none, twice.
func TestBinding(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.topic(client.NewTopic{Name: "shop.orders", Partitions: 1, Configs: map[string]string{"retention.ms": "86400000"}},
		client.Record{Key: []byte("a")}, client.Record{Key: []byte("a")})
	c := js.StreamConfig{Name: "shop_orders", Subjects: []string{"orders.>"}}
	for _, harm := range []func(*js.StreamConfig){
		func(c *js.StreamConfig) { c.MaxMsgsPerSubject = 1 }, func(c *js.StreamConfig) { c.MaxAge = time.Minute },
		func(c *js.StreamConfig) { c.Retention = js.InterestPolicy },
	} {
		harmful := c
		harm(&harmful)
		_, err := m.js.CreateOrUpdateStream(m.ctx, harmful)
		refused(t, err, 10052, "2 records")
	}
	m.create(c)
	m.create(c)
	c.MaxMsgsPerSubject = 1
	s, err := m.js.CreateOrUpdateStream(m.ctx, c)
	succeed(t, err)
	if k := m.settings("shop.orders"); k["retention.ms"] != "86400000" || k["cleanup.policy"] != "delete" {
		t.Errorf("keys: %v", k)
	}
	if ack, err := m.js.Publish(m.ctx, "orders.b", nil); err != nil || ack.Sequence != 3 || ack.Stream != "shop_orders" {
		t.Errorf("%+v, %v", ack, err)
	}
	if got, err := s.GetLastMsgForSubject(m.ctx, "orders.a"); err != nil || got.Sequence != 2 {
		t.Errorf("%+v, %v", got, err)
	}
}

// Goal: each partition of a larger topic is a stream to read, and no more. Method: try all on one of four.
func TestPartitionsAsStreams(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.topic(client.NewTopic{Name: "orders", Partitions: 4}, client.Record{Key: []byte("k"), Value: []byte("v")}.At(3))
	if names := m.streamNames(); !slices.Equal(names, []string{"orders~0", "orders~1", "orders~2", "orders~3"}) {
		t.Errorf("streams: %v", names)
	}
	s, err := m.js.Stream(m.ctx, "orders~3")
	succeed(t, err)
	if got, err := s.GetMsg(m.ctx, 1); err != nil || got.Subject != "orders.k" || string(got.Data) != "v" {
		t.Errorf("%+v, %v", got, err)
	}
	for _, name := range []string{"orders", "orders~4", "orders~03", "orders~-1", "orders~"} {
		if _, err := m.js.Stream(m.ctx, name); !errors.Is(err, js.ErrStreamNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"orders", "orders~3"} {
		_, err = m.js.CreateOrUpdateStream(m.ctx, js.StreamConfig{Name: name})
		refused(t, err, 10052, "4 partitions")
	}
	refused(t, m.js.DeleteStream(m.ctx, "orders~3"), 10050, "as a whole")
	if _, err := m.js.Publish(m.ctx, "orders.k", nil, js.WithRetryAttempts(0)); !errors.Is(err, js.ErrNoStreamResponse) {
		t.Errorf("a publish: %v", err)
	}
}

// Goal: whatever is asked or published gets a response that a client can read. Method: the fuzzer chooses a request, and a header
// of a publish, for a real node.
func FuzzAPI(f *testing.F) {
	f.Add("STREAM.CREATE.N", `{"name":"N","subjects":["n.*"],"max_msgs_per_subject":1,"max_age":1000000000}`, "Nats-Msg-Id", "1")
	f.Add("STREAM.UPDATE.S", `{"name":"S","subjects":["s.>","t"],"allow_direct":true}`, "Nats-Expected-Last-Sequence", "1")
	f.Add("STREAM.INFO.S", `{"subjects_filter":">","offset":1,"deleted_details":true}`, "Nats-TTL", "1s")
	f.Add("STREAM.LIST", `{"offset":-1,"subject":"*.a"}`, "Nats-Rollup", "sub")
	f.Add("STREAM.PURGE.S", `{"filter":"s.*","keep":1}`, "KV-Operation", "DEL")
	f.Add("STREAM.MSG.GET.S", `{"start_time":"2020-01-01T00:00:00Z","next_by_subj":"s.a"}`, "Nats-Expected-Last-Subject-Sequence", "0")
	f.Add("DIRECT.GET.S", `{"multi_last":["s.>"],"batch":2,"seq":1}`, "a", "b")
	f.Add("CONSUMER.CREATE.S.C", `{"stream_name":"S","config":{"name":"C","ack_policy":"explicit","filter_subjects":["s.a"]}}`, "a", "b")
	shared := startMember(f)
	f.Fuzz(func(t *testing.T, subject, body, header, value string) {
		m := *shared
		m.t = t
		odd := func(r rune) bool { return r <= ' ' || r > '~' || r == '*' || r == '>' }
		if strings.ContainsFunc(subject, odd) || slices.Contains(strings.Split(subject, "."), "") || len(subject) > 1000 ||
			len(body)+len(header)+len(value) > 1<<19 || strings.HasPrefix(subject, "CONSUMER.MSG.NEXT.") {
			t.Skip("no request, or one that may wait")
		}
		for _, name := range m.streamNames() {
			succeed(t, m.js.DeleteStream(m.ctx, name))
		}
		m.create(js.StreamConfig{Name: "S", Subjects: []string{"s.>"}, AllowDirect: true})
		for _, msg := range []*nats.Msg{withHeaders("s.a", "", header, value), withHeaders("$JS.API."+subject, body)} {
			answer, err := m.nc.RequestMsg(msg, longWait)
			direct := strings.HasPrefix(msg.Subject, "$JS.API.DIRECT.GET.")
			if errors.Is(err, nats.ErrBadHeaderMsg) || direct && (err == nil || errors.Is(err, nats.ErrNoResponders)) {
				continue
			}
			succeed(t, err)
			if e := new(js.APIError); errors.As(errorIn(t, answer), &e) && (e.Code == 0 || e.ErrorCode == 0 || e.Description == "") {
				t.Errorf("%s", answer.Data)
			}
		}
	})
}

// Goal: a list costs a topic without subjects no index. Method: list such a topic, and look for the topic that an index needs.
func TestListWakesNoTopic(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.topic(client.NewTopic{Name: "orders", Partitions: 2}, client.Record{Key: []byte("a")}.At(1), client.Record{Key: []byte("b")}.At(1))
	list := func() (a struct {
		Streams []js.StreamInfo
		Missing []string
	}) {
		succeed(t, json.Unmarshal(m.ask("$JS.API.STREAM.LIST", "").Data, &a))
		return a
	}
	if s := list().Streams[1].State; s.Msgs != 2 || s.FirstSeq != 1 || s.LastSeq != 2 || s.Bytes == 0 || s.LastTime.IsZero() {
		t.Errorf("%+v", s)
	}
	if _, err := m.local.DescribeConfigs(m.ctx, "__queue_state"); err == nil {
		t.Error("a stream was woken")
	}
	m.create(js.StreamConfig{Name: "S"})
	_, err := m.js.Publish(m.ctx, "S", nil)
	succeed(t, err)
	_, err = m.js.CreateConsumer(m.ctx, "orders~1", js.ConsumerConfig{Durable: "c"})
	succeed(t, err)
	if a := list(); a.Streams[0].State.NumSubjects != 1 || a.Streams[1].State.Consumers != 0 || a.Streams[2].State.Consumers != 1 {
		t.Errorf("%+v", a)
	}
}

// Goal: the time of one record spoils no response. Method: a record whose milliseconds are microseconds, in the year 55,000.
func TestFarTimes(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	anyTime := map[string]string{"message.timestamp.after.max.ms": "9223372036854775807"}
	m.topic(client.NewTopic{Name: "far", Partitions: 1, Configs: anyTime}, client.Record{}.Timed(1.7e15))
	for subject, body := range map[string]string{"LIST": "", "INFO.far": "", "MSG.GET.far": `{"seq":1}`} {
		succeed(t, errorIn(t, m.ask("$JS.API.STREAM."+subject, body)))
	}
}

// Goal: who consumes a topic while it is bound gets the subjects that were published. Method: one pull waits through it.
func TestBindingReachesConsumers(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.topic(client.NewTopic{Name: "orders", Partitions: 1}, client.Record{Key: []byte("a")})
	c, err := m.js.CreateConsumer(m.ctx, "orders", js.ConsumerConfig{Durable: "c"})
	succeed(t, err)
	batch, err := c.Fetch(2, js.FetchMaxWait(longWait))
	succeed(t, err)
	<-batch.Messages()
	m.create(js.StreamConfig{Name: "orders", Subjects: []string{"shop.>"}})
	_, err = m.js.Publish(m.ctx, "shop.b", nil)
	succeed(t, err)
	if got := <-batch.Messages(); got == nil {
		t.Error(batch.Error())
	} else if got.Subject() != "shop.b" {
		t.Errorf("got %s", got.Subject())
	}
}
