//go:build integration

package backups

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
)

var cuts = flag.Int("cuts", 4, "how many backups under load TestCut restores")

// Goal: every cut has whole transactions, also those that are decided and lack markers. Method: restore backups of three busy
// nodes. The controls are a manifest with topics of two cuts, and one that forgets the decisions for one topic.
func TestCut(t *testing.T) {
	t.Parallel()
	l := newLocation()
	nodes := start(t, l.config(), 3)
	b := openBank(t, nodes[0].KafkaAddr())
	faultsOf := func(m *archive.Manifest, acknowledged [tellers]int64) []string {
		object, err := archive.Encode(m)
		check(t, errors.Join(err, objectstore.PutBytes(t.Context(), l, "backups/"+m.ID+".manifest", object)))
		restored := l.restore(t, m.ID)
		defer func() { check(t, restored.Close()) }()
		return audit(t, restored.KafkaAddr(), acknowledged)
	}
	var previous *archive.Manifest
	for n, tornWithoutDecisions := 0, false; n < *cuts || !tornWithoutDecisions; n++ {
		acknowledged := b.awaitMore(t)
		var m *archive.Manifest
		harness.Await(t, limit, func() bool {
			m = l.manifest(t, backUp(t, nodes[n%len(nodes)]).ID)
			return slices.ContainsFunc(m.Topics["debits"], func(l archive.Log) bool { return len(l.Commit) > 0 })
		}, "a cut in the middle of a commit")
		if faults := faultsOf(m, acknowledged); len(faults) > 0 {
			t.Fatal(faults)
		}
		if n == 1 {
			if previous.Topics["credits"] = m.Topics["credits"]; len(faultsOf(previous, [tellers]int64{})) == 0 {
				t.Fatal("the audit passes the topics of two cuts")
			}
		}
		previous = l.manifest(t, m.ID)
		for i := range m.Topics["debits"] {
			m.Topics["debits"][i].Commit = nil
		}
		tornWithoutDecisions = tornWithoutDecisions || len(faultsOf(m, acknowledged)) > 0
	}
}

func (l location) manifest(t *testing.T, id string) *archive.Manifest {
	m, err := archive.Open(within(t), l, id)
	check(t, err)
	return m
}

// Goal: a cut is one instant, also for writes outside transactions and while leaders move. Method: a writer goes round the
// partitions and waits for each record, so at any instant the ends are one descending step. The control mixes two cuts.
func TestCutIsOneInstant(t *testing.T) {
	t.Parallel()
	const ring = 9
	l := newLocation()
	nodes := start(t, l.config(), 3)
	createTopic(t, nodes[0].KafkaAddr(), "ring", ring)
	writer := dial(t, nodes[0].KafkaAddr(), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	ctx, cancel := context.WithCancel(within(t))
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	writing.Go(func() {
		for n := int32(0); writer.ProduceSync(ctx, &kgo.Record{Topic: "ring", Partition: n % ring}).FirstErr() == nil; n++ {
			if n%50 == 49 {
				_ = nodes[0].Client().TransferLeader(ctx, "ring", rand.N[record.Partition](ring), nodes[rand.N(3)].ID()) // it may lead already
			}
		}
	})
	isStep := func(logs []archive.Log) bool {
		return slices.IsSortedFunc(logs, func(a, b archive.Log) int { return int(b.End - a.End) }) && logs[0].End-logs[ring-1].End <= 1
	}
	first := l.manifest(t, backUp(t, nodes[0]).ID).Topics["ring"]
	logs := first
	for n := 0; n < 20**cuts || logs[0].End < first[0].End+30; n++ {
		check(t, ctx.Err())
		if logs = l.manifest(t, backUp(t, nodes[n%3]).ID).Topics["ring"]; !isStep(logs) {
			t.Fatalf("no instant had these logs: %+v", logs)
		}
	}
	if logs[3] = first[3]; isStep(logs) {
		t.Fatal("the check passes the logs of two cuts")
	}
}
