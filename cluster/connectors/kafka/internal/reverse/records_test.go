package reverse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

func produceFault(err *kerr.Error, count int) kfake.Fault {
	return kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: err, Count: count}
}

// Goal: records go back unchanged, and keep their offsets until our log has a gap.
// Method: null and empty fields and repeated headers, then a marker; against the newest protocol and one without topic IDs.
func TestRecordsGoBack(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V2_4_0()} {
		w := newWorld(t, nil, kfake.MaxVersions(versions))
		w.start()
		want := []record.Record{
			{Offset: 2, TimestampMs: 1_700_000_000_009, Key: []byte{}, Headers: []record.Header{{Key: "h"}, {Key: "h", Value: []byte{}}}},
			{Offset: 3, TimestampMs: 1_700_000_000_001, Value: []byte{}},
		}
		w.Logs.Append("t", 0, want...)
		if row, got := w.complete(), w.old(); row.Shifted || row.CopiedRecords != 2 || row.Offsets != 2 || !reflect.DeepEqual(got, want) {
			t.Fatalf("the old topic has %+v; progress %+v", got, row)
		}
		w.Logs.Skip("t", 0, 1)
		w.write("c")
		if row := w.complete(); !row.Shifted || len(w.part.Warnings()) > 0 {
			t.Fatalf("after a gap: %+v, %q", row, w.part.Warnings())
		}
		w.expectOld("2: 3: 4:c")
	}
}

// Goal: lost responses, moving leaders and restarts neither repeat nor lose a record.
// Method: each transaction of two records meets one fault; a timed-out append of kfake is still appended.
func TestFaultsOfTheSourceAndRestarts(t *testing.T) {
	w := newWorld(t, nil, kfake.NumBrokers(3))
	w.start()
	var want []string
	for i := range 16 {
		switch i % 4 {
		case 0:
			w.Source.Fault(produceFault(kerr.RequestTimedOut, 1))
		case 1:
			w.Source.ShufflePartitionLeaders()
		case 2:
			w.Source.Fault(produceFault(kerr.UnknownProducerID, 1))
		}
		w.write(fmt.Sprintf("x%d y%d", i, i))
		w.Logs.Skip("t", 0, 1)
		if want = append(want, fmt.Sprintf("%d:x%d %d:y%d", 2+2*i, i, 3+2*i, i)); i%3 > 0 {
			w.complete()
		}
		if i%5 < 2 {
			w.start()
		}
	}
	w.complete()
	w.expectOld(strings.Join(want, " "))
}

// Goal: a task that cannot store sends nothing. Method: a store that fails, as that of a deposed task does.
func TestDeposedTaskSendsNothing(t *testing.T) {
	w := newWorld(t, nil)
	w.write("c")
	env, fenced := w.env(), errors.New("fenced")
	env.Store = func(context.Context, ...connect.Position) error { return fenced }
	if err := New(env).Run(t.Context()); !errors.Is(err, fenced) {
		t.Fatalf("the task ends with %v", err)
	}
	w.expectOld("")
}

// Goal: a foreign write stops the partition, also one that ends where our unsent batch would.
// Method: one while the task is idle, and one while it is down with an open intent.
func TestForeignWrite(t *testing.T) {
	for _, idle := range []bool{true, false} {
		w := newWorld(t, nil)
		w.start()
		w.write("c")
		if w.complete(); !idle {
			fault := produceFault(kerr.NotEnoughReplicas, -1)
			fault.When = func(r kmsg.Request) bool { // it stays, because a request may outlast its task
				return bytes.Contains(r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records, []byte("unsent"))
			}
			w.Source.Fault(fault)
			w.write("unsent")
			w.await("it waits", func(row mirror.TopicProgress) bool { return row.State == mirror.StateWaiting })
			w.stop()
		}
		if w.Produce("t", 0, "foreign"); !idle {
			w.start()
		}
		w.warns("t/0 has been written by others", "offset 3 there", "--end-reverse --force")
		w.write("e")
		w.start()
		w.await("it stays stopped", func(row mirror.TopicProgress) bool {
			return row.State == mirror.StateStopped && row.BeyondCut == 1 && row.LagRecords > 0
		})
		w.expectOld("2:c 3:foreign")
	}
}

// Goal: batches shrink to the old topic's limit, and a record beyond it waits for the remedy.
// Method: max.message.bytes of 1,000 there, and then the remedy.
func TestMaxMessageBytes(t *testing.T) {
	w := newWorld(t, map[string]string{"max.message.bytes": "1000"})
	w.write(strings.Repeat(strings.Repeat("x", 300)+" ", 20) + strings.Repeat("y", 2000) + " z")
	w.start()
	w.warns("t/0", "from offset 22", "MESSAGE_TOO_LARGE", "max.message.bytes")
	w.alter("max.message.bytes", "5000")
	if w.complete(); len(w.old()) != 22 || len(w.part.Warnings()) > 0 {
		t.Fatalf("the old topic has %d records; warnings %q", len(w.old()), w.part.Warnings())
	}
}

// Goal: what retention and the expiry of tombstones take before it is copied is reported for good.
// Method: both happen while the task is down.
func TestOvertakenHere(t *testing.T) {
	w := newWorld(t, map[string]string{"cleanup.policy": "compact,delete", "delete.retention.ms": "3600000"})
	w.write("c=1 d=1")
	w.write("a= e=2")
	w.Logs.Expire("t", 0, 4)
	w.Logs.Remove("t", 0, 4)
	w.Advance(2 * time.Hour)
	for range 2 {
		w.start()
		if row := w.complete(); row.Missed != 2 || !sitetest.Warns(w.part, "2 offsets of t/0") || !sitetest.Warns(w.part, "delete.retention.ms") {
			t.Fatalf("progress %+v, warnings %q", row, w.part.Warnings())
		}
	}
	w.expectOld("2:2")
}

// Goal: a log that has lost copied records, here or there, stops its partition. Method: a lost end here; a recreated topic there.
func TestLostRecords(t *testing.T) {
	for text, lose := range map[string]func(*world){
		"has lost records in this cluster": func(w *world) { w.Logs.LoseEnd("t", 0, 2) },
		"has been deleted in the other cluster": func(w *world) {
			sitetest.Must(t, errors.Join(w.Source.DeleteTopic("t"), w.Source.CreateTopic("t", 1, nil)))
			w.ProduceWith(w.NewClient(), "t", 0, "x y z")
		},
	} {
		w := newWorld(t, nil)
		w.start()
		w.write("c")
		w.complete()
		lose(w)
		w.warns(text)
	}
}

// Goal: a replaced timestamp is reported. Method: the response of a broker with LogAppendTime.
func TestLogAppendTimeThere(t *testing.T) {
	w := newWorld(t, map[string]string{"message.timestamp.type": "LogAppendTime"})
	if warnings, err := Permitted(t.Context(), w.env(), []string{"t"}); err != nil || len(warnings) != 1 {
		t.Fatalf("before the promotion: %q, %v", warnings, err)
	}
	w.Source.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		record.Batch(r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records).StampAppendTime(1) // kfake stamps only such batches
		return nil, nil, false
	})
	w.start()
	w.write("c")
	w.warns("topic t", "LogAppendTime", "CreateTime")
}

// Goal: a partition that was added here is copied once the old topic has it. Method: a topic with two partitions and one cut.
func TestAddedPartition(t *testing.T) {
	w := newWorld(t, nil)
	sitetest.Must(t, w.Source.CreateTopic("u", 1, nil))
	sitetest.Must(t, w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "u", Partitions: 2, Origin: mirror.Origin{Mirror: "old"}}})[0])
	u, _ := w.Logs.Topic("u")
	sitetest.Must(t, w.Logs.Promote(t.Context(), u, mirror.Promotion{Cut: make([]record.Offset, 2), Reverse: true}))
	w.Logs.Append("u", 1, sitetest.Words("x")...)
	w.start()
	w.warns("u/1 does not exist", "2 partitions")
	_, err := w.Admin.UpdatePartitions(t.Context(), 2, "u")
	sitetest.Must(t, err)
	w.await("both are copied", func(row mirror.TopicProgress) bool {
		return row.Name == "u" && row.Partitions == 2 && row.CopiedRecords == 1
	})
}
