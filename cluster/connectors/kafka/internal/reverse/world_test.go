package reverse

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// world has the reversed topic "t", whose partition 0 has the records "a b" before the cut.
type world struct {
	*sitetest.Site
	t      *testing.T
	groups sitetest.Committed
	part   site.Part
	stop   func()
}

func newWorld(t *testing.T, settings map[string]string, options ...kfake.Opt) *world {
	w := &world{Site: sitetest.New(t, options...), t: t}
	topic := w.Mirror("t", 1, settings)
	for _, r := range sitetest.Words("a=1 b=1") {
		original := &kgo.Record{Topic: "t", Key: r.Key, Value: r.Value, Timestamp: time.UnixMilli(r.TimestampMs)}
		sitetest.Must(t, w.Client.ProduceSync(t.Context(), original).FirstErr())
	}
	frame := append(make([]byte, mirror.FrameRoom), sitetest.NewBatch(t, record.CodecNone, 0, sitetest.Words("a=1 b=1")...)...)
	sitetest.Must(t, w.Logs.Copy(t.Context(), []mirror.Copy{{Partition: topic.Partition(0), Frame: frame}})[0])
	sitetest.Must(t, w.Logs.Promote(t.Context(), topic, mirror.Promotion{Time: w.Now(), Cut: []record.Offset{2}, Reverse: true}))
	return w
}

func (w *world) env() *site.Env {
	env := w.Env(nil)
	env.Target.Groups = &w.groups
	return env
}

// start ends the running task attempt, and starts another.
func (w *world) start() {
	if w.stop != nil {
		w.stop()
	}
	w.part = New(w.env())
	w.stop = sitetest.Run(w.t, w.part)
}

func (w *world) write(words string) { w.Logs.Append("t", 0, sitetest.Words(words)...) }

// old returns the records of the old topic after the cut.
func (w *world) old() (all []record.Record) {
	for reader, from := site.NewReader(w.Client, "t"), record.Offset(2); ; {
		read := reader.Read(w.t.Context(), 0, from, 1<<20)
		sitetest.Must(w.t, read.Err)
		records, err := sitetest.Decode(read.Batches)
		sitetest.Must(w.t, err)
		if all, from = append(all, records...), read.Next; from >= read.End {
			return all
		}
	}
}

func (w *world) expectOld(want string) {
	w.t.Helper()
	var words []string
	for _, r := range w.old() {
		words = append(words, fmt.Sprintf("%d:%s", r.Offset, r.Value))
	}
	if got := strings.Join(words, " "); got != want {
		w.t.Fatalf("the old topic has %q, want %q", got, want)
	}
}

// await returns the first row that was checked after the call, and for which a fact holds.
func (w *world) await(what string, fact func(mirror.TopicProgress) bool) (row mirror.TopicProgress) {
	w.t.Helper()
	since := w.Now()
	defer func() {
		if w.t.Failed() {
			w.t.Logf("progress %+v, warnings %q", sitetest.Progress(w.part), w.part.Warnings())
		}
	}()
	sitetest.Await(w.t, what, func() bool {
		for _, row = range sitetest.Progress(w.part).Topics {
			if row.Checked.After(since) && fact(row) {
				return true
			}
		}
		return false
	})
	return row
}

func (w *world) complete() mirror.TopicProgress {
	w.t.Helper()
	return w.await("the way back is complete", func(row mirror.TopicProgress) bool {
		return row.State == mirror.StateReversed && row.LagRecords == 0 && row.GroupsBehind == 0
	})
}

func (w *world) warns(texts ...string) {
	w.t.Helper()
	w.await(fmt.Sprintf("it warns of %q", texts), func(mirror.TopicProgress) bool { return sitetest.Warns(w.part, texts...) })
}

func (w *world) commit(group string, offset record.Offset, metadata string) {
	w.groups.Commit(group, false, mirror.GroupOffset{Topic: "t", Offset: offset, Metadata: metadata})
}

func (w *world) commitThere(group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	sitetest.Must(w.t, w.Admin.CommitAllOffsets(w.t.Context(), group, offsets))
}

// expectGroup waits until the way back is complete, and then checks the offset of a group there. -1 stands for none.
func (w *world) expectGroup(group string, offset int64, metadata string) {
	w.t.Helper()
	w.complete()
	fetched := w.Admin.FetchManyOffsets(w.t.Context(), group)[group].Fetched
	got, ok := fetched.Lookup("t", 0)
	if ok != (offset >= 0) || ok && (got.At != offset || got.Metadata != metadata) {
		w.t.Fatalf("group %s has %+v there, want %d with %q", group, got, offset, metadata)
	}
}

func (w *world) alter(key, value string) {
	_, err := w.Admin.AlterTopicConfigs(w.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, "t")
	sitetest.Must(w.t, err)
}
