//go:build node || integration

package mirrored

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/statements"
)

const lacksGrowth = "topic t: it has gained partitions in the other cluster"

// writeRows gives the keys 1 to 4 of the topic t a value, as a new producer with Java's partitioner does.
func (s site) writeRows(value string, ms int64) {
	s.Helper()
	producer := s.kafka()
	for key := 1; key <= 4; key++ {
		r := &kgo.Record{Key: fmt.Append(nil, key), Value: fmt.Appendf(nil, `{"v":%q}`, value), Timestamp: time.UnixMilli(ms)}
		s.ok(producer.ProduceSync(s.ctx, r).FirstErr())
	}
}

func (s site) addPartitions(topic string) {
	s.Helper()
	grown, err := kadm.NewClient(s.kafka()).UpdatePartitions(s.ctx, 3, topic)
	s.ok(err, grown.Error())
}

// rowsOfT includes the warnings that follow the rows.
func (s site) rowsOfT() string {
	s.Helper()
	var r result
	end, err := s.SQL().Query(s.ctx, statements.Request{Text: postgres + "SELECT k, v FROM t ORDER BY k"}, &r)
	s.ok(err)
	return fmt.Sprint(r.rows, r.Notes, end.Notes)
}

func (s site) problems() string {
	s.Helper()
	status, err := s.mirrors().Status(s.ctx, operator, "old")
	s.ok(err)
	return fmt.Sprint(status.Problems)
}

// Goal: the dry run, the status and the promotion name a table whose keys may have moved, also without the source, and the remedy works.
// Method: the rows are written again with earlier timestamps after a growth. A stream is named too. The control is a table that was
// empty when it grew.
func TestGrownTableIsNamed(t *testing.T) {
	const (
		declare = "CREATE TABLE %[1]s (k VARCHAR PRIMARY KEY, v VARCHAR) WITH (KAFKA_TOPIC = '%[1]s', KEY_FORMAT = 'KAFKA', " +
			"VALUE_FORMAT = 'JSON'%s);"
		saved = `[["1" "new"] ["2" "new"] ["3" "new"] ["4" "new"]]`
	)
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost=", lost), func(t *testing.T) {
			there, here := sqlSite(t), sqlSite(t)
			there.ok(there.sql(declareOrders + fmt.Sprintf(declare, "t", ", PARTITIONS = 1") + fmt.Sprintf(declare, "idle", ", PARTITIONS = 1")))
			there.order(1)
			there.writeRows("old", epochMs+1000)
			here.follow(there)
			here.equal("the problems before the growth", here.problems(), "[]")
			for _, topic := range []string{"idle", "orders", "t"} {
				there.addPartitions(topic)
			}
			there.writeRows("new", epochMs)
			there.has(there.rowsOfT(), saved)

			config := map[string]string{"connector.class": mirror.Plugin, "bootstrap.servers": there.KafkaAddr()}
			here.has(fmt.Sprint(here.result(here.mirrors().Plan(here.ctx, operator, "old", config)).Plan.Findings),
				"{topic t it has gained partitions")
			clustertest.Await(t, "the status names t and orders, and not idle", func() bool {
				problems := here.problems()
				return strings.Contains(problems, lacksGrowth) && strings.Contains(problems, "topic orders: it has gained partitions")
			})
			if here.awaitCopyOf(there); lost {
				here.ok(there.Close())
			}
			promoted := here.result(here.mirrors().Promote(here.ctx, operator, "old", mirror.Promote{Force: lost})).Promoted
			here.has(fmt.Sprint(promoted.Warnings), lacksGrowth, "mirror alter old sync.growth.unchecked.topics=RE")
			here.has(here.problems(), lacksGrowth)

			here.ok(here.sql(fmt.Sprintf(declare, "t", "")))
			here.has(here.rowsOfT(), `"old"]`, "is a guess")
			clustertest.Await(t, "the ends are recorded", func() bool { return len(here.port.Table().Topics["t"].Ends) > 0 })
			here.writeRows("new", epochMs)
			got := here.rowsOfT()
			here.equal("the rows are right, and no guess", strings.HasPrefix(got, saved) && !strings.Contains(got, "is a guess"), true)
		})
	}
}

// Goal: the copy of a table that grew before the mirror was added warns of expiring tombstones as its original does. Method: the rows are
// written before the growth, and only a key that stays in its partition; so only the earlier partition count shows the risk.
func TestCopyKnowsEarlierCounts(t *testing.T) {
	const declare = "CREATE TABLE t (k VARCHAR PRIMARY KEY, v VARCHAR) WITH (KAFKA_TOPIC = 't', KEY_FORMAT = 'KAFKA', " +
		"VALUE_FORMAT = 'JSON'%s);"
	there, here := sqlSite(t), sqlSite(t)
	there.ok(there.sql(fmt.Sprintf(declare, ", PARTITIONS = 1")))
	there.ok(there.sql("INSERT INTO t VALUES ('1', 'old');"))
	there.addPartitions("t")
	here.follow(there)
	here.equal("the earlier counts", fmt.Sprint(here.port.Table().Topics["t"].GrownFrom), "[1]")
	here.result(here.mirrors().Promote(here.ctx, operator, "old", mirror.Promote{}))
	here.ok(here.sql(fmt.Sprintf(declare, "")))
	for _, s := range []site{there, here} {
		s.has(s.rowsOfT(), `[["1" "old"]]`, "a deleted row returns once compaction has removed its tombstone")
	}
}

// Goal: a grown stream is named with its offsets, and only while it has records from before the growth. Method: those are deleted there.
func TestGrownStreamIsNamedForAWhile(t *testing.T) {
	there, here := sqlSite(t), sqlSite(t)
	there.ok(there.sql(declareOrders))
	there.order(1, 2, 3)
	there.addPartitions("orders")
	here.follow(there)
	clustertest.Await(t, "it is named", func() bool { return strings.Contains(here.problems(), "read up to PARTITION=OFFSET ") })
	admin := kadm.NewClient(there.kafka())
	ends, err := admin.ListEndOffsets(there.ctx, "orders")
	there.ok(err)
	deleted, err := admin.DeleteRecords(there.ctx, ends.Offsets())
	there.ok(err, deleted.Error())
	clustertest.Await(t, "it is no longer named", func() bool { return here.problems() == "[]" })
}
