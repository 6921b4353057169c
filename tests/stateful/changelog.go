package stateful

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/tests/harness"
)

// changelogTopics are those of the application.
var changelogTopics = []string{countedChangelog, "ledger-customers-changelog", "ledger-windows-changelog"}

const countedChangelog = "ledger-counted-changelog"

// Changelog is what is committed of one partition of a changelog, read at one moment.
type Changelog struct {
	End     record.Offset
	Records []*kgo.Record
}

// Changelogs reads every partition of the changelogs up to its present end, by topic and partition.
func Changelogs(t testing.TB, address string) map[string]*Changelog {
	t.Helper()
	return ReadAll(t, address, changelogTopics...)
}

// ReadAll is Changelogs for any topics.
func ReadAll(t testing.TB, address string, topics ...string) map[string]*Changelog {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c := connect(t, address, kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ends := endsOf(ctx, t, kadm.NewClient(c), topics...)
	logs, missing := map[string]*Changelog{}, map[*Changelog]place{}
	ends.Each(func(o kadm.ListedOffset) {
		l := &Changelog{End: record.Offset(o.Offset)}
		if logs[nameOf(o.Topic, o.Partition)] = l; o.Offset > 0 {
			missing[l] = place{o.Topic, o.Partition, 0}
		}
	})
	for len(missing) > 0 {
		brief, stop := context.WithTimeout(ctx, 5*time.Second)
		f := c.PollFetches(brief)
		if stop(); errors.Is(f.Err(), context.DeadlineExceeded) && ctx.Err() == nil {
			maps.DeleteFunc(missing, func(l *Changelog, p place) bool { return p.emptyUpTo(ctx, c, l.End) })
			continue
		}
		if err := f.Err(); err != nil {
			t.Fatalf("read %v: %v", topics, err)
		}
		for _, r := range f.Records() {
			l := logs[nameOf(r.Topic, r.Partition)]
			if record.Offset(r.Offset) < l.End && !r.Attrs.IsControl() {
				l.Records = append(l.Records, r)
			}
			missing[l] = place{r.Topic, r.Partition, r.Offset + 1}
			if record.Offset(r.Offset) >= l.End-1 { // the last may be aborted, and then its marker follows
				delete(missing, l)
			}
		}
	}
	return logs
}

// place is where a reader goes on.
type place struct {
	topic     string
	partition int32
	offset    int64
}

// emptyUpTo reports whether the leader has no committed record from here to an offset. Compaction leaves only the header of the marker
// that ends a log, and a consumer does not tell that it has passed that.
func (p place) emptyUpTo(ctx context.Context, c *kgo.Client, end record.Offset) bool {
	topics, err := kadm.NewClient(c).ListTopics(ctx, p.topic)
	if err != nil {
		return false
	}
	part, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.partition, p.offset, 1<<20
	request.IsolationLevel = 1
	topic := topics[p.topic]
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	answer, err := request.RequestWith(ctx, c.Broker(int(topic.Partitions[p.partition].Leader)))
	if err != nil || len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return false
	}
	how := kgo.ProcessFetchPartitionOpts{Topic: p.topic, Partition: p.partition, Offset: p.offset, IsolationLevel: kgo.ReadCommitted()}
	got, next := kgo.ProcessFetchPartition(how, &answer.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	return got.Err == nil && len(got.Records) == 0 && record.Offset(next) >= end
}

// endsOf returns the high watermarks of topics. A leader that was just elected does not tell its own yet.
func endsOf(ctx context.Context, t testing.TB, admin *kadm.Client, topics ...string) (ends kadm.ListedOffsets) {
	t.Helper()
	var err error
	harness.Await(t, limit, func() bool {
		ends, err = admin.ListEndOffsets(ctx, topics...)
		err = errors.Join(err, ends.Error())
		return !kerr.IsRetriable(err)
	}, "the ends of %v", topics)
	if err != nil {
		t.Fatal(err)
	}
	return ends
}

func nameOf(topic string, partition int32) string { return fmt.Sprintf("%s/%d", topic, partition) }

// Compare returns where the rows of databases are not the replay of the changelogs up to their marks. Whole says
// that they have to be the replay of everything. A row that compaction has taken from below the mark, because there
// is a newer one behind it, is not compared.
func Compare(dbs []Database, logs map[string]*Changelog, whole bool) (faults []error) {
	for _, db := range dbs {
		if db.Mark == nil {
			if whole || len(db.Rows) > 0 {
				faults = append(faults, fmt.Errorf("%s has %d rows and no mark", db.Task, len(db.Rows)))
			}
			continue
		}
		_, p, _ := strings.Cut(db.Task, "_")
		partition, err := strconv.ParseInt(p, 10, 32)
		if err != nil {
			return append(faults, fmt.Errorf("a database of task %q", db.Task))
		}
		rows := len(db.Rows)
		for _, s := range db.Mark.Stores {
			l := logs[nameOf(s.Changelog, int32(partition))]
			if l == nil {
				faults = append(faults, fmt.Errorf("%s: store %s has no changelog", db.Task, s.Name))
				continue
			}
			n, found := compareStore(db, s, l, whole)
			rows -= n
			faults = append(faults, found...)
		}
		if rows != 0 {
			faults = append(faults, fmt.Errorf("%s: %d rows are of no store", db.Task, rows))
		}
	}
	return faults
}

// compareStore also returns how many rows of the database are of this store.
func compareStore(db Database, s *diskv1.TaskStore, l *Changelog, whole bool) (rows int, faults []error) {
	bad := func(format string, args ...any) {
		faults = append(faults, fmt.Errorf("%s, store %s: %s", db.Task, s.Name, fmt.Sprintf(format, args...)))
	}
	at := record.Offset(s.ChangelogNext)
	if at > l.End || whole && at != l.End {
		bad("its mark is at offset %d of the changelog, which ends at %d", at, l.End)
	}
	var ahead int64 // after a crash, a row may be that of any record up to here
	for _, p := range db.Mark.Inputs {
		if p.Topic == s.Changelog {
			ahead = p.Next
		}
	}
	if record.Offset(ahead) > l.End {
		bad("its rows are at offset %d of the changelog, which ends at %d", ahead, l.End)
	}
	replay, later := map[string][]byte{}, map[string]bool{}
	for _, r := range l.Records {
		key := string(state.RowKey(nil, uint16(s.Number), r.Key))
		switch {
		case record.Offset(r.Offset) >= at:
			if later[key] = true; r.Offset < ahead && slices.Equal(db.Rows[key], r.Value) {
				delete(replay, key)
			}
		case r.Value == nil:
			delete(replay, key)
		default:
			replay[key] = r.Value
		}
	}
	for key, value := range db.Rows {
		if n, _, ok := state.SplitRowKey([]byte(key)); !ok || uint32(n) != s.Number {
			continue
		}
		rows++
		want, ok := replay[key]
		if !ok && !later[key] || ok && !slices.Equal(want, value) {
			bad("row %q is %q, the changelog has %q (%v)", key, value, want, ok)
		}
	}
	for key, want := range replay {
		if _, ok := db.Rows[key]; !ok {
			bad("row %q is missing, the changelog has %q", key, want)
		}
	}
	return rows, faults
}
