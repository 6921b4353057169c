//go:build integration

package nats

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

type (
	source   = jetstream.StreamSource
	settings = jetstream.StreamConfig
	mappings = []jetstream.SubjectTransformConfig
)

// Goal: mirrors and sources behave as on nats-server. Method: each scenario on both, alone and as a cluster.
func TestMirrorsAndSources(t *testing.T) {
	compareConsumers(t, map[string]func(clients){
		"exact": mirrorIsExact, "gaps": mirrorHasGaps, "promoted": mirrorIsPromoted, "direct": mirrorServesDirectGets,
		"several": severalSources, "updated": sourcesAreUpdated, "full": fullStreamWaits, "again": originIsCreatedAgain,
		"counted": countersAreSummed, "buckets": bucketsAreCopied, "work": workQueueIsDrained, "bad": badOriginsAreRejected,
	})
}

// put publishes messages whose payload is their subject.
func (r *reader) put(subjects ...string) {
	r.Helper()
	for _, subject := range subjects {
		_, err := r.js.Publish(r.Context(), subject, []byte(subject))
		r.ok(err)
	}
}

func (r *reader) open(name string) jetstream.Stream {
	r.Helper()
	s, err := r.js.Stream(r.Context(), name)
	r.ok(err)
	return s
}

func (r *reader) get(stream string, sequence uint64) *jetstream.RawStreamMsg {
	r.Helper()
	m, err := r.open(stream).GetMsg(r.Context(), sequence)
	r.ok(err)
	return m
}

// awaitStream waits for a fact about a stream, and returns its info.
func (r *reader) awaitStream(name, what string, fact func(*jetstream.StreamInfo) bool) (info *jetstream.StreamInfo) {
	r.Helper()
	defer func() {
		if r.Failed() && info != nil {
			r.Logf("%+v", info.State)
			for _, s := range append(info.Sources, info.Mirror) {
				r.Logf("%+v", s)
			}
		}
	}()
	r.until(name+" "+what, func() bool {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		s, err := r.js.Stream(ctx, name)
		if err == nil {
			info = s.CachedInfo()
		}
		return err == nil && fact(info)
	})
	return info
}

// holds waits until a stream has reached the last of some messages, and checks that it has no others. Each is "sequence subject".
func (r *reader) holds(name string, want ...string) {
	r.Helper()
	var last uint64
	_, _ = fmt.Sscan(want[len(want)-1], &last)
	info := r.awaitStream(name, "has its last message", func(i *jetstream.StreamInfo) bool { return i.State.LastSeq >= last })
	var got []string
	for sequence, s := info.State.FirstSeq, r.open(name); sequence <= info.State.LastSeq; sequence++ {
		m, err := s.GetMsg(r.Context(), sequence)
		if err == nil {
			got = append(got, fmt.Sprint(m.Sequence, " ", m.Subject))
		} else if err != jetstream.ErrMsgNotFound {
			r.Fatal(err)
		}
	}
	if !slices.Equal(got, want) {
		r.Fatalf("%s has %q, want %q", name, got, want)
	}
}

func (c clients) update(s settings) error {
	if c.clustered {
		s.Replicas = 3
	}
	_, err := c.js.UpdateStream(c.Context(), s)
	return err
}

func mirrorIsExact(c clients) {
	c.put("exact.a", "exact.b")
	c.ok(c.open("exact").DeleteMsg(c.Context(), 2))
	c.createStream(settings{Name: "exact_m", Mirror: &source{Name: "exact"}})
	_, err := c.js.PublishMsg(c.Context(), &nats.Msg{Subject: "exact.c", Data: []byte("x"), Header: nats.Header{"Colour": {"red", "blue"}}},
		jetstream.WithMsgID("id"))
	c.ok(err)
	c.holds("exact_m", "1 exact.a", "3 exact.c")
	if was, is := c.get("exact", 3), c.get("exact_m", 3); fmt.Sprint(*was) != fmt.Sprint(*is) {
		c.Fatalf("the origin has %v, the mirror %v", was, is)
	}
	c.ok(c.open("exact").DeleteMsg(c.Context(), 1))
	c.ok(c.open("exact_m").DeleteMsg(c.Context(), 3))
	c.put("exact.d")
	c.holds("exact_m", "1 exact.a", "4 exact.d")
	c.awaitStream("exact_m", "has no lag", func(i *jetstream.StreamInfo) bool {
		m := i.Mirror
		return m.Name == "exact" && m.Lag == 0 && m.Active >= 0 && m.Error == nil && len(i.Config.Subjects) == 0 && i.Config.Duplicates == 0
	})
	c.createStream(settings{Name: "exact_mm", Mirror: &source{Name: "exact_m"}})
	c.holds("exact_mm", "1 exact.a", "4 exact.d")
}

func mirrorHasGaps(c clients) {
	c.put("gaps.a", "gaps.b", "gaps.c")
	start := c.get("gaps", 3).Time.Add(2 * time.Millisecond)
	c.until("the start time has passed", func() bool { return time.Since(start) > 2*time.Millisecond })
	c.put("gaps.a", "gaps.b")
	for name, m := range map[string]*source{
		"filter": {FilterSubject: "gaps.b"}, "sequence": {OptStartSeq: 3}, "time": {OptStartTime: &start},
		"mapped": {SubjectTransforms: mappings{{Source: "gaps.a", Destination: "first"}, {Source: "gaps.b"}}},
	} {
		m.Name = "gaps"
		c.createStream(settings{Name: "gaps_" + name, Mirror: m})
	}
	c.holds("gaps_filter", "2 gaps.b", "5 gaps.b")
	c.holds("gaps_sequence", "3 gaps.c", "4 gaps.a", "5 gaps.b")
	c.holds("gaps_time", "4 gaps.a", "5 gaps.b")
	c.holds("gaps_mapped", "1 first", "2 gaps.b", "4 first", "5 gaps.b")
	c.createStream(settings{
		Name: "gaps_own", Mirror: &source{Name: "gaps", OptStartSeq: 5},
		SubjectTransform: &jetstream.SubjectTransformConfig{Source: "gaps.*", Destination: "own.$1"},
	})
	c.holds("gaps_own", "5 own.b")
}

func mirrorIsPromoted(c clients) {
	c.put("promoted.a", "promoted.b")
	s := settings{Name: "promoted_m", Mirror: &source{Name: "promoted"}}
	c.createStream(s)
	c.holds(s.Name, "1 promoted.a", "2 promoted.b")
	s.MaxMsgs = 100
	c.ok(c.update(s))
	s.Mirror = &source{Name: "promoted", FilterSubject: "promoted.a"}
	c.rejected(c.update(s), 10055)
	c.ok(c.update(settings{Name: s.Name, Subjects: []string{"own.>"}}))
	c.createStream(settings{Name: "promoted_witness", Mirror: &source{Name: "promoted"}})
	c.put("promoted.c", "promoted.d", "own.a")
	c.holds("promoted_witness", "1 promoted.a", "2 promoted.b", "3 promoted.c", "4 promoted.d")
	c.holds(s.Name, "1 promoted.a", "2 promoted.b", "3 own.a")
	c.rejected(c.update(s), 10055)
}

func mirrorServesDirectGets(c clients) {
	c.ok(c.update(settings{Name: "direct", Subjects: []string{"direct.>"}, AllowDirect: true}))
	c.put("direct.a")
	if s := c.createStream(settings{Name: "direct_m", Mirror: &source{Name: "direct"}}); !s.CachedInfo().Config.MirrorDirect {
		c.Fatal("the mirror has not inherited direct gets")
	}
	c.holds("direct_m", "1 direct.a")
	c.ok(c.js.DeleteStream(c.Context(), "direct"))
	c.until("the mirror responds for its origin", func() bool {
		m, err := c.conn.Request("$JS.API.DIRECT.GET.direct.direct.a", nil, time.Second)
		return err == nil && string(m.Data) == "direct.a" && m.Header.Get("Nats-Stream") == "direct_m"
	})
}

func severalSources(c clients) {
	c.createStream(settings{Name: "several_2", Subjects: []string{"two.>"}})
	c.put("several.a", "several.b", "two.early")
	c.createStream(settings{Name: "several_all", Subjects: []string{"all.>"}, Sources: []*source{
		{Name: "several", FilterSubject: "several.b"},
		{Name: "several_2", OptStartSeq: 2, SubjectTransforms: mappings{{Source: "two.*", Destination: "mapped.$1"}}},
	}})
	c.holds("several_all", "1 several.b")
	_, err := c.js.Publish(c.Context(), "two.late", nil, jetstream.WithExpectLastSequence(1), jetstream.WithMsgID("id"))
	c.ok(err)
	c.holds("several_all", "1 several.b", "2 mapped.late")
	c.put("all.own")
	c.createStream(settings{Name: "several_chain", Sources: []*source{{Name: "several_all"}}})
	c.holds("several_chain", "1 several.b", "2 mapped.late", "3 all.own")
	for stream, want := range map[string]string{
		"several_all": "several_2 2 two.* mapped.$1 two.late ", "several_chain": "several_all 2 > > mapped.late ",
	} {
		h := c.get(stream, 2).Header
		if from := h.Values("Nats-Stream-Source"); len(from) != 1 || !strings.HasPrefix(from[0], want) || h.Get("Nats-Msg-Id") != "id" ||
			h.Get("Nats-Expected-Last-Sequence") != "" {
			c.Fatalf("%s has the headers %v", stream, h)
		}
	}
}

func sourcesAreUpdated(c clients) {
	c.createStream(settings{Name: "updated_2", Subjects: []string{"second.>"}})
	first, second := &source{Name: "updated"}, &source{Name: "updated_2"}
	s := settings{Name: "updated_all", Sources: []*source{first}}
	c.createStream(s)
	c.put("updated.a", "second.a")
	c.holds(s.Name, "1 updated.a")
	s.Sources = []*source{second}
	c.ok(c.update(s))
	c.holds(s.Name, "1 updated.a", "2 second.a")
	c.put("updated.b", "second.b")
	c.holds(s.Name, "1 updated.a", "2 second.a", "3 second.b")
	s.Sources = []*source{first, second}
	c.ok(c.update(s))
	c.holds(s.Name, "1 updated.a", "2 second.a", "3 second.b", "4 updated.b")
	first.FilterSubject = "updated.b" // it starts anew
	c.ok(c.update(s))
	c.holds(s.Name, "1 updated.a", "2 second.a", "3 second.b", "4 updated.b", "5 updated.b")
}

func fullStreamWaits(c clients) {
	s := c.createStream(settings{Name: "full_all", MaxMsgs: 2, Discard: jetstream.DiscardNew, Sources: []*source{{Name: "full"}}})
	c.put("full.a", "full.b", "full.c")
	c.holds("full_all", "1 full.a", "2 full.b")
	c.ok(s.Purge(c.Context()))
	c.holds("full_all", "3 full.c")
}

func originIsCreatedAgain(c clients) {
	c.createStream(settings{Name: "again_all", Sources: []*source{{Name: "again"}}})
	c.put("again.a", "again.b")
	c.holds("again_all", "1 again.a", "2 again.b")
	c.ok(c.js.DeleteStream(c.Context(), "again"))
	c.createStream(settings{Name: "again", Subjects: []string{"again.>"}})
	c.put("again.c")
	c.holds("again_all", "1 again.a", "2 again.b", "3 again.c")
}

func countersAreSummed(c clients) {
	add := func(subject, n string) {
		_, err := c.js.PublishMsg(c.Context(), &nats.Msg{Subject: subject, Header: nats.Header{"Nats-Incr": {n}}})
		c.ok(err)
	}
	sum := settings{Name: "counted_sum", Subjects: []string{"sum.>"}, AllowMsgCounter: true}
	for _, site := range []string{"eu", "us"} {
		c.createStream(settings{Name: site, Subjects: []string{site + ".>"}, AllowMsgCounter: true, MaxMsgsPerSubject: 1})
		add(site+".hits", "2")
		add(site+".hits", "3")
		sum.Sources = append(sum.Sources, &source{Name: site, SubjectTransforms: mappings{{Source: site + ".>", Destination: "sum.>"}}})
	}
	c.createStream(sum)
	c.createStream(settings{Name: "counted_plain", Sources: []*source{{Name: "eu"}}})
	c.holds(sum.Name, "1 sum.hits", "2 sum.hits")
	c.holds("counted_plain", "1 eu.hits")
	add("sum.hits", "100")
	add("us.hits", "-1")
	c.holds(sum.Name, "1 sum.hits", "2 sum.hits", "3 sum.hits", "4 sum.hits")
	m := c.get(sum.Name, 4)
	got := fmt.Sprintf("%s %s %s %s", m.Data, m.Header.Get("Nats-Incr"), m.Header.Get("Nats-Counter-Sources"), c.get("counted_plain", 1).Data)
	if want := `{"val":"109"} -1 {"eu":{"eu.hits":"5"},"us":{"us.hits":"4"}} {"val":"5"}`; got != want {
		c.Fatalf("got %s, want %s", got, want)
	}
}

func bucketsAreCopied(c clients) {
	create := func(config jetstream.KeyValueConfig) jetstream.KeyValue {
		kv, err := c.js.CreateKeyValue(c.Context(), config)
		c.ok(err)
		return kv
	}
	origin := create(jetstream.KeyValueConfig{Bucket: "origin"})
	for _, key := range []string{"a", "b", "a"} {
		_, err := origin.PutString(c.Context(), key, "v")
		c.ok(err)
	}
	create(jetstream.KeyValueConfig{Bucket: "mirror", Mirror: &source{Name: "origin"}})
	sourced := create(jetstream.KeyValueConfig{Bucket: "sourced", Sources: []*source{{Name: "origin"}}})
	c.holds("KV_mirror", "2 $KV.origin.b", "3 $KV.origin.a")
	c.holds("KV_sourced", "1 $KV.sourced.b", "2 $KV.sourced.a")
	c.ok(origin.Purge(c.Context(), "b"))
	c.holds("KV_mirror", "3 $KV.origin.a", "4 $KV.origin.b")
	c.holds("KV_sourced", "2 $KV.sourced.a", "3 $KV.sourced.b")
	if keys, err := sourced.Keys(c.Context()); err != nil || !slices.Equal(keys, []string{"a"}) {
		c.Fatal(keys, err)
	}
	c.awaitStream("KV_mirror", "has no error", func(i *jetstream.StreamInfo) bool { return i.Mirror.Error == nil })
}

func workQueueIsDrained(c clients) {
	work := c.createStream(settings{Name: "work_queue", Subjects: []string{"jobs.>"}, Retention: jetstream.WorkQueuePolicy})
	_, err := work.CreateOrUpdatePushConsumer(c.Context(), jetstream.ConsumerConfig{
		Durable: "c", DeliverSubject: "to", AckPolicy: jetstream.AckFlowControlPolicy, FilterSubject: "jobs.a",
	})
	c.ok(err)
	c.put("jobs.a", "jobs.b", "jobs.a")
	c.createStream(settings{Name: "work_all", Sources: []*source{
		{Name: "work_queue", Consumer: &jetstream.StreamConsumerSource{Name: "c", DeliverSubject: "to"}},
	}})
	c.holds("work_all", "1 jobs.a", "2 jobs.a")
	c.awaitStream("work_queue", "has only the other message", func(i *jetstream.StreamInfo) bool {
		return i.State.Msgs == 1 && i.State.FirstSeq == 2
	})
}

func badOriginsAreRejected(c clients) {
	for body, code := range map[string]string{
		`"mirror":{"name":"bad"},"subjects":["x"]`: "10034", `"mirror":{"name":"bad"},"sources":[{"name":"bad"}]`: "10031",
		`"mirror":{"name":"bad"},"first_seq":2`: "10143", `"mirror":{"name":"a.b"}`: "10142", `"sources":[null]`: "10141",
		`"sources":[{"name":"bad"},{"name":"bad"}]`: "10140", `"sources":[{"name":"bad"}],"allow_msg_schedules":true`: "10187",
		`"sources":[{"name":"bad","filter_subject":"a","subject_transforms":[{"src":"a"}]}]`: "10144",
		`"sources":[{"name":"bad","subject_transforms":[{"src":"a.*"},{"src":"a.b"}]}]`:      "10147",
		`"mirror":{"name":"bad","subject_transforms":[{"src":"a..b"}]}`:                      "10151",
		`"mirror":{"name":"bad","subject_transforms":[{"src":"a","dest":"{{nope(1)}}"}]}`:    "10154",
		`"mirror":{"name":"x"}`: "detected cycle", `"sources":[{"name":"x"}]`: "detected cycle",
	} {
		c.api("STREAM.CREATE.x", `{"name":"x",`+body+`}`, code)
	}
	c.createStream(settings{Name: "bad_m", Mirror: &source{Name: "bad"}})
	c.createStream(settings{Name: "bad_s", Subjects: []string{"other.>"}, Sources: []*source{{Name: "bad_m", FilterSubject: "bad.>"}}})
	s := settings{Name: "bad", Subjects: []string{"bad.>"}, Sources: []*source{{Name: "bad_s"}}}
	c.rejected(c.update(s), 10052)

	c.createStream(settings{Name: "bad_peer", Subjects: []string{"peer.>"}, Sources: []*source{{Name: "bad", FilterSubject: "bad.>"}}})
	s.Sources = []*source{{Name: "bad_peer", FilterSubject: "peer.>"}}
	c.ok(c.update(s))
	c.put("bad.a")
	c.holds("bad_peer", "1 bad.a")
	c.put("peer.a")
	c.holds("bad", "1 bad.a", "2 peer.a")
}
