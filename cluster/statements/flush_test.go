//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const viewChain = shop + shopRows + "CREATE " + byCity + `CREATE MATERIALIZED VIEW grand AS SELECT sum(sum) AS total FROM by_city;
	CREATE VIEW plain AS SELECT * FROM grand;`

// Goal: after FLUSH, and with a staleness bound of 0, a read has all earlier writes and no warning, also while others write and right
// after a restart. Method: a chain of views with repartition topics; a reader that does neither is the negative control.
func TestFlushShowsEarlierWrites(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(viewChain)
		var writer sync.WaitGroup
		ctx, stop := context.WithCancel(w.ctx)
		defer stop()
		writer.Go(func() {
			for id := 1000; ctx.Err() == nil; id++ {
				_, _ = w.try(fmt.Sprintf("INSERT INTO orders VALUES (%d, 1, 0)", id))
				<-time.After(30 * time.Millisecond)
			}
		})
		missed := false
		for i, flush := range []string{"FLUSH", "FLUSH grand", "FLUSH public.plain, orders", "", ""} {
			w.do(fmt.Sprintf("INSERT INTO orders VALUES (%d, 2, 1)", 10+i))
			want, read := fmt.Sprintf("[%d]", 23+i), "SELECT * FROM grand"
			early, _ := w.ask(read)
			if missed = missed || fmt.Sprint(early.rows) != want; flush == "" {
				read = "SET 'read.max.staleness' = '0';" + read
			} else {
				w.do(flush)
			}
			w.equal(w.rows(read, want).header.Notes, "[]")
		}
		stop()
		writer.Wait()
		w.equal(missed, "true")
		w.do("INSERT INTO orders VALUES (1, 1, 110)")
		w.ok(w.start())
		w.do("FLUSH")
		w.equal(w.rows("SELECT * FROM grand", "[127]").header.Notes, "[]")
		w.ok(w.m.Client().AddPartitions(w.ctx, "orders", 4))
		w.do("INSERT INTO orders VALUES (1, 1, 0), (2, 1, 0), (3, 1, 0); FLUSH")
		w.rows("SELECT * FROM grand", "[5]")
		w.refused("FLUSH grant_", fault.UnknownTopicOrPartition)
	})
}

// Goal: FLUSH and create.wait wait for a record behind an open transaction, and not for an open window. Method: one of each.
func TestFlushWaitsForTransactionsNotWatermarks(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE STREAM s (k VARCHAR, n INT) WITH (PARTITIONS = 1); CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM s;
			CREATE TABLE hourly AS SELECT k, count(*) AS n FROM s WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 HOUR) GROUP BY k EMIT FINAL;
			FLUSH`)
		w.rows("SELECT * FROM v", "[0]")
		var progress []string
		w.ok(w.m.Client().Transact(w.ctx, "open", func(tx *client.Tx) error {
			_, err := tx.Produce(w.ctx, client.Record{Topic: "s", Value: []byte(`{"k":"a"}`)})
			w.do("INSERT INTO s VALUES ('a', 1)")
			for _, text := range []string{
				"FLUSH v", "FLUSH s", "SET 'create.wait' = 'true'; CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT 10 * count(*) FROM s",
			} {
				ctx, cancel := context.WithTimeout(w.ctx, 3*time.Second)
				_, err := w.m.SQL().Execute(ctx, statements.Request{Text: text, Progress: func(s string) { progress = append(progress, s) }})
				cancel()
				w.equal(fault.CodeOf(err) == fault.RequestTimedOut, "true")
			}
			return err
		}))
		w.has(progress, "lags by 2")
		w.do("FLUSH")
		w.equal(w.rows("SELECT * FROM v", "[20]").header.Notes, "[]")
	})
}

// Goal: a stopped view fails FLUSH and strict reads, and is named only to those who may see it. Method: PAUSE in a chain, and a user
// who may read only its end.
func TestFlushNamesAStoppedView(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(viewChain)
		ann := w.as("ann")
		ann.allow("grand", access.Read)
		ann.do("FLUSH; FLUSH grand")
		ann.refused("FLUSH by_city", fault.TopicDenied)
		w.do("PAUSE by_city; FLUSH orders")
		w.as("bob").do("FLUSH")
		w.rejects("FLUSH", "55000", "materialized view by_city cannot catch up: its query is paused (by PAUSE")
		ann.rejects("FLUSH", "55000", "a materialized view of another user cannot catch up: its query is paused")
		w.equal(ann.rows("SELECT * FROM grand", "[22]").header.Notes, "[warning: materialized view grand may not equal its SELECT: "+
			"it depends on a materialized view of another user, whose query is paused]")
		for _, set := range []string{"SET 'read.on.warning' = 'error';", "SET 'read.max.staleness' = '1s';"} {
			_, err := ann.ask(set + "SELECT * FROM grand")
			w.hasState(err, "55000")
		}
		w.has(w.do("EXPLAIN grand").Queries[0].Why, "by_city, whose query is paused")
		w.equal(len(statements.StaleQueries(w.ctx, w.m.SQL())), "1")
		w.do("RESUME by_city; FLUSH; TERMINATE by_city")
		w.rejects("FLUSH grand", "55000", "by_city", "terminated")
	})
}

// Goal: a NULL from an error or a limit is reported in both dialects, after a restart too, until RESUME. Method: a division by zero,
// and an aggregate whose argument builds more than 32 MiB.
func TestFailedExpressionsAreRemembered(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		sum := "0"
		for i := range 12 {
			sum += fmt.Sprintf(" + len(lpad(s, n + %d, 'x'))", i)
		}
		w.do(`CREATE STREAM big (k VARCHAR, s VARCHAR, n INT) WITH (PARTITIONS = 1);
			CREATE TABLE t AS SELECT k, sum(` + sum + `) AS total FROM big GROUP BY k;
			CREATE MATERIALIZED VIEW v AS SELECT k, sum(1 / (n - 10)) FROM big GROUP BY k;
			INSERT INTO big VALUES ('a', 's', 10), ('a', 's', 4000000); FLUSH`)
		w.ok(w.start())
		w.do("FLUSH")
		for _, name := range []string{"t", "v"} {
			w.has(w.do("EXPLAIN " + name).Queries[0].Why, "has failed and given NULL")
			w.has(w.rows("SELECT k FROM "+name, `["a"]`).header.Notes, "has written NULL")
			w.has(w.do("EXPLAIN " + name).Queries[0].Why, map[string]string{"t": "run FLUSH; then RESUME", "v": "RESUME"}[name])
			w.do("RESUME " + name)
			w.equal(w.rows("SELECT k FROM "+name, `["a"]`).header.Notes, "[]")
		}
	})
}

// Goal: a column that an external Debezium no longer sends stops the views that use it, and one that was added does not. Method: three
// change events.
func TestGoneColumnWithoutConnector(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("db.public.t", 1)
		change := func(id int, fields string) {
			<-time.After(time.Millisecond)
			w.produce(client.Record{Topic: "db.public.t", Key: fmt.Appendf(nil, `{"id":%d}`, id),
				Value: fmt.Appendf(nil, `{"after":{"id":%d%s},"source":{},"op":"c","ts_ms":%d}`, id, fields, time.Now().UnixMilli())})
		}
		change(1, "")
		change(2, `,"n":5`)
		w.do("CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t; CREATE MATERIALIZED VIEW c AS SELECT count(*) FROM t; FLUSH")
		change(2, `,"m":6`)
		w.rejects("FLUSH", "55000", "view v", "column n has gone")
		w.has(w.rows("SELECT * FROM v", "[5]").header.Notes, "column n has gone")
		w.do("FLUSH c")
	})
}
