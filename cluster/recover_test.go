//go:build node || integration

package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a recovery takes each partition from the survivor that has come furthest, aborts a transaction whose coordinator is lost,
// moves a group back that is beyond the end of its partition, and changes nothing without execute; a majority is rejected.
// Method: two of five nodes survive in fake time. One of them had stopped early, and the other has no replica of the
// transaction's coordinator or of partition 2.
func TestRecoverFromSurvivors(t *testing.T) {
	operate(t, 5, func(w *trio) {
		ctx, c := w.t.Context(), w.member(1).Client()
		w.spread(ctx, "t", []record.MemberID{1, 2, 3}, []record.MemberID{3, 2, 1}, []record.MemberID{3, 4, 5})
		writer := w.kafka()
		w.fill(writer, 3, 2, 10)
		open := w.openTransactionElsewhere(writer)
		var groups []string
		for i := range 20 { // the offsets of some are on a survivor
			groups = append(groups, fmt.Sprint("g", i))
			at := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "t", Partition: 2}, Offset: 2, LeaderEpoch: record.NoEpoch}
			if err := c.SetGroupOffsets(ctx, groups[i], at); err != nil {
				w.t.Fatal(err)
			}
		}
		w.awaitHealth(1, 0, "")
		w.stop(1)
		w.fill(writer, 2, 1, 10)
		writer.Close()
		open.Close()
		for n := 2; n <= 5; n++ {
			w.stop(n)
		}
		if _, err := Recover(ctx, []string{w.dirs[1], w.dirs[2], w.dirs[3], w.dirs[4]}, true); !strings.Contains(fmt.Sprint(err), "no recovery") {
			w.t.Errorf("four of five: %v", err)
		}
		var r Recovery
		for _, execute := range []bool{false, true} {
			var err error
			r, err = Recover(ctx, []string{w.dirs[1], w.dirs[2]}, execute)
			ours := slices.DeleteFunc(r.Partitions, func(p RecoveredPartition) bool { return p.Topic != "t" })
			if err != nil || ours[0].Member != 2 || ours[0].End != 4 || ours[1].End != 3 || !ours[2].Empty || (r.ClusterID != "") != execute {
				w.t.Fatalf("%+v, %v", ours, err)
			}
		}
		if len(r.Aborted) != 1 || len(r.Rewound) == 0 || r.Rewound[0].To != 0 {
			w.t.Fatalf("aborted %+v, rewound %+v", r.Aborted, r.Rewound)
		}
		w.startTogether(1, 2)
		if all, err := w.member(1).Client().ReviewLosses(ctx); strings.Count(fmt.Sprint(all), "aborted by recover") != 1 ||
			!strings.Contains(fmt.Sprint(all), "__cluster_metadata") {
			w.t.Errorf("the losses are %v: %v", all, err)
		}
		reader := w.kafka(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer reader.Close()
		w.fill(reader, 3, 1, 10)
		read := 0
		w.within(time.Minute, "all that was committed", func() (any, bool) {
			read += reader.PollFetches(nil).NumRecords() //nolint:staticcheck // nil asks for what is there
			return read, read == 9
		})
		if at, err := w.member(2).Client().GroupOffsets(ctx, r.Rewound[0].Group); err != nil || at[0].Offset != 0 {
			w.t.Errorf("%+v, %v", at, err)
		}
	})
}

// openTransactionElsewhere leaves a transaction open in partition 0 of topic t, whose coordinator has no replica on node 1 or 2.
func (w *trio) openTransactionElsewhere(admin *kgo.Client) *kgo.Client {
	open := w.kafka(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	if err := errors.Join(open.BeginTransaction(), open.ProduceSync(w.t.Context(), kgo.StringRecord("open")).FirstErr()); err != nil {
		w.t.Fatal(err)
	}
	moves := kadm.AlterPartitionAssignmentsReq{}
	for p := range w.member(1).table.Load().Topics[config.TransactionsTopic].Partitions {
		moves.Assign(config.TransactionsTopic, int32(p), []int32{3, 4, 5})
	}
	if answers, err := kadm.NewClient(admin).AlterPartitionAssignments(w.t.Context(), moves); err != nil || answers.Error() != nil {
		w.t.Fatal(answers, err)
	}
	w.within(time.Minute, "the end of the moves", func() (any, bool) { s := w.state(1); return s.Troubled, s.TroubledTotal == 0 })
	return open
}

// startTogether starts nodes that wait for each other.
func (w *trio) startTogether(members ...int) {
	var starting sync.WaitGroup
	for _, n := range members {
		starting.Go(func() { w.start(n) })
	}
	starting.Wait()
}
