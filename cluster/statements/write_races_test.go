//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// withSlow has the function slow(n, ms), which returns n after that much fake time.
func withSlow() cluster.Config {
	return cluster.Config{SQL: &statements.Config{Functions: []expr.Function{sql.Func("slow", func(n, ms int64) int64 {
		<-time.After(time.Duration(ms) * time.Millisecond)
		return n
	})}}}
}

const (
	racedTable = "CREATE TABLE %s (id VARCHAR PRIMARY KEY, n BIGINT) WITH (PARTITIONS = %d, KEY_FORMAT = 'KAFKA');"
	sixRows    = " VALUES ('a', 1), ('b', 1), ('c', 1), ('d', 1), ('e', 1), ('f', 1)"
)

// meanwhile starts a statement, and returns when it is blocked or done.
func (w world) meanwhile(text string) (wait func() (statements.Result, error)) {
	var results []statements.Result
	done := make(chan error, 1)
	go func() {
		var err error
		results, err = w.try(text)
		done <- err
	}()
	<-time.After(100 * time.Millisecond) // in fake time, all others are blocked by then
	return func() (statements.Result, error) {
		if err := <-done; err != nil {
			return statements.Result{}, err
		}
		return results[0], nil
	}
}

// hold opens a Kafka transaction in a partition, with a record that changes no row.
func (w world) hold(topic string, p record.Partition) (commitAfter func(time.Duration)) {
	return w.holdAs(fmt.Sprint("holder of ", topic, p), topic, p)
}

// asStatement is the transactional id of a producer that counts as a statement.
const asStatement = "sql-write/holder"

func (w world) holdAs(id, topic string, p record.Partition) (commitAfter func(time.Duration)) {
	opened, closing, ended := make(chan error), make(chan time.Duration), make(chan struct{})
	go func() {
		defer close(ended)
		err := w.m.Client().Transact(w.ctx, id, func(tx *client.Tx) error {
			_, err := tx.Produce(w.ctx, client.Record{Topic: topic, Key: []byte("held")}.At(p))
			opened <- err
			select {
			case d := <-closing:
				<-time.After(d)
			case <-w.t.Context().Done():
			}
			return err
		})
		if err != nil {
			w.t.Error(err)
		}
	}()
	w.ok(<-opened)
	return func(d time.Duration) {
		if closing <- d; d == 0 {
			<-ended
			synctest.Wait() // for the markers
		}
	}
}

// writerOf returns a writer like that of another node.
func (w world) writerOf(name string) (*atomicwrite.Writer, broker.Topic) {
	port, who := statements.PortOf(w.m.SQL()), caller.Local("test")
	topic, err := port.Topic(who, broker.TopicRef{Name: name})
	w.ok(err)
	return atomicwrite.New(port, who, 2), topic
}

func placed(topic broker.Topic, key string, value []byte) *atomicwrite.Record {
	return &atomicwrite.Record{
		Record: record.Record{Key: []byte(key), Value: value}, Partition: record.PartitionFor([]byte(key), len(topic.Partitions)),
	}
}

// askNotes is ask with the notes at the query's end.
func (w world) askNotes(text string, snapshot *statements.Snapshot) (rows, notes []string) {
	w.t.Helper()
	a := &answer{begun: make(chan struct{})}
	ending, err := w.m.SQL().Query(w.ctx, statements.Request{Who: w.who, Text: text, Dialect: syntax.Postgres, Snapshot: snapshot}, a)
	w.ok(err)
	return a.rows, ending.Notes
}

// Goal: a statement finds committed rows that an open transaction hides. Method: the only row is behind one that ends a second later.
func TestWritesSeeHiddenRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for i, text := range []string{"DELETE FROM %s WHERE id = 'a'", "UPDATE %s SET n = 2", "TRUNCATE %s"} {
			name := fmt.Sprint("t", i)
			w.do(fmt.Sprintf(racedTable, name, 1))
			commitAfter := w.hold(name, 0)
			w.do("INSERT INTO " + name + " VALUES ('a', 1)")
			commitAfter(time.Second)
			w.equal(w.do(fmt.Sprintf(text, name)).Rows, "1")
		}
	})
}

// Goal: a reader sees all of a statement or warns, and is not held up by an open transaction alone. Method: an INSERT of which one
// partition is hidden.
func TestReadersSeeWholeStatements(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		readers := map[string]func(table string) any{
			"scan": func(table string) any { return fmt.Sprint(w.askNotes("SELECT count(*) FROM "+table, nil)) },
			"keys": func(table string) any {
				return fmt.Sprint(w.askNotes("SELECT count(*) FROM "+table+" WHERE id IN ('a', 'b', 'c', 'd', 'e', 'f')", nil))
			},
			"snapshot": func(table string) any {
				s := &statements.Snapshot{}
				defer s.Release()
				return fmt.Sprint(w.askNotes("SELECT count(*) FROM "+table, s))
			},
			"copied": func(table string) any {
				r := w.do("INSERT INTO sink SELECT * FROM " + table + " ON CONFLICT DO NOTHING")
				return fmt.Sprint([]int64{r.Rows}, r.Notes)
			},
		}
		w.do(fmt.Sprintf(racedTable, "sink", 1))
		for name, read := range readers {
			name = "t_" + name
			w.do(fmt.Sprintf(racedTable, name, 2))
			commitAfter, began := w.hold(name, 0), time.Now()
			w.equal(read(name), "[0] []")
			w.equal(time.Since(began).Round(time.Second), "0s")
			w.do("INSERT INTO " + name + sixRows)
			if name != "t_copied" {
				w.has(read(name), "or a part of one")
			}
			commitAfter(time.Second)
			w.equal(read(name), "[6] []")
		}
	})
}

// Goal: ends between the markers of a statement are rejected, and those before an open one are not. Method: scripted pins.
func TestCutBetweenMarkers(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2) + "INSERT INTO t" + sixRows)
		writer, topic := w.writerOf("t")
		ends, err := writer.SettledCut(w.ctx, topic)
		w.ok(err)
		pins := [][]record.Offset{{ends[0], 0}, ends, ends}
		cut := func() {
			verdict, err := writer.Cut(w.ctx, topic, func() (next []record.Offset, _ error) {
				next, pins = pins[0], pins[1:]
				return next, nil
			})
			w.equal(fmt.Sprint(verdict, err), "{false <nil>} <nil>")
		}
		cut()
		w.equal(len(pins), "1")
		_, err = w.load("t", rowsOfAWave+1, func(i int) {
			if i == rowsOfAWave {
				cut()
			}
		})
		w.ok(err)
	})
}

// Goal: a writer does not take its producer's last statement for its own. Method: that statement lies between its read and its append.
func TestConflictWithSameProducer(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("t", 2)
		writer, topic := w.writerOf("t")
		a, b := atomicwrite.Record{Record: record.Record{Key: []byte("1.0")}}, atomicwrite.Record{Partition: 1}
		b.Key = []byte("1.00")
		c := atomicwrite.Condition{Read: atomicwrite.Ends{0, 0}, Anywhere: true, Conflicts: func(*record.Record) bool { return true }}
		w.ok(writer.AppendIf(w.ctx, topic, []atomicwrite.Record{a}, c))
		w.equal(errors.Is(writer.AppendIf(w.ctx, topic, []atomicwrite.Record{b}, c), atomicwrite.ErrConflict), "true")
	})
}

// Goal: the deletion of all rows neither aborts for another writer, nor deletes a part of its statement in silence. Method: between the
// read and the tombstone comes an INSERT as one batch, one as a transaction, and a transaction that stays open.
func TestLateKeysAreDeleted(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for i, c := range []struct {
			partitions int
			open       bool
		}{{1, false}, {3, false}, {3, true}} {
			name, split, commitAfter := fmt.Sprint("t", i), false, func(time.Duration) {}
			w.do(fmt.Sprintf(racedTable+"INSERT INTO %[1]s VALUES ('a', 0)", name, c.partitions))
			writer, topic := w.writerOf(name)
			read, err := writer.SettledCut(w.ctx, topic)
			w.ok(err)
			tombstone := placed(topic, "a", nil)
			if w.do("INSERT INTO " + name + sixRows); c.open {
				commitAfter = w.hold(name, (tombstone.Partition+1)%3)
			}
			sweep := &atomicwrite.Sweep{Read: func() atomicwrite.Ends { return read }, Split: func() { split = true }}
			_, err = writer.Append(w.ctx, topic, func(yield func(*atomicwrite.Record, error) bool) { yield(tombstone, nil) },
				atomicwrite.Guard{Keyed: true, Sweep: sweep})
			commitAfter(0)
			w.ok(err)
			w.equal(split, fmt.Sprint(c.open))
			w.gives("SELECT id FROM "+name, "[]")
		}
	})
}

// Goal: TRUNCATE gets through beside a producer, with one tombstone for a row. Method: the producer never pauses.
func TestTruncateBesideProducer(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 3))
		_, err := w.load("t", rowsOfAWave, func(int) {})
		w.ok(err)
		ctx, stop := context.WithCancel(w.ctx)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			for ctx.Err() == nil {
				_, _ = w.m.Client().Produce(ctx, client.Record{Topic: "t", Key: []byte("busy"), Value: []byte(`{"n":2}`)})
			}
		}()
		result := w.do("TRUNCATE t")
		stop()
		<-stopped
		w.equal(result.Notes, "[]")
		w.gives("SELECT id FROM t WHERE n = 1", "[]")
		others := func(r client.Record) bool { return string(r.Key) != loadedKey(0) }
		w.equal(len(slices.DeleteFunc(w.records("t"), others)), "2")
	})
}

// Goal: a slow scan neither starves beside INSERTs of other rows, nor holds up an UPDATE for long. Method: those come all the time.
func TestSlowWriteBesideOthers(t *testing.T) {
	withMember(t, withSlow(), func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 3) + "INSERT INTO t VALUES ('old', 0), ('other', 1)")
		began, deleted := time.Now(), w.meanwhile("DELETE FROM t WHERE CASE WHEN n = 0 THEN slow(n, 5000) = 0 END")
		w.do("UPDATE t SET n = 2 WHERE id = 'other'")
		w.equal(time.Since(began).Round(time.Second), "1s")
		for time.Since(began) < 20*time.Second {
			w.do("INSERT INTO t" + sixRows)
			<-time.After(time.Second)
		}
		rows, _ := w.askNotes("SELECT id FROM t WHERE n = 0", nil)
		_, err := deleted()
		w.equal(fmt.Sprint(rows, err), "[] <nil>")
	})
}

// Goal: a slow statement gets through although quick ones keep changing its row. Method: it is overtaken after its first turn.
func TestSlowWriteIsNotOvertakenForever(t *testing.T) {
	withMember(t, withSlow(), func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1) + "INSERT INTO t VALUES ('a', 0)")
		updated := w.meanwhile("UPDATE t SET n = slow(n, 3000) + 100")
		for range 20 {
			w.do("UPDATE t SET n = n + 1 WHERE id = 'a'")
			<-time.After(time.Second)
		}
		rows, _ := w.askNotes("SELECT n FROM t", nil)
		_, err := updated()
		w.equal(fmt.Sprint(rows, err), "[120] <nil>")
	})
}

// Goal: a session reads its own INSERT into a stream. Method: a statement is open before it, for a second.
func TestInsertIntoStreamIsVisible(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (n INT) WITH (PARTITIONS = 1)")
		w.holdAs(asStatement, "s", 0)(time.Second)
		w.do("INSERT INTO s VALUES (1)")
		w.equal(fmt.Sprint(w.askNotes("SELECT n FROM s", nil)), "[1] []")
	})
}

// Goal: a write does not go to a table that has changed since it was bound. Method: each change comes during an UPDATE and a load.
func TestTargetChangesDuringWrite(t *testing.T) {
	withMember(t, withSlow(), func(w world) {
		const create = inPostgres + "CREATE TABLE t (id text PRIMARY KEY, n bigint) WITH (PARTITIONS = 2); INSERT INTO t VALUES ('a', 0)"
		w.do(create)
		slow := w.meanwhile("UPDATE t SET n = slow(n, 900)")
		queued := w.meanwhile("UPDATE t SET n = 5")
		w.do(inPostgres + "DROP TABLE t;" + create)
		for _, wait := range []func() (statements.Result, error){slow, queued} {
			_, err := wait()
			w.has(err, "nothing is written", "dropped or changed")
		}
		_, err := w.load("t", 10, func(i int) {
			if i == 5 {
				w.ok(w.m.Client().AddPartitions(w.ctx, "t", 3))
			}
		})
		w.has(err, "nothing is written", "more partitions")
		w.gives("SELECT id, n FROM t", `["a",0]`)
	})
}

// Goal: an UPDATE notices a producer that still has the old partition count. Method: its record comes between the read and the append.
func TestUpdateBesideOldPartitionCount(t *testing.T) {
	withMember(t, withSlow(), func(w world) {
		key := "a"
		for record.PartitionFor([]byte(key), 2) == 0 {
			key += "a"
		}
		w.do(fmt.Sprintf(racedTable+"INSERT INTO t VALUES ('%s', 1)", "t", 1, key))
		w.ok(w.m.Client().AddPartitions(w.ctx, "t", 2))
		updated := w.meanwhile("UPDATE t SET n = slow(n, 500) + 1")
		w.produce(client.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"n":10}`)}.At(0))
		_, err := updated()
		w.ok(err)
		w.gives("SELECT n FROM t", "[11]")
	})
}
