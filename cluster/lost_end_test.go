//go:build node || integration

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const firstBucket = "log/long/00000001.0"

// cutAt truncates the log of node 1 within a record.
func (w *trio) cutAt(n uint64) {
	path := filepath.Join(w.dirs[1], firstBucket, "frames")
	content, err := os.ReadFile(path)
	if err = errors.Join(err, os.Truncate(path, int64(bytes.Index(content, marked(n, repairedSize))))); err != nil {
		w.t.Fatal(err)
	}
}

// loseLastWrite writes one more record to the stopped node 1, and puts the earlier bucket back.
func (w *trio) loseLastWrite() {
	bucket, older := filepath.Join(w.dirs[1], firstBucket), w.t.TempDir()
	err := os.CopyFS(older, os.DirFS(bucket))
	w.start(1)
	w.writeUncompressed(1)
	w.stop(1)
	if err = errors.Join(err, os.RemoveAll(bucket), os.CopyFS(bucket, os.DirFS(older))); err != nil {
		w.t.Fatal(err)
	}
}

// askForEnd asks for the end of t/0 in each way by which a reader checks its position.
func (w *trio) askForEnd() map[string]error {
	m, ctx, deadline := w.member(1), w.t.Context(), time.Now().Add(time.Minute)
	look, _ := broker.Await(ctx, func(done func(broker.Fenced)) { m.broker.Fence(broker.Fence{Topic: "t", OnlyLook: true}, done) })
	bounds, _ := broker.Await(ctx, func(done func([]host.Bounds)) {
		(&hostlocal.Port{Cluster: m.cluster}).Bounds(broker.Who{}, []host.Partition{{Topic: "t"}}, deadline, done)
	})
	cl, q := w.kafka(), kmsg.NewPtrListOffsetsRequest()
	defer cl.Close()
	latest := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: -1, Timestamp: broker.TimestampLatest}
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest}}}
	listed, err := q.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		w.t.Fatal(err)
	}
	return map[string]error{
		"connector": look.Err, "application": bounds[0].Err, "ListOffsets": kerr.ErrorForCode(listed.Topics[0].Partitions[0].ErrorCode),
		"OffsetForLeaderEpoch": m.broker.EpochEnds(broker.Who{}, []broker.EpochQuery{{Topic: "t", Current: record.NoEpoch, Epoch: 2}})[0].Err,
	}
}

// Goal: readers wait at a partition that has lost its end, and are not told a smaller one. Method: three such losses; damage in the
// middle is the control.
func TestLostEndIsNotReported(t *testing.T) {
	for name, harm := range map[string]func(*trio){
		"middle": func(w *trio) { w.damage([]uint64{5}) }, "last": func(w *trio) { w.damage([]uint64{10, 11}) },
		"cut": func(w *trio) { w.cutAt(8) }, "older bucket": (*trio).loseLastWrite,
	} {
		withRecords(t, 1, func(w *trio) {
			w.stop(1)
			harm(w)
			w.start(1)
			for reader, err := range w.askForEnd() {
				if waits := err != nil && (fault.CodeOf(err).Retryable() || kerr.IsRetriable(err)); waits != (name != "middle") {
					w.t.Errorf("%s, %s: %v", name, reader, err)
				}
			}
			ahead := broker.FetchPartition{Topic: "t", From: repairedRecords + 1, Epoch: record.NoEpoch, LastEpoch: 2}
			got, _ := broker.Await(w.t.Context(), func(done func(broker.Fetched)) {
				w.member(1).broker.Fetch(broker.Fetch{Partitions: []broker.FetchPartition{ahead}}, done)
			})
			if p := got.Partitions[0]; !errors.Is(p.Err, fault.NotLeader) || p.Diverging != nil {
				w.t.Errorf("%s, a fetch after the end: %+v", name, p)
			}
		})
	}
}

// Goal: accepting a loss records it from the first missing offset, and a partition that stays read-only names the step that is left.
// Method: a log has lost a write, and is cut within an earlier one.
func TestAcceptLossOfCutLog(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		startAdvising := func(step string) {
			w.start(1)
			if _, err := w.member(1).Client().Produce(w.t.Context(), client.Record{Topic: "t"}); !strings.Contains(fmt.Sprint(err), step) {
				w.t.Errorf("a write does not name %q: %v", step, err)
			}
		}
		w.stop(1)
		w.loseLastWrite()
		w.cutAt(11)
		startAdvising("--storage-accept-loss")
		w.stop(1)
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
		startAdvising("topic recover t/0 --execute")
		if checks := fmt.Sprint(w.state(1).Checks); strings.Contains(checks, "catch up") {
			w.t.Errorf("health promises that it heals: %s", checks)
		}
		w.acknowledgeLost("[from 11 on]")
		w.recoverPartition()
		w.writeUncompressed(1)
	})
}

// Goal: a node whose class has no bucket left starts once the loss is accepted. Method: the bucket's folder is removed.
func TestAcceptLossOfBuckets(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		w.stop(1)
		w.removeFolder(1, firstBucket)
		if _, err := Inspect(w.dirs[1]); !strings.Contains(fmt.Sprint(err), "--storage-accept-loss") {
			w.t.Errorf("without the setting: %v", err)
		}
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
		w.start(1)
		w.acknowledgeLost("[from 0 on]")
		w.writeUncompressed(1)
		w.stop(1)
		w.start(1)
		w.awaitHealth(1, 0, "")
	})
}
