//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

var withLogins = cluster.Config{Security: cluster.Security{AdminPassword: "the admin's password"}}

// as is the world of a user who has authenticated with a token.
func (w world) as(user string) world {
	w.who = caller.Who{Principal: &caller.Principal{Name: user, Host: "127.0.0.1", Door: "http", Super: user == "admin"}}
	return w
}

// allow gives the user permissions on the topics that begin so.
func (w world) allow(prefix string, ops ...access.Operation) {
	w.t.Helper()
	for _, op := range ops {
		w.ok(w.m.Client().CreateRules(w.ctx, access.Rule{
			Principal: access.UserPrefix + w.who.Principal.Name, Host: "*", Permission: access.Allow, Operation: op,
			Kind: access.Topic, Name: prefix, Pattern: access.Prefixed,
		}))
	}
}

func (w world) forbidAll() {
	w.t.Helper()
	_, err := w.m.Client().DeleteRules(w.ctx, access.Filter{Principal: access.UserPrefix + w.who.Principal.Name})
	w.ok(err)
}

// Goal: a statement needs each permission that its query uses; the query stops when one goes, also over a restart, and goes on
// when it is back; changes are in the audit. Method: ACLs are given one by one, then all taken and given again.
func TestRightsOfAQuery(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(sales + "INSERT INTO sales VALUES ('x', 1)")
		ann := w.as("ann")
		rights := []struct {
			prefix string
			op     access.Operation
		}{
			{"sales", access.Read}, {"totals", access.Write}, {"totals", access.Create},
			{"sql-totals-", access.Write}, {"sql-totals-", access.Create},
		}
		for _, r := range rights {
			ann.refused("CREATE "+totals, fault.TopicDenied, r.prefix, strings.ToLower(r.op.String()))
			ann.allow(r.prefix, r.op)
		}
		w.equal(w.topics("t"), "[]")
		ann.do("CREATE " + totals)
		ann.refused("INSERT INTO sales VALUES ('x', 1)", fault.TopicDenied)
		_, err := ann.ask("SELECT * FROM totals WHERE id = 'x'")
		w.equal(fault.CodeOf(err) == fault.TopicDenied, "true")
		w.holds("totals", `{"id":"x","total":1}`)

		ann.forbidAll()
		w.has(ann.states("CTAS_TOTALS_1 PAUSED")[0].Why, "its owner", "sales")
		w.becomes(func() any { return w.m.ListApps() }, "[]")
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.ok(w.start())
		w.has(w.do("RESUME totals").Notes, "PAUSED")
		w.holds("totals", `{"id":"x","total":1}`)
		for _, r := range rights {
			ann.allow(r.prefix, r.op)
		}
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":3}`)
		w.equal(w.states("CTAS_TOTALS_1 RUNNING")[0].Owner, "ann")

		ann.refused("DROP TABLE totals DELETE TOPIC", fault.TopicDenied)
		ann.do("DROP TABLE totals")
		w.becomes(func() any {
			var changes []string
			for _, r := range w.records(audit.Topic) {
				for _, operation := range []string{"create topic", "create table", "drop table"} {
					if strings.Contains(string(r.Value), `"operation":"`+operation) && strings.Contains(string(r.Value), `"user":"ann"`) {
						changes = append(changes, operation)
					}
				}
			}
			return changes
		}, "[create topic create table drop table]")
	})
}

// Goal: controlling another user's query needs the permissions of its application and its topic. Method: bob gets them one by
// one.
func TestWhoMaySteer(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann, bob := w.as("ann"), w.as("bob")
		ann.allow("s", access.All)
		ann.allow("t", access.All)
		ann.do(sales + "CREATE " + totals)
		bob.allow("sales", access.Read)
		bob.allow("totals", access.Read, access.Write)
		bob.states()
		bob.refused("PAUSE CTAS_TOTALS_1", fault.ResourceNotFound)
		bob.do("TERMINATE ALL")
		d := bob.do("DESCRIBE totals EXTENDED")
		w.equal(fmt.Sprintf("%q %v %v", d.Sources[0].Statement, d.Sources[0].Writers, d.Queries), `"" [] []`)
		bob.refused("DROP TABLE totals", fault.TopicDenied)
		bob.refused("CREATE OR REPLACE "+totals, fault.TopicDenied)
		bob.allow("sales", access.Alter)
		bob.refused("DROP STREAM sales", fault.PolicyViolation, "(1 of other users)")

		bob.allow("totals", access.Alter)
		bob.allow("sql-totals-", access.Describe)
		bob.states("CTAS_TOTALS_1 RUNNING")
		bob.refused("PAUSE totals", fault.TopicDenied)
		bob.allow("sql-totals-", access.Alter)
		bob.do("PAUSE totals")
		w.equal(ann.states("CTAS_TOTALS_1 PAUSED")[0].Why, "by PAUSE of bob")
		for _, text := range []string{"TERMINATE totals", "DROP TABLE totals", "CREATE OR REPLACE " + totals} {
			bob.refused(text, fault.TopicDenied)
		}
		bob.allow("sql-totals-", access.Delete, access.Write, access.Create)
		bob.do("CREATE OR REPLACE " + totals + "RESUME totals")
		w.equal(ann.states("CTAS_TOTALS_1 RUNNING")[0].Owner, "bob")

		id, wait := ann.push("SELECT * FROM sales EMIT CHANGES")
		bob.states("CTAS_TOTALS_1 RUNNING")
		bob.refused("TERMINATE "+id, fault.ResourceNotFound)
		w.equal(fault.CodeOf(w.m.SQL().CloseQuery(bob.who, id)) == fault.ResourceNotFound, "true")
		ann.forbidAll()
		_, err := wait()
		w.equal(fault.CodeOf(err) == fault.TopicDenied, "true")
	})
}

// Goal: no response reveals whether a topic exists that the principal may not describe; a read-only principal stores no
// declaration; no one can write the audit topic. Method: the same statements before and after the topic and a stream over it are
// created.
func TestNothingIsToldOfHiddenTopics(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		eve := w.as("eve")
		eve.allow("eve", access.All)
		eve.allow("open", access.Read)
		w.topic("open", 1, `{"n":1}`)
		answers := func() (all []string) {
			for _, text := range []string{
				"DESCRIBE secret", "DESCRIBE SECRET", "DESCRIBE secrit", "DESCRIBE hush", "DROP STREAM hush", "DROP STREAM IF EXISTS hush",
				"CREATE STREAM eve AS SELECT * FROM secret", "CREATE STREAM eve WITH (KAFKA_TOPIC = 'secret')", "EXPLAIN SELECT * FROM hush",
				"CREATE STREAM eve WITH (KAFKA_TOPIC = 'secret', PARTITIONS = 2) AS SELECT * FROM open", "INSERT INTO hush VALUES (1)",
				"SHOW TOPICS; SHOW STREAMS; SHOW QUERIES", "SELECT * FROM hush", "SELECT * FROM secret", "PRINT secret", "PRINT hush",
			} {
				_, err := eve.ask(text)
				all = append(all, fmt.Sprint(err), fmt.Sprint(eve.try(text)))
			}
			return all
		}
		before := answers()
		w.topic("secret", 1, `{"pin":1}`)
		w.do("CREATE STREAM hush WITH (KAFKA_TOPIC = 'secret'); CREATE STREAM more AS SELECT * FROM hush")
		w.equal(answers(), fmt.Sprint(before))

		eve.gives("SELECT * FROM open", "[1]")
		w.equal(w.sources(), "[hush more]")
		w.gives("SELECT * FROM open", "[1]")
		w.equal(eve.sources(), "[open]")

		eve.refused("CREATE STREAM eve WITH (KAFKA_TOPIC = '"+audit.Topic+"')", fault.TopicDenied)
		w.do("CREATE STREAM events (n BIGINT) WITH (KAFKA_TOPIC = '" + audit.Topic + "')")
		for _, anybody := range []world{w, w.as("admin")} {
			for _, text := range []string{
				"INSERT INTO events VALUES (1)", "INSERT INTO events SELECT * FROM open", "DROP STREAM events DELETE TOPIC",
			} {
				anybody.refused(text, fault.TopicDenied, "write and delete topic")
			}
		}
	})
}
