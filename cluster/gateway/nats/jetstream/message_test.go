//go:build node || integration

package jetstream_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: what other listeners have written reaches NATS clients well-formed, and can be asked for. Method: keys that are no
// subjects, and headers that would end their line.
func TestRecordsOfOtherDoors(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	headers := []record.Header{{Key: "a: b", Value: []byte("x\r\nNats-Sequence: 9")}, {Key: "null"}, {Key: "bytes", Value: []byte{0, 0xff}}}
	var records []client.Record
	for _, key := range [][]byte{nil, {}, []byte("a b"), []byte("*"), []byte("a..b"), {0xff}} {
		records = append(records, client.Record{Key: key, Headers: headers})
	}
	m.topic(client.NewTopic{Name: "t", Partitions: 1}, records...)
	s, err := m.js.Stream(m.ctx, "t")
	succeed(t, err)
	for i, subject := range []string{"t", "t.%", "t.a%20b", "t.%2A", "t.a.%2Eb", "t.%FF"} {
		got, err := s.GetLastMsgForSubject(m.ctx, subject)
		if err != nil || got.Subject != subject || got.Sequence != uint64(i+1) ||
			got.Header.Get("a%3A%20b") != "x%0D%0ANats-Sequence: 9" || got.Header.Get("bytes") != "\x00\xff" {
			t.Errorf("%s: %+v, %v", subject, got, err)
		}
	}
}

// Goal: the log has a message as it was published, on both ways there. Method: read with the Go client what went in with and
// without a message id: the largest one, an empty one, and the marker of a deleted key.
func TestMessagesAsRecords(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	for name, id := range map[string]string{"plain": "Id", "decided": "Nats-Msg-Id"} {
		s := m.create(js.StreamConfig{Name: name, Subjects: []string{name + ".>"}})
		key := strings.Repeat("k", 3000)
		large := withHeaders(name+"."+key, "", id, "1", "h", "first", "h", strings.Repeat("x", 60_000))
		large.Data = bytes.Repeat([]byte{7}, int(m.nc.MaxPayload())-(large.Size()-len(large.Subject)))
		for _, msg := range []*nats.Msg{large, withHeaders(name+".a", "", id, "2"), withHeaders(name+".a", "", id, "3", "KV-Operation", "DEL")} {
			_, err := m.js.PublishMsg(m.ctx, msg)
			succeed(t, err)
		}
		r := m.records(name, 3)
		if string(r[0].Key) != key || !bytes.Equal(r[0].Value, large.Data) || len(r[0].Headers) != 3 || r[1].Value == nil || r[2].Value != nil {
			t.Errorf("%s: %d bytes with %d headers, then %+v", name, len(r[0].Value), len(r[0].Headers), r[1:])
		}
		got, err := s.GetMsg(m.ctx, 1)
		if err != nil || !bytes.Equal(got.Data, large.Data) || !reflect.DeepEqual(got.Header, large.Header) {
			t.Errorf("%s: the largest does not come back: %v", name, err)
		}
	}
}

// Goal: a publish that cannot be stored as it is meant is rejected with JetStream's code. Method: a table; nothing may be stored.
func TestRefusedPublishes(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	s := m.create(js.StreamConfig{Name: "S", Subjects: []string{"s.>"}})
	m.create(js.StreamConfig{Name: "T", MaxMsgSize: 100, AllowRollup: true, AllowMsgTTL: true})
	for _, c := range []struct {
		subject, header, value string
		code                   js.ErrorCode
	}{
		{"s.*", "a", "b", 10003}, {"s.>", "a", "b", 10003}, {"s.\xff", "a", "b", 10003}, {"s.a", "a", strings.Repeat("x", 1<<16), 10097},
		{"s.a", "Nats-Expected-Stream", "T", 10060}, {"s.a", "Nats-Expected-Last-Sequence", "1", 10071},
		{"s.a", "Nats-Expected-Last-Sequence", "x", 10071}, {"s.a", "Nats-Expected-Last-Subject-Sequence", "1", 10071},
		{"s.a", "Nats-Expected-Last-Subject-Sequence-Subject", "s.b", 10193}, {"s.a", "Nats-Expected-Last-Msg-Id", "a", 10070},
		{"s.a", "Nats-Rollup", "sub", 10111}, {"s.a", "Nats-TTL", "5s", 10166}, {"s.a", "Nats-Incr", "+1", 10168},
		{"s.a", "Nats-Batch-Id", "b", 10174}, {"s.a", "Nats-Schedule", "@hourly", 10188}, {"s.a", "Nats-Stream-Source", "x 1", 10227},
		{"T", "a", strings.Repeat("x", 100), 10054}, {"T", "Nats-Rollup", "some", 10111}, {"T", "Nats-TTL", "5ms", 10165},
	} {
		refused(t, errorIn(t, m.ask(c.subject, "", c.header, c.value)), c.code, "")
	}
	sealed := s.CachedInfo().Config
	sealed.Sealed = true
	s, err := m.js.UpdateStream(m.ctx, sealed)
	succeed(t, err)
	refused(t, errorIn(t, m.ask("s.a", "")), 10109, "sealed")
	if state := s.CachedInfo().State; state.LastSeq != 0 || state.FirstSeq != 0 {
		t.Errorf("%+v", state)
	}
}

// Goal: a connection's publishes keep their order whichever way each goes, and its next request sees them. Method: publish without
// replies, with ids and conditions that hold only in order between plain ones, and ask at once.
func TestOrderWithoutReplies(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	s := m.create(js.StreamConfig{Name: "S"})
	const n = 3000
	for i := range n {
		msg := withHeaders("S", strconv.Itoa(i)+strings.Repeat(" ", 200))
		if i%500 == 499 {
			msg.Header.Set("Nats-Msg-Id", strconv.Itoa(i))
		} else if i > n/2 && i%100 == 0 {
			msg.Header.Set("Nats-Expected-Last-Sequence", strconv.Itoa(i))
		}
		succeed(t, m.nc.PublishMsg(msg))
	}
	if info, err := s.Info(m.ctx); err != nil || info.State.Msgs != n {
		t.Fatalf("%+v, %v", info, err)
	}
	for i, r := range m.records("S", n) {
		if got := strings.TrimSpace(string(r.Value)); got != strconv.Itoa(i) {
			t.Fatalf("offset %d has message %s", i, got)
		}
	}
}

// Goal: direct gets answer as JetStream does, also in batches. Method: a table of requests, with sequence or status, what is
// pending and the sequence before, of each response.
func TestDirectGet(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.create(js.StreamConfig{Name: "S", Subjects: []string{"s.*"}, AllowDirect: true})
	for _, subject := range []string{"s.a", "s.b", "s.a", "s.c", "s.b"} {
		succeed(t, m.nc.Publish(subject, []byte("x")))
	}
	inbox, err := m.nc.SubscribeSync(m.nc.NewInbox())
	succeed(t, err)
	for _, c := range [][3]string{
		{"S", `{"seq":2}`, "2//"}, {"S.s.a", ``, "3//"}, {"S", `{"seq":3,"next_by_subj":"s.b"}`, "5//"},
		{"S", `{"start_time":"2000-01-01T00:00:00Z"}`, "1//"}, {"S", `{"seq":2,"batch":2}`, "2/3/0 3/2/2 204/2/3"},
		{"S", `{"seq":1,"batch":9,"max_bytes":1}`, "1/4/0 204/4/1"}, {"S", `{"multi_last":["s.a","s.b"]}`, "3/1/0 5/0/3 204/0/5"},
		{"S", `{"multi_last":["s.*"],"batch":1}`, "3/2/0 204/2/3"}, {"S", `{"multi_last":["s.*"],"seq":4}`, "4/1/0 5/0/4 204/0/5"},
		{"S", `{"multi_last":["s.*"],"up_to_seq":2}`, "408//"}, {"S", `{"multi_last":["s.z"]}`, "404//"}, {"S", `{"seq":6}`, "404//"},
		{"S", ``, "408//"}, {"S", `{`, "408//"}, {"S.s.a", `{"seq":1}`, "408//"},
	} {
		succeed(t, m.nc.PublishRequest("$JS.API.DIRECT.GET."+c[0], inbox.Subject, []byte(c[1])))
		for want := range strings.FieldsSeq(c[2]) {
			msg, err := inbox.NextMsg(longWait)
			succeed(t, err)
			h := msg.Header.Get
			if got := fmt.Sprint(h("Nats-Sequence"), h("Status"), "/", h("Nats-Num-Pending"), "/", h("Nats-Last-Sequence")); got != want {
				t.Fatalf("%v: got %s, want %s", c, got, want)
			}
		}
	}
}
