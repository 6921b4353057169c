//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: an INSERT warns if its rows without a key were accepted although ADD PRIMARY KEY has configured the topic. Method: the
// configuration arrives after the rows, while an open statement makes the INSERT wait. The control has no such change.
func TestInsertWarnsOfAddedKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for i, c := range []struct{ rows, policy string }{{"(1)", "compact"}, {"(1), (2)", "compact"}, {"(1)", "delete"}} {
			name := fmt.Sprint("t", i)
			w.do(inPostgres + "CREATE TABLE " + name + " (id int)")
			configured := make(chan error, 1)
			w.ok(w.m.Client().Transact(w.ctx, asStatement+name, func(tx *client.Tx) error {
				if _, err := tx.Produce(w.ctx, client.Record{Topic: name, Value: []byte(`{"id":0}`)}); err != nil {
					return err
				}
				time.AfterFunc(time.Second, func() {
					configured <- w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: name, Set: map[string]string{"cleanup.policy": c.policy}})
				})
				notes := fmt.Sprint(w.do("INSERT INTO " + name + " VALUES " + c.rows).Notes)
				if strings.Contains(notes, "write them again") != (c.policy == "compact") {
					t.Errorf("%v: %s", c, notes)
				}
				return <-configured
			}))
		}
	})
}

// Goal: a table still takes rows after a canceled ADD PRIMARY KEY. Method: the statement is canceled as it configures the topic.
func TestCanceledAddKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int)")
		ctx, cancel := context.WithCancel(w.ctx)
		alter := statements.Request{Text: "ALTER TABLE t ADD PRIMARY KEY (id)", Dialect: syntax.Postgres}
		if _, err := statements.ExecuteOvertaken(ctx, w.m.SQL(), alter, func(broker.NewTopic) { cancel() }); err == nil {
			t.Error("the statement has succeeded")
		}
		w.do("INSERT INTO t VALUES (1)")
		w.gives("SELECT id FROM t", "[1]")
	})
}

// Goal: an INSERT says if it cannot rule out an ADD PRIMARY KEY, until one INSERT could. Method: the metadata does not respond.
func TestInsertWithoutLeaderWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int)")
		notes := func(rows string) []string {
			r, err := statements.ExecuteWithoutLeader(w.ctx, w.m.SQL(), statements.Request{Text: "INSERT INTO t VALUES " + rows})
			w.ok(err)
			return r.Notes
		}
		w.has(notes("(1)"), "warning: ", "cannot be ruled out")
		w.has(notes("(2), (3)"), "warning: ", "cannot be ruled out")
		w.equal(w.do("INSERT INTO t VALUES (4)").Notes, "[]")
		w.equal(notes("(5)"), "[]")
		w.rows(inPostgres+"SELECT sum(id) FROM t", "[15]")
	})
}

// Goal: a column that a key repeats is not passed over in silence. Method: both statements that take a list of columns.
func TestRepeatedKeyColumn(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.warns("CREATE TABLE a (id int, n int, PRIMARY KEY (id, id))", "warning: the primary key has the column id twice", true)
		w.warns("CREATE TABLE b (id int, n int, v int, PRIMARY KEY (n, id))", "warning", false)
		w.rejects(inPostgres+"CREATE TABLE c (id int, n int); ALTER TABLE c ADD PRIMARY KEY (id, n, ID)", "42701", "id twice")
	})
}
