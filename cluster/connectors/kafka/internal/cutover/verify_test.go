package cutover

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
)

func (w *world) verify(want mirror.VerifiedTopic, details ...string) {
	w.t.Helper()
	v, err := Verify(w.t.Context(), w.env(), []string{want.Name})
	sitetest.Must(w.t, err)
	got := v.Topics[0]
	if got.Verdict != want.Verdict || got.Records != want.Records || got.Behind != want.Behind || got.Expired != want.Expired {
		w.t.Fatalf("got %+v, want %+v", got, want)
	}
	expect(w.t, got.Details, details...)
}

// Goal: a copy of transactions and unusual records is equal, lag is counted, and a missing record is named.
// Method: the real copier; an aborted transaction is last, so that no record shows the end.
func TestVerify(t *testing.T) {
	w := newWorld(t, kfake.NumBrokers(3))
	odd := &kgo.Record{Topic: "t", Partition: 1, Key: []byte{}, Timestamp: time.UnixMilli(7)}
	odd.Headers = []kgo.RecordHeader{{Key: "h"}, {Key: "", Value: []byte{}}}
	sitetest.Must(t, w.Client.ProduceSync(t.Context(), odd).FirstErr())
	w.transaction("d e")(kgo.TryCommit)
	w.transaction("aborted")(kgo.TryAbort)
	w.catchUp()
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 6})
	w.Produce("t", 1, "late")
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 6, Behind: 1})
	w.Logs.Remove("t", 0, 4)
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Differs, Records: 5, Behind: 1}, "partition 0, offset 4: only the other cluster")
}

// Goal: retention is counted, and cannot explain a missing beginning where the topic has none. Method: each side deletes in turn.
func TestVerifyWithRetention(t *testing.T) {
	w := newWorld(t)
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 1))
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 2, Expired: 1})
	w.Logs.Expire("t", 0, 2)
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Equal, Records: 1, Expired: 1}, "begins at offset 2 here")
	topic, _ := w.Logs.Topic("t")
	sitetest.Must(t, w.Logs.Reshape(t.Context(), topic, 2, map[string]*string{"retention.ms": new("-1")}))
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Differs, Records: 1}, "partition 0, offset 1")
}

// Goal: a compacted topic is equal whichever side is further compacted, also after its promotion. Method: kfake's own compaction.
func TestVerifyCompacted(t *testing.T) {
	w := newWorld(t)
	w.Mirror("c", 1, map[string]string{"cleanup.policy": "compact"})
	for _, words := range []string{"a=1 b=1", "a=2", "c=1"} {
		w.Produce("c", 0, words)
	}
	w.catchUp()
	w.Source.Compact()
	w.verify(mirror.VerifiedTopic{Name: "c", Verdict: mirror.Equal, Records: 3})
	w.promote(mirror.Promote{Force: true})
	w.Logs.Remove("c", 0, 1)
	w.verify(mirror.VerifiedTopic{Name: "c", Verdict: mirror.Differs, Records: 2}, "offset 1")
	w.Logs.Append("c", 0, sitetest.Words("b=2")...)
	w.verify(mirror.VerifiedTopic{Name: "c", Verdict: mirror.Equal, Records: 2})
}

// Goal: what was not read is never equal. Method: each way of not reading.
func TestVerifyCannotCompare(t *testing.T) {
	w := newWorld(t)
	denied := w.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed, Count: -1})
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Incomparable}, "partition 0 cannot be read in the other cluster")
	denied.Remove()
	_, err := w.Admin.UpdatePartitions(t.Context(), 3, "t")
	sitetest.Must(t, err)
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Incomparable, Records: 3}, "3 partitions")
	sitetest.Must(t, errors.Join(w.Source.DeleteTopic("t"), w.Source.CreateTopic("t", 2, nil), w.Source.CreateTopic("new", 1, nil)))
	w.verify(mirror.VerifiedTopic{Name: "t", Verdict: mirror.Incomparable}, "recreated")
	w.Mirror("empty", 1, nil)
	w.Produce("empty", 0, "x")
	w.verify(mirror.VerifiedTopic{Name: "empty", Verdict: mirror.Incomparable, Behind: 1}, "no record")
	if v, err := Verify(t.Context(), w.env(), nil); err != nil || len(v.Topics) != 3 || v.Topics[1].Verdict != mirror.Incomparable {
		t.Errorf("all topics: %+v, %v", v, err)
	}
	if _, err := Verify(t.Context(), w.env(), []string{"unknown"}); !errors.Is(err, fault.UnknownTopicOrPartition) {
		t.Errorf("an unknown topic: %v", err)
	}
}

// Goal: every fetched byte is paid for at the mirror's rate. Method: a limiter that never refills.
func TestVerifyPaysForItsBytes(t *testing.T) {
	w := newWorld(t)
	w.config[site.KeyBytesPerSecond] = "80"
	source, err := newSourceLogs(t.Context(), w.env())
	sitetest.Must(t, err)
	defer source.client.Close()
	if source.limiter.Limit() != 80 {
		t.Errorf("the rate is %v", source.limiter.Limit())
	}
	source.limiter = rate.NewLimiter(1e-9, 1000)
	got, err := source.log(mirror.Partition{Topic: "t"})(t.Context(), 0)
	if paid := 1000 - source.limiter.Tokens(); err != nil || len(got.records) == 0 || paid < 61 {
		t.Errorf("%d records have cost %v bytes, %v", len(got.records), paid, err)
	}
}
