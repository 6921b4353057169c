//go:build node || integration

package mirrored

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

const doubleTotals = "CREATE OR REPLACE TABLE totals AS SELECT shop, SUM(2 * n) AS total FROM orders GROUP BY shop;"

func (s site) awaitGroups(want ...string) {
	s.Helper()
	clustertest.Await(s, fmt.Sprint("the groups ", want), func() bool { return slices.Equal(s.queryGroups(), want) })
}

// unfollow stops the copying, and leaves the copies as they are.
func (s site) unfollow() { s.ok(errOf(s.Connect().Delete(s.ctx, operator, "old", false))) }

// replacedTotals returns a standby that has mirrored createTotals, and then doubleTotals as sql-totals-2. It has the orders 1 to 3.
func replacedTotals(t *testing.T) (main, standby site) {
	main, standby = sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1, 2)
	standby.follow(main)
	main.ok(main.sql(doubleTotals))
	main.awaitGroups("sql-totals-2")
	main.order(3)
	standby.awaitCopyOf(main)
	standby.promoteAll(true)
	standby.ok(standby.sql(declareOrders))
	return main, standby
}

// Goal: a statement resumes the query that it has made, in that query's topic, also on the way back. Another one resumes nothing.
// Method: the main site has replaced an aggregation. The standby spells the statement differently, and deletes the earlier topic.
func TestReplacedQueryResumes(t *testing.T) {
	main, standby := replacedTotals(t)
	counts := strings.Replace(createTotals, "SUM(n)", "COUNT(*)", 1)
	standby.rejects(resumeAll+counts, "group sql-totals-2 is of another statement")
	standby.rejects("SET 'mirror.resume' = 'sql-totals-2';"+createTotals, "with another state")
	const respelled = "create table totals as\n select shop,  sum(2*n) as total from orders group by shop;"
	standby.has(standby.notes(resumeAll+respelled), "offsets of group sql-totals-2")
	standby.ok(standby.sql("RESUME CTAS_TOTALS_2"))
	standby.order(4)
	standby.selects("SELECT total FROM totals", "[[20]]")
	standby.ok(standby.Client().DeleteTopic(standby.ctx, "totals"))
	standby.unfollow()

	main.ok(main.sql("DROP TABLE totals DELETE TOPIC; DROP STREAM orders DELETE TOPIC"))
	main.awaitGroups()
	main.follow(standby)
	main.promoteAll(false)
	main.has(main.notes(declareOrders+doubleTotals), "offsets of group sql-totals-2")
	main.order(5)
	main.selects("SELECT total FROM totals", "[[30]]")
}

// Goal: a filter that was replaced in place is recognized although it has read nothing since, and the earlier one only resumes by name.
// Method: the main site changes the condition after the last record.
func TestReplacedFilterResumes(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	label := func() string {
		offsets, err := main.Client().GroupOffsets(main.ctx, "sql-big-1")
		main.ok(err)
		return host.ReadLabel(offsets[0].Metadata)
	}
	const bigger = "CREATE OR REPLACE STREAM big AS SELECT n FROM orders WHERE n > 2;"
	main.ok(main.sql(declareOrders + createBig))
	main.order(2)
	before := label()
	main.ok(main.sql(bigger))
	clustertest.Await(t, "the new label", func() bool { return label() != before })
	standby.follow(main)
	standby.promoteAll(false)
	standby.rejects(declareOrders+createBig, "is of another statement", "'mirror.resume' = 'sql-big-1'")
	standby.has(standby.notes(declareOrders+bigger), "offsets of group sql-big-1")
}

// commitAsTask passes the checks that keep a client from changing the offsets of a query.
func (s site) commitAsTask(group string, offsets []client.GroupOffset) {
	s.Helper()
	c := broker.Commit{Who: operator, Group: group, Generation: 1}
	c.Deadline, _ = s.ctx.Deadline()
	for _, o := range offsets {
		c.Offsets = append(c.Offsets, broker.CommitOffset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata})
	}
	s.ok(broker.Await(s.ctx, func(done func(error)) { s.port.Commit(c, done) }))
}

// dropIdentity leaves a group's offsets without metadata, as clamped ones are.
func (s site) dropIdentity(group string) {
	s.Helper()
	offsets, err := s.Client().GroupOffsets(s.ctx, group)
	s.ok(err)
	for i := range offsets {
		offsets[i].Metadata = ""
	}
	s.commitAsTask(group, offsets)
}

// Goal: an identity does not win over a group that has none. Method: two queries into one stream, of which one loses its identity.
func TestSeveralGroupsFit(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig + "INSERT INTO big SELECT n FROM orders WHERE n = 1;"))
	main.order(1, 2)
	standby.follow(main)
	standby.promoteAll(false)
	standby.dropIdentity("sql-big-2")
	standby.rejects(resumeAll+declareOrders+createBig, "sql-big-1 into topic big, sql-big-2 into topic big")
	standby.has(standby.notes("SET 'mirror.resume' = 'sql-big-1';"+declareOrders+createBig), "offsets of group sql-big-1")
}

// Goal: a group without an identity is never chosen, but can be named. Method: that of a replacement loses it.
func TestGroupWithoutIdentity(t *testing.T) {
	_, standby := replacedTotals(t)
	standby.unfollow()
	standby.ok(standby.Client().DeleteTopic(standby.ctx, "totals"))
	standby.dropIdentity("sql-totals-2")
	standby.rejects(resumeAll+doubleTotals, "its offsets do not say so", "'mirror.resume' = 'sql-totals-2'")
	standby.has(standby.notes("SET 'mirror.resume' = 'sql-totals-2';"+doubleTotals), "right only if the statement")
	standby.order(4)
	standby.has(standby.query("SELECT total FROM totals"), "[[20]]")
}

// Goal: state that is taken over on trust is a warning until RESUME. Method: a group loses its identity after an exact promotion.
func TestUncheckedStateWarns(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1, 2)
	standby.follow(main)
	standby.promoteAll(false)
	standby.dropIdentity("sql-totals-1")
	standby.ok(standby.sql("SET 'mirror.resume' = 'sql-totals-1';" + declareOrders + createTotals))
	standby.order(3)
	standby.has(standby.query("SELECT total FROM totals"), "right only if the statement", "RESUME CTAS_TOTALS_1")
	standby.ok(standby.sql("RESUME CTAS_TOTALS_1"))
	standby.selects("SELECT total FROM totals", "[[6]]")
}

// Goal: offsets that are older than the copied state are not resumed unasked, and the remedy works. Method: the mirror leaves the
// group out, and the standby has its offsets from before the last record.
func TestStaleCopiedOffsets(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1, 2)
	stale, err := main.Client().GroupOffsets(main.ctx, "sql-totals-1")
	main.ok(err)
	main.order(3)
	standby.follow(main, "groups.regex=none")
	standby.promoteAll(false)
	standby.commitAsTask("sql-totals-1", stale)
	standby.rejects(resumeAll+declareOrders+createTotals, "has not read all of topic orders", "delete topic totals")
	standby.ok(standby.Client().DeleteTopic(standby.ctx, "totals"))
	standby.ok(standby.sql(declareOrders + createTotals + "FLUSH"))
	standby.selects("SELECT total FROM totals", "[[6]]")
}

// Goal: offsets that are newer than the copied state are not resumed unasked. Method: the changelog is promoted before the last record.
func TestStatePromotedEarlier(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1, 2)
	standby.follow(main)
	topics, err := standby.Client().Topics(standby.ctx)
	standby.ok(err)
	var changelogs, others []string
	for _, topic := range topics {
		if strings.HasSuffix(topic.Name, "-changelog") {
			changelogs = append(changelogs, topic.Name)
		} else if strings.HasPrefix(topic.Name, "sql-") {
			others = append(others, topic.Name)
		}
	}
	standby.result(standby.mirrors().Promote(standby.ctx, operator, "old", mirror.Promote{Topics: changelogs}))
	main.order(3)
	standby.result(standby.mirrors().Promote(standby.ctx, operator, "old", mirror.Promote{Topics: append(others, "orders", "totals")}))
	standby.rejects(resumeAll+declareOrders+createTotals, "were not promoted together")
	standby.has(standby.notes("SET 'mirror.resume' = 'sql-totals-1';"+declareOrders+createTotals), "or lack them", "RESUME")
}

// Goal: FLUSH names a mirror only for topics that it still copies. Method: a forced promotion without the main site; then one result is
// computed anew in a topic of the same name.
func TestFlushAfterPromotion(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig + createTotals))
	main.order(1, 2)
	standby.follow(main)
	standby.has(standby.notes(declareOrders+"FLUSH"), "may lack earlier writes")
	main.ok(main.Close())
	standby.promoteAll(true)
	standby.equal("the notes after the promotion", standby.notes("FLUSH"), "")
	standby.ok(standby.Client().DeleteTopic(standby.ctx, "totals"))
	standby.ok(standby.sql(createBig + createTotals))
	standby.equal("the notes with a new topic", standby.notes("FLUSH"), "")
}

// Goal: state that a user-defined function has helped to compute is taken over with a warning, since its code may differ. Method: both
// sites have a function of one name; the control calls none, and has a column that is named like another.
func TestResumedStateOfAUserDefinedFunction(t *testing.T) {
	start := func(factor int64) site {
		c := sqlSiteConfig()
		c.SQL.Functions = []expr.Function{sql.Func("weigh", func(n int64) int64 { return factor * n }), sql.Func("total", strings.ToUpper)}
		return on(t, clustertest.Start(t, c))
	}
	const createWeights = "CREATE TABLE weights AS SELECT shop, SUM(weigh(n)) AS total FROM orders GROUP BY shop;"
	main, standby := start(2), start(3)
	main.ok(main.sql(declareOrders + createTotals + createWeights))
	main.order(1, 2)
	standby.follow(main)
	standby.promoteAll(false)
	standby.equal("the control warns", strings.Contains(fmt.Sprint(standby.notes(declareOrders+createTotals)), "inexact"), false)
	standby.has(standby.notes(createWeights), "had the same code for")
}

// Goal: the rows of a copied table can be changed after the promotion, although the mirror still exists. Method: UPDATE, before and after.
func TestPromotedTableIsWritable(t *testing.T) {
	const declare = "CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'JSON', PARTITIONS = 1);"
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declare + "INSERT INTO t VALUES (1, 1)"))
	standby.follow(main)
	standby.ok(standby.sql(declare))
	standby.has(fmt.Sprint(standby.sql("UPDATE t SET n = 2")), "a mirror copies them")
	standby.promoteAll(false)
	standby.ok(standby.sql("UPDATE t SET n = n + 2"))
	standby.selects("SELECT n FROM t", "[[3]]")
}
