//go:build node || integration

package cluster_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: late and skipped records do not vanish without a sign: the description of an application has their numbers and
// the record whose time made them late, also in the next run, and the log warns once. Method: a record 50 minutes ahead,
// then late ones and one without a key.
func TestLateRecordsAreTold(t *testing.T) {
	visits := topology.NewTopic("visits", serde.String, serde.String)
	late := topology.NewTopic("late", serde.String, serde.String)
	log := &cluster.Journal{}
	m := start(t, cluster.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	makeTopics(t, m, 1, "visits", "late")
	now := time.Now().Truncate(time.Millisecond)
	far := now.Add(50 * time.Minute)
	send := func(key []byte, value string, at time.Time) {
		t.Helper()
		r := client.Record{Topic: "visits", Key: key, Value: []byte(value), TimestampMs: at.UnixMilli()}
		if _, err := m.Client().Produce(testContext(t), r); err != nil {
			t.Fatal(err)
		}
	}
	for life, want := range []int64{2, 1} { // what is counted begins again with each run
		b := topology.NewBuilder("shop")
		counts := topology.CountWindowed(topology.From(b, visits).GroupByKey(), topology.Tumbling(time.Minute),
			topology.WindowKV("per-minute", serde.String, serde.Int64))
		counts.Late().To(late)
		r := run(m, built(t, b))
		last := "second"
		if life == 0 {
			send([]byte("k"), "good", now)
			send([]byte("k"), "far", far)
			send(nil, "no key", now)
			send([]byte("k"), "first", now)
		} else {
			last = "third"
		}
		send([]byte("k"), last, now)
		await(t, m, "late", last)
		commits := time.NewTicker(10 * time.Millisecond)
		defer commits.Stop()
		var told app.TaskDetail
		for told.Late < want {
			<-commits.C
			d, err := m.DescribeApp(testContext(t), "shop", false)
			if err != nil {
				t.Fatal(err)
			}
			told = d.Tasks[0]
		}
		mover := app.TimedRecord{Topic: "visits", Offset: 1, TimeMs: far.UnixMilli()}
		if c := told.Clock; c.MovedBy == nil || *c.MovedBy != mover {
			t.Errorf("life %d: the clock was moved by %+v", life, c.MovedBy)
		}
		if told.Late != want || told.Skipped != int64(1-life) {
			t.Errorf("life %d: %d late, %d skipped: %+v", life, told.Late, told.Skipped, told.Passed)
		}
		stopRun(t, r)
	}
	why := log.Count("moved_by.topic=visits moved_by.partition=0 moved_by.offset=1")
	if warned := log.Count("too late"); warned != 2 || why != 2 {
		t.Errorf("two runs, %d warnings, %d with the record", warned, why)
	}
}
