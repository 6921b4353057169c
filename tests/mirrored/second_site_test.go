//go:build node || integration

package mirrored

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	declareOrders = "CREATE STREAM orders (shop VARCHAR, n INT) WITH (KAFKA_TOPIC = 'orders', VALUE_FORMAT = 'JSON', PARTITIONS = 1);"
	createBig     = "CREATE STREAM big AS SELECT n FROM orders WHERE n > 1;"
	createTotals  = "CREATE TABLE totals AS SELECT shop, SUM(n) AS total FROM orders GROUP BY shop;"
	resumeAll     = "SET 'mirror.resume' = 'all';"
	// shiftNumbers makes the numbers of a site's queries differ from those of the other.
	shiftNumbers = "CREATE STREAM tried AS SELECT n FROM orders; DROP STREAM tried DELETE TOPIC;"
)

var operator = caller.Local("test")

func sqlSiteConfig() cluster.Config {
	return cluster.Config{
		Kafka: loopback, Schemas: languages.All(), SQL: &statements.Config{}, Connect: &worker.Config{Plugins: []connect.Plugin{kafka.Mirror()}},
	}
}

func sqlSite(t *testing.T) site { return on(t, clustertest.Start(t, sqlSiteConfig())) }

func (s site) order(amounts ...int) {
	s.Helper()
	for _, n := range amounts {
		s.ok(errOf(s.Client().Produce(s.ctx, client.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"shop":"a","n":%d}`, n)})))
	}
	s.ok(s.sql("FLUSH"))
}

func (s site) mirrors() worker.Mirrors { return worker.MirrorsOf(s.Connect()) }

func (s site) result(request worker.MirrorRequest, err error) mirror.Result {
	s.Helper()
	s.ok(err)
	result, err := request(s.ctx)
	s.ok(err)
	return result
}

// follow adds the mirror "old", whose dry run must find nothing that blocks, and waits until it has all records and queries' offsets.
func (s site) follow(other site, settings ...string) {
	s.Helper()
	config := map[string]string{"connector.class": mirror.Plugin, "bootstrap.servers": other.KafkaAddr(), "refresh.interval.ms": "50"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = value
	}
	for _, f := range s.result(s.mirrors().Plan(s.ctx, operator, "old", config)).Plan.Findings {
		if f.Blocks {
			s.Fatalf("the dry run finds %+v", f)
		}
	}
	s.ok(errOf(s.Connect().Create(s.ctx, operator, report.Create{Name: "old", Config: config})))
	clustertest.Eventually(s, func() error {
		status, err := s.mirrors().Status(s.ctx, operator, "old")
		if err == nil && !status.CaughtUp {
			err = fmt.Errorf("not caught up: %+v", status)
		}
		for _, group := range other.queryGroups() {
			if here, there := s.offsets(group), other.offsets(group); here != there && config["groups.regex"] == "" {
				err = fmt.Errorf("group %s has %s here, and %s there", group, here, there)
			}
		}
		return err
	})
}

// awaitCopyOf waits for the ends of all topics and for all offsets of the queries, so that a forced promotion is exact.
func (s site) awaitCopyOf(other site) {
	s.Helper()
	var topics []string
	for name := range other.port.Table().Topics {
		if !strings.HasPrefix(name, "_") && !strings.HasPrefix(name, "connect-") {
			topics = append(topics, name)
		}
	}
	clustertest.Eventually(s, func() error {
		groups := other.queryGroups()
		if here, there := s.positions(topics, groups), other.positions(topics, groups); !slices.Equal(here, there) {
			return fmt.Errorf("here is %q, and there %q", here, there)
		}
		return nil
	})
}

// positions lists the ends of topics and the offsets of groups. It leaves out what cannot be read.
func (s site) positions(topics, groups []string) (lines []string) {
	for _, topic := range topics {
		var queries []client.OffsetQuery
		if t := s.port.Table().Topics[topic]; t != nil {
			for n := range t.Partitions {
				queries = append(queries, client.OffsetQuery{Topic: topic, Partition: record.Partition(n), TimestampMs: client.TimestampLatest})
			}
		}
		ends, _ := s.Client().Offsets(s.ctx, queries...)
		for n, end := range ends {
			lines = append(lines, fmt.Sprint(topic, " ", n, " ", end.Offset))
		}
	}
	for _, group := range groups {
		offsets, _ := s.Client().GroupOffsets(s.ctx, group)
		for _, o := range offsets {
			lines = append(lines, fmt.Sprint(group, " ", o.Topic, " ", o.Partition, o.Offset))
		}
	}
	return slices.Sorted(slices.Values(lines))
}

func (s site) queryGroups() (names []string) {
	groups, err := s.Client().Groups(s.ctx)
	s.ok(err)
	for _, g := range groups {
		if statements.IsQueryApp(g.Name) {
			names = append(names, g.Name)
		}
	}
	return names
}

func (s site) offsets(group string) (text string) {
	all, err := s.Client().GroupOffsets(s.ctx, group)
	s.ok(err)
	for _, o := range all {
		if o.Topic == "orders" {
			text += fmt.Sprint(o.Offset, " ")
		}
	}
	return text
}

func (s site) promoteAll(force bool) {
	s.Helper()
	s.result(s.mirrors().Promote(s.ctx, operator, "old", mirror.Promote{Force: force}))
}

// notes executes statements, and returns what they say.
func (s site) notes(text string) string {
	s.Helper()
	results, err := s.SQL().Execute(s.ctx, statements.Request{Text: text})
	s.ok(err)
	var all []string
	for _, r := range results {
		all = append(all, r.Notes...)
	}
	return strings.Join(all, "\n")
}

// shownQueries returns the result of SHOW QUERIES with its notes.
func (s site) shownQueries() string {
	s.Helper()
	results, err := s.SQL().Execute(s.ctx, statements.Request{Text: "SHOW QUERIES"})
	s.ok(err)
	return fmt.Sprint(results[0].Queries, results[0].Notes)
}

func (s site) has(text string, parts ...string) {
	s.Helper()
	if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }) {
		s.Errorf("got %q, want %q in it", text, parts)
	}
}

func (s site) rejects(text string, parts ...string) {
	s.Helper()
	err := s.sql(text)
	s.equal("the code", fault.CodeOf(err), fault.PolicyViolation)
	s.has(fmt.Sprint(err), parts...)
}

// selects also wants no warning.
func (s site) selects(text, rows string) {
	s.Helper()
	s.equal(text, s.query(text), rows+" []")
}

// Goal: the runbook of a second site keeps the results of queries right, there and back, although the sites number them differently.
// Method: a filter, an aggregation and a view. The first promotion is forced, and the second is planned.
func TestQueriesMoveBetweenSites(t *testing.T) {
	const view = postgres + "CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS c FROM orders;"
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + shiftNumbers + createBig + createTotals + view))
	main.order(1, 2, 3)
	standby.follow(main)
	standby.rejects(declareOrders+createBig, "read-only while it is mirrored", "millstream mirror promote old")

	standby.awaitCopyOf(main)
	standby.promoteAll(true)
	standby.rejects(declareOrders+createBig+createTotals, "state of sql-totals-3", "twice", "'mirror.resume' = 'all'")
	standby.has(standby.notes(resumeAll+declareOrders+createBig+createTotals+view), "CSAS_BIG_2 resumes", "repeated or missing",
		"group sql-totals-3", "move its consumers to topic counted-")
	standby.order(4)
	standby.has(standby.query("SELECT total FROM totals"), "[[10]]", "twice", "RESUME CTAS_TOTALS_3")
	standby.has(standby.shownQueries(), "repeated or missing", "RESUME CSAS_BIG_2")
	standby.ok(standby.sql("RESUME CSAS_BIG_2; RESUME CTAS_TOTALS_3"))
	standby.selects("SELECT count(*), sum(n) FROM big", "[[3 9]]")
	standby.selects("SELECT total FROM totals", "[[10]]")
	standby.selects("SELECT c FROM counted", "[[4]]")
	standby.ok(errOf(standby.Connect().Delete(standby.ctx, operator, "old", false)))

	main.ok(main.sql("DROP STREAM big DELETE TOPIC; DROP TABLE totals DELETE TOPIC;" + postgres + "DROP MATERIALIZED VIEW counted"))
	main.ok(main.sql("DROP STREAM orders DELETE TOPIC"))
	clustertest.Await(t, "the state of the queries is deleted", func() bool { return len(main.queryGroups()) == 0 })
	main.follow(standby)
	main.promoteAll(false)
	if notes := main.notes(declareOrders + createBig + createTotals); strings.Contains(notes, "warning") {
		t.Errorf("a planned move warns: %s", notes)
	}
	main.order(5)
	main.selects("SELECT count(*), sum(n) FROM big", "[[4 14]]")
	main.selects("SELECT total FROM totals", "[[15]]")
}

// Goal: a query into a new topic takes neither the offsets nor the state that were copied under its name and number. Method: the first two
// queries of both sites have the same names; those of the standby write other topics.
func TestNewQueryInheritsNothing(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig + "CREATE STREAM other AS SELECT n FROM orders;" + createTotals))
	main.order(1, 2, 3)
	standby.follow(main)
	standby.ok(standby.sql(declareOrders + `CREATE STREAM big WITH (KAFKA_TOPIC = 'big2') AS SELECT n FROM orders;
		CREATE TABLE totals WITH (KAFKA_TOPIC = 'totals2') AS SELECT shop, COUNT(*) AS total FROM orders GROUP BY shop; FLUSH`))
	standby.has(standby.query("SELECT count(*) FROM big"), "[[3]]")
	standby.has(standby.query("SELECT total FROM totals"), "[[3]]")
	standby.equal("the groups", standby.queryGroups(), "[sql-big-1 sql-big-2 sql-other-2 sql-totals-3 sql-totals-4]")
}

// Goal: a query whose offsets are missing is rejected, and each remedy works. Method: two queries from one stream into big,
// an aggregation that becomes a filter, and a query whose group is not copied.
func TestQueryWithoutClearPredecessor(t *testing.T) {
	const (
		insert     = "INSERT INTO big SELECT n FROM orders WHERE n = 1;"
		createRest = "CREATE STREAM rest AS SELECT n FROM orders;"
		createMore = "CREATE STREAM more AS SELECT n FROM orders;"
	)
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig + insert + createTotals + createRest + createMore))
	main.order(1, 2, 3)
	standby.follow(main, "groups.regex=sql-(big|totals)-.*")
	standby.promoteAll(false)
	standby.ok(standby.sql(declareOrders))

	standby.rejects("SET 'mirror.resume' = 'sql-big-9';"+createBig, "group sql-big-9 has no offsets")
	standby.has(standby.notes(createBig+insert), "INSERTQUERY_2 resumes", "group sql-big-2")
	standby.rejects(resumeAll+"CREATE STREAM totals AS SELECT n FROM orders;", "may repeat those rows", "group sql-totals-3")
	standby.rejects(createRest, "may repeat those rows", "'mirror.resume' = 'none'")
	standby.ok(standby.sql("SET 'mirror.resume' = 'none'; SET 'auto.offset.reset' = 'latest';" + createRest))
	standby.ok(standby.Client().DeleteTopic(standby.ctx, "more"))
	standby.ok(standby.sql(createMore))
	standby.order(1, 4)
	for _, name := range []string{"big", "rest", "more"} {
		standby.selects("SELECT count(*), sum(n) FROM "+name, "[[5 11]]")
	}
}

// Goal: a headless node starts although its query cannot run yet, says so, and resumes that after the promotion, with a warning that can
// be ended. Method: the standby restarts with the main site's file while it mirrors.
func TestHeadlessStandby(t *testing.T) {
	main, config := sqlSite(t), sqlSiteConfig()
	main.ok(main.sql(declareOrders + shiftNumbers + createBig))
	main.order(1, 2, 3)
	node := clustertest.StartRestartable(t, config)
	on(t, node.Member).follow(main)
	config.SQL.Headless = declareOrders + createBig
	node.Restart(config)
	standby := on(t, node.Member)
	standby.has(standby.shownQueries(), "SQL file wait")
	standby.promoteAll(true)
	clustertest.Await(t, "the query", func() bool { return !strings.Contains(standby.shownQueries(), "SQL file wait") })
	standby.order(4)
	standby.has(standby.query("SELECT count(*) FROM big"), "repeated or missing", "RESUME CSAS_BIG_2")
	standby.ok(standby.sql("RESUME CSAS_BIG_2"))
	standby.rejects("RESUME CSAS_BIG_2", "headless")
	standby.selects("SELECT count(*), sum(n) FROM big", "[[3 9]]")
}

// Goal: the readers of a mirrored topic get only the warnings about that topic. Method: one topic has schema IDs without a registry, which
// is a warning of the whole mirror too.
func TestWarningsReachOnlyTheirTopics(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + strings.ReplaceAll(declareOrders, "orders", "framed")))
	main.order(1)
	standby.follow(main)
	standby.ok(standby.sql(declareOrders + strings.ReplaceAll(declareOrders, "orders", "framed")))
	main.ok(errOf(main.Client().Produce(main.ctx, client.Record{Topic: "framed", Value: []byte{0, 0, 0, 0, 7, 2}})))
	clustertest.Eventually(t, func() error {
		if got := standby.query("SELECT count(*) FROM framed"); !strings.Contains(got, "framed (id 7)") {
			return fmt.Errorf("no warning: %s", got)
		}
		return nil
	})
	standby.selects("SELECT count(*) FROM orders", "[[1]]")
}

// Goal: copied offsets are not resumed unasked once another query has written the topic here. Method: a query that ignores them runs,
// and is created again.
func TestOutdatedCopiedOffsets(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig))
	main.order(2)
	standby.follow(main)
	standby.promoteAll(false)
	standby.ok(standby.sql(declareOrders + "SET 'mirror.resume' = 'none'; SET 'auto.offset.reset' = 'latest';" + createBig))
	standby.order(3)
	standby.ok(standby.sql("DROP STREAM big"))
	standby.rejects(createBig, "has got records since its promotion", "'mirror.resume' = 'sql-big-1'")
}

// Goal: a query that the main site has kept does not write its rows again into the copy that replaces its topic, and the remedy works.
// Method: the way back of the runbook, without dropping the query.
func TestKeptQueryLeavesTheCopyAlone(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createBig))
	standby.ok(standby.sql(declareOrders + shiftNumbers + createBig))
	standby.order(2, 3)
	main.order(1) // a query that is still starting would create its topic again
	main.ok(main.Client().DeleteTopic(main.ctx, "orders"), main.Client().DeleteTopic(main.ctx, "big"))
	main.follow(standby)
	main.promoteAll(false)
	clustertest.Eventually(t, func() error {
		if shown := main.shownQueries(); !strings.Contains(shown, "drop the query's result and create it again") {
			return fmt.Errorf("the query has not stopped: %s", shown)
		}
		return nil
	})
	main.ok(main.sql("DROP STREAM big;" + createBig))
	main.order(4)
	main.selects("SELECT count(*), sum(n) FROM big", "[[3 9]]")
}

// Goal: a headless node whose query's topic a copy has replaced names a remedy that it can follow. Method: the way back of the runbook,
// and two restarts.
func TestKeptHeadlessQuery(t *testing.T) {
	standby, config := sqlSite(t), sqlSiteConfig()
	standby.ok(standby.sql(declareOrders + shiftNumbers + createBig))
	standby.order(2, 3)
	config.SQL.Headless = declareOrders + createBig
	node := clustertest.StartRestartable(t, config)
	main := on(t, node.Member)
	main.order(1) // a query that is still starting would create its topic again
	main.ok(main.Client().DeleteTopic(main.ctx, "orders"), main.Client().DeleteTopic(main.ctx, "big"))
	main.follow(standby)
	main.promoteAll(false)
	clustertest.Await(t, "the remedy", func() bool { return strings.Contains(main.shownQueries(), "once without the query's statement") })
	for _, file := range []string{declareOrders, declareOrders + createBig} {
		config.SQL.Headless = file
		node.Restart(config)
	}
	main = on(t, node.Member)
	clustertest.Await(t, "the query", func() bool { return strings.Contains(main.shownQueries(), "CSAS_BIG_2") })
	main.order(4)
	main.selects("SELECT count(*), sum(n) FROM big", "[[3 9]]")
}
