//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a replacement that loses a race for the catalog is not refused for the topic that it has just created. Method: change the
// catalog meanwhile.
func TestReplaceAfterLostRace(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales)
		for i := range 5 {
			var both sync.WaitGroup
			both.Go(func() {
				for j := range 10 {
					w.do(fmt.Sprintf("CREATE VIEW other_%d_%d AS SELECT amount FROM sales", i, j))
				}
			})
			both.Go(func() {
				w.do(fmt.Sprintf("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum(amount + %d) AS n FROM sales", i))
			})
			both.Wait()
		}
	})
}

// Goal: a CREATE that loses a race for the catalog still takes its topic for new, so DROP TABLE deletes it. Method: many at once.
func TestCreateAfterLostRace(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales)
		inPostgres := func(text string) statements.Result {
			results, err := w.m.SQL().Execute(w.ctx, statements.Request{Who: w.who, Text: text, Dialect: syntax.Postgres})
			w.ok(err)
			return results[0]
		}
		hasNewTopic := func(r statements.Result) {
			if notes := fmt.Sprint(r.Notes); strings.Contains(notes, "was there already") {
				t.Error(notes)
			}
		}
		var all sync.WaitGroup
		for i := range 3 {
			all.Go(func() {
				for j := range 10 {
					w.do(fmt.Sprintf("CREATE VIEW other_%d_%d AS SELECT amount FROM sales", i, j))
				}
			})
			all.Go(func() { hasNewTopic(w.do(fmt.Sprintf("CREATE STREAM copy_%d AS SELECT * FROM sales", i))) })
			all.Go(func() {
				hasNewTopic(inPostgres(fmt.Sprintf("CREATE TABLE owned_%d (id bigint PRIMARY KEY, n bigint)", i)))
				inPostgres(fmt.Sprint("DROP TABLE owned_", i))
			})
		}
		all.Wait()
		w.equal(w.topics("owned_"), "[]")
	})
}

// Goal: a table owns a topic that appears during its CREATE only if the same statement could have created it. Method: another
// client creates the topic between the binding and the creation, as planned or not; DROP TABLE shows who owns it.
func TestCreateOvertakenByTopic(t *testing.T) {
	for name, c := range map[string]struct {
		alter func(*client.NewTopic)
		owned bool
	}{
		"as planned":       {func(*client.NewTopic) {}, true},
		"other settings":   {func(t *client.NewTopic) { t.Configs = map[string]string{"retention.ms": "1000"} }, false},
		"other partitions": {func(t *client.NewTopic) { t.Partitions++ }, false},
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				r := statements.Request{Who: w.who, Dialect: syntax.Postgres, Text: "CREATE TABLE raced (id bigint PRIMARY KEY, n bigint)"}
				result, err := statements.ExecuteOvertaken(w.ctx, w.m.SQL(), r, func(planned broker.NewTopic) {
					other := client.NewTopic{Name: planned.Name, Partitions: int(planned.Partitions), Configs: map[string]string{}}
					for key, value := range planned.Configs {
						other.Configs[key] = *value
					}
					c.alter(&other)
					_, err := w.m.Client().CreateTopic(w.ctx, other)
					w.ok(err)
				})
				w.ok(err)
				w.equal(strings.Contains(fmt.Sprint(result.Notes), "was there already"), fmt.Sprint(!c.owned))
				r.Text = "DROP TABLE raced"
				_, err = w.m.SQL().Execute(w.ctx, r)
				w.ok(err)
				w.equal(len(w.topics("raced")) == 0, fmt.Sprint(c.owned))
			})
		})
	}
}
