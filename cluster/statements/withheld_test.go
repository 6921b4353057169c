//go:build node || integration

package statements_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

const lacksRows = "warning: the result may lack rows that were written"

// Goal: a write acts on all committed rows of the sources that it only reads. Method: a stranger hides some for a second, and a load
// for longer.
func TestWritesSeeHiddenSources(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "src", 1) + fmt.Sprintf(racedTable, "dst", 1) + "INSERT INTO src VALUES ('a', 1)")
		commitAfter := w.hold("src", 0)
		w.do("INSERT INTO src VALUES ('b', 2), ('a', 100)")
		commitAfter(time.Second)
		w.do("INSERT INTO dst SELECT * FROM src ON CONFLICT DO NOTHING")
		w.gives("SELECT * FROM dst", `["a",100 "b",2]`)

		const prune = inPostgres + "DELETE FROM dst WHERE id NOT IN (SELECT id FROM src)"
		_, err := w.load("src", rowsOfAWave+1, func(i int) {
			if i == rowsOfAWave {
				w.produce(client.Record{Topic: "src", Key: []byte("c"), Value: []byte(`{"n":3}`)})
				w.do("INSERT INTO dst VALUES ('c', 3)")
				w.rejects(prune, "55P03", "still open in src/0")
			}
		})
		w.ok(err)
		w.equal(w.do(prune).Rows, "0")
	})
}

// Goal: a write waits for a transaction in a source only if that hides committed rows. Method: it is alone, and then hides another that
// has only just committed.
func TestWritesWaitOnlyForCommittedRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const copyRows = "INSERT INTO dst SELECT * FROM src ON CONFLICT DO NOTHING"
		w.do(fmt.Sprintf(racedTable, "src", 1) + fmt.Sprintf(racedTable, "dst", 1) + "INSERT INTO src VALUES ('a', 1)")
		commitAfter := w.hold("src", 0)
		w.atOnce(func() { w.equal(w.do(copyRows).Rows, "1") })
		w.ok(w.m.Client().Transact(w.ctx, "second", func(tx *client.Tx) error {
			_, err := tx.Produce(w.ctx, client.Record{Topic: "src", Key: []byte("b"), Value: []byte(`{"n":2}`)})
			return err
		}))
		commitAfter(500 * time.Millisecond)
		w.equal(w.do(copyRows).Rows, "1")
	})
}

// Goal: without an open transaction the wait costs two requests, and with one it goes on in case of doubt. Method: several partitions
// have records. Then a coordinator fails, or has decided to commit but has written no marker.
func TestAwaitCommitted(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 4) + "INSERT INTO t" + sixRows)
		_, topic := w.writerOf("t")
		await := func(state string, listingErr error) (requests int64, _ error) {
			port, writer, _ := w.watched("t")
			port.listedState, port.listingErr = state, listingErr
			ctx, cancel := context.WithTimeout(w.ctx, time.Second)
			defer cancel()
			err := writer.AwaitCommitted(ctx, topic)
			return port.offsetRequests.Load(), err
		}
		w.equal(fmt.Sprint(await("", nil)), "2 <nil>")
		defer w.hold("t", 0)(0)
		w.equal(fmt.Sprint(await("", nil)), "3 <nil>")
		for state, listingErr := range map[string]error{"PrepareCommit": nil, "": errors.New("unavailable")} {
			_, err := await(state, listingErr)
			w.equal(err != nil, "true")
		}
	})
}

// Goal: concurrent queries read a backlog once. Method: its fetch is slow.
func TestBacklogHasOneReader(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		defer w.hold("t", 0)(0)
		<-time.After(3 * time.Second)
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		port.fetchDelay = 100 * time.Millisecond
		var readers sync.WaitGroup
		results, inputs := make([]string, 3), w.inputsOf(writer)
		for i := range results {
			readers.Go(func() { results[i] = fmt.Sprint(inputs.Check(w.ctx, topic)[0]) })
		}
		readers.Wait()
		w.equal(fmt.Sprint(results, port.fetches.Load()), "[<nil> <nil> <nil>] 1")
	})
}

// Goal: a query or a write that reads a materialized view warns at once of rows that are hidden from it, and names only a topic that its
// user may describe. Method: a view of a view. The controls are the transaction alone, and its end.
func TestViewsWarnOfWithheldInput(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(fmt.Sprintf(racedTable, "src", 1) + fmt.Sprintf(racedTable, "dst", 1) + "INSERT INTO src VALUES ('a', 1)")
		w.do(inPostgres + "CREATE MATERIALIZED VIEW first_view AS SELECT id, n FROM src; " +
			"CREATE MATERIALIZED VIEW second_view AS SELECT id, n FROM first_view; FLUSH")
		ann := w.as("ann")
		ann.allow("second_view", access.Read)
		notesOf := func(user world, text string) []string {
			a, err := user.ask(inPostgres + text)
			w.ok(err)
			return a.header.Notes
		}
		warn := func(want bool) {
			w.atOnce(func() {
				scanned, found := notesOf(w, "SELECT * FROM first_view"), notesOf(w, "SELECT * FROM second_view WHERE id = 'a'")
				written := w.do(inPostgres + "INSERT INTO dst SELECT * FROM second_view ON CONFLICT DO NOTHING").Notes
				limited := notesOf(ann, "SELECT * FROM second_view")
				if !want {
					w.equal(fmt.Sprint(scanned, found, written, limited), "[] [] [] []")
					return
				}
				for _, notes := range [][]string{scanned, found, written} {
					w.has(notes, lacksRows, "topic src, which feeds")
				}
				w.has(limited, lacksRows, "an input of")
				w.equal(strings.Contains(fmt.Sprint(limited), "src"), "false")
			})
		}
		commitAfter := w.hold("src", 0)
		<-time.After(3 * time.Second)
		warn(false)
		w.do("INSERT INTO src VALUES ('b', 2)")
		warn(true)
		commitAfter(0)
		warn(false)
	})
}

// Goal: a query warns at once of committed rows behind a lasting transaction. Method: each kind of read, after each kind of write. The
// controls are the transaction alone, and its end.
func TestReadersWarnOfWithheldRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for name, write := range map[string]func(table string){
			"plain":     func(table string) { w.do("INSERT INTO " + table + " VALUES ('a', 1)") },
			"statement": func(table string) { w.do("INSERT INTO " + table + sixRows) },
			"stranger": func(table string) {
				w.holdAs("second", table, 1)(0)
				<-time.After(time.Second)
			},
		} {
			w.do(fmt.Sprintf(racedTable, name, 2))
			warn := func(want bool) {
				snapshot := &statements.Snapshot{}
				defer snapshot.Release()
				for text, s := range map[string]*statements.Snapshot{"": nil, " WHERE id = 'a'": nil, " WHERE n > 0": snapshot} {
					w.atOnce(func() {
						if _, notes := w.askNotes("SELECT * FROM "+name+text, s); want {
							w.has(append(notes, name+text), lacksRows, "topic "+name)
						} else {
							w.equal(notes, "[]")
						}
					})
				}
			}
			first, second := w.hold(name, 0), w.hold(name, 1)
			<-time.After(3 * time.Second)
			warn(false)
			write(name)
			warn(true)
			first(0)
			second(0)
			warn(false)
		}
	})
}

// Goal: no warning for records that are uncommitted, or hidden only briefly. Method: short transactions overlap each other and plain
// INSERTs. Then a lasting one hides a marker, an aborted record and an open one, which are read only once.
func TestBusyTransactionsCauseNoWarning(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		quiet := func() {
			_, notes := w.askNotes("SELECT * FROM t", nil)
			w.equal(notes, "[]")
		}
		earlier := w.holdAs("first task", "t", 0)
		for i := range 20 {
			w.do("INSERT INTO t VALUES ('a', 1)")
			later := w.holdAs(fmt.Sprint("task ", i), "t", 0)
			<-time.After(200 * time.Millisecond)
			earlier(100 * time.Millisecond)
			w.atOnce(quiet)
			earlier = later
		}
		earlier(0)

		earlier = w.holdAs("earlier", "t", 0)
		defer w.holdAs("lasting", "t", 0)(0)
		earlier(0)
		abort := errors.New("abort")
		w.has(w.m.Client().Transact(w.ctx, "aborted", func(tx *client.Tx) error {
			_, err := tx.Produce(w.ctx, client.Record{Topic: "t", Key: []byte("a")})
			return errors.Join(err, abort)
		}), "abort")
		defer w.holdAs("open", "t", 0)(0)
		<-time.After(3 * time.Second)
		quiet()

		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		ends, highWatermarks := port.ends(w, topic, true), port.ends(w, topic, false)
		for range 2 {
			w.equal(fmt.Sprint(writer.AwaitWrites(w.ctx, topic, ends, highWatermarks)), "false <nil>")
			w.equal(fmt.Sprint(port.listings.Load(), port.fetches.Load()), "0 1")
		}
	})
}

// allNotes returns those before and after the rows of a query.
func (w world) allNotes(text string) []string {
	w.t.Helper()
	a := &answer{begun: make(chan struct{})}
	ending, err := w.m.SQL().Query(w.ctx, statements.Request{Who: w.who, Text: text}, a)
	w.ok(err)
	return append(a.header.Notes, ending.Notes...)
}

// Goal: a query has an acknowledged write or warns, however young the transaction before it is. Method: each kind of read and write,
// behind one that ends soon, and one that does not. A younger transaction that follows the write causes no further wait.
func TestReadersWaitForShortTransactions(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		tables := 0
		for _, values := range []string{" VALUES ('a', 1)", sixRows} {
			for _, read := range []string{"SELECT n FROM # WHERE id = 'a'", "SELECT max(n) FROM #", "SELECT max(x.n) FROM # x, one"} {
				for _, snapshot := range []*statements.Snapshot{nil, {}} {
					tables++
					name := fmt.Sprint("t", tables)
					w.do(fmt.Sprintf(racedTable, name, 2) + "CREATE STREAM IF NOT EXISTS one (n INT) WITH (PARTITIONS = 1); INSERT INTO one VALUES (1)")
					text := strings.Replace(read, "#", name, 1)
					p := record.PartitionFor([]byte("a"), 2)
					commitAfter := w.hold(name, p)
					w.do("INSERT INTO " + name + values)
					commitYounger := w.holdAs("younger", name, p)
					commitAfter(100 * time.Millisecond)
					w.atOnce(func() {
						rows, notes := w.askNotes(text, snapshot)
						notes = slices.DeleteFunc(notes, func(note string) bool { return !strings.Contains(note, "may lack") })
						w.equal(fmt.Sprint(text, rows, notes), text+"[1] []")
					})
					if commitYounger(0); snapshot != nil {
						snapshot.Release()
					}
				}
			}
		}
		defer w.hold("one", 0)(0)
		w.do("INSERT INTO one VALUES (2)")
		w.has(w.allNotes("SELECT * FROM one"), lacksRows)
	})
}

// Goal: overlapping transactions of strangers cause no wait, but a statement among them does, also for a node that has not met its
// producer. Method: each commits behind an open one.
func TestOnlyStatementsAreAwaited(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		_, topic := w.writerOf("t")
		await := func() string {
			port, writer, _ := w.watched("t")
			return fmt.Sprint(writer.AwaitWrites(w.ctx, topic, port.ends(w, topic, true), port.ends(w, topic, false)))
		}
		commitAfter := w.hold("t", 0)
		w.holdAs("second", "t", 0)(0)
		w.equal(await(), "false <nil>")
		w.holdAs(asStatement, "t", 0)(0)
		commitAfter(100 * time.Millisecond)
		w.equal(await(), "true <nil>")
	})
}

// Goal: a transaction that its coordinator does not know counts as lasting, and one that it cannot tell of is a doubt until the node has
// seen it for a second. Method: it has only just begun.
func TestHangingTransactionWithholds(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		_, topic := w.writerOf("t")
		defer w.hold("t", 0)(0)
		w.do("INSERT INTO t VALUES ('a', 1)")
		for _, listingErr := range []error{nil, errors.New("unavailable")} {
			port, writer, _ := w.watched("t")
			port.listedState, port.listingErr = "CompleteCommit", listingErr
			inputs := w.inputsOf(writer)
			if listingErr != nil {
				w.has(inputs.Check(w.ctx, topic), "the age of an open transaction is unknown")
				<-time.After(time.Second)
			}
			w.has(inputs.Check(w.ctx, topic), "hides committed")
			w.has(fmt.Sprint(writer.AwaitWrites(w.ctx, topic, port.ends(w, topic, true), port.ends(w, topic, false))), "hides committed")
		}
	})
}

// Goal: a query says so if it cannot tell whether rows are hidden. Method: an INSERT follows more uncommitted records than a check reads.
// The next check goes on, and finds it.
func TestLongBacklogWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		w.ok(w.m.Client().Transact(w.ctx, "large", func(tx *client.Tx) error {
			w.fill(tx, 0, 70)
			w.do("INSERT INTO t VALUES ('a', 1)")
			w.has(w.allNotes("SELECT * FROM t"), "could not be checked (too many records")
			w.has(w.allNotes("SELECT * FROM t"), lacksRows)
			return nil
		}))
	})
}

// inputsOf returns Inputs whose checks end with the test.
func (w world) inputsOf(writer *atomicwrite.Writer) *atomicwrite.Inputs {
	ctx, cancel := context.WithCancel(w.ctx)
	var checks sync.WaitGroup
	w.t.Cleanup(func() { cancel(); checks.Wait() })
	return atomicwrite.NewInputs(ctx, writer, checks.Go, func(broker.Topic) bool { return true })
}

// Goal: one producer's long transaction is no doubt, and few of its records are read. Method: it writes more than a check reads. The
// control is TestLongBacklogWarns.
func TestLoneTransactionIsSkipped(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		await := func() string {
			return fmt.Sprint(writer.AwaitWrites(w.ctx, topic, port.ends(w, topic, true), port.ends(w, topic, false)))
		}
		w.ok(w.m.Client().Transact(w.ctx, "large", func(tx *client.Tx) error {
			w.fill(tx, 0, 70)
			w.equal(fmt.Sprint(await(), " ", port.fetches.Load()), "false <nil> 2")
			w.fill(tx, 0, 3)
			w.do("INSERT INTO t VALUES ('a', 1)")
			w.fill(tx, 0, 3)
			w.has(await(), "hides committed")
			return nil
		}))
	})
}

// fill writes records of 512 KiB to a partition of topic t.
func (w world) fill(tx *client.Tx, p record.Partition, records int) {
	key, value := []byte("k"), make([]byte, 512<<10)
	for _, topic := w.writerOf("t"); record.PartitionFor(key, len(topic.Partitions)) != p; {
		key = append(key, 'k')
	}
	for range records {
		_, _ = rand.Read(value) // it never fails
		_, err := tx.Produce(w.ctx, client.Record{Topic: "t", Key: key, Value: value})
		w.ok(err)
	}
}

// Goal: partitions are read at once and share their budget, and a reader with old offsets leaves the newer backlog alone. Method: slow
// fetches. Then one partition has more than its even share, before the record of a second transaction.
func TestBacklogsOfManyPartitions(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 8))
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		quiet := func(ends, highWatermarks []record.Offset) {
			w.equal(fmt.Sprint(writer.AwaitWrites(w.ctx, topic, ends, highWatermarks)), "false <nil>")
		}
		commitAfter := w.holdAs("ended", "t", 0)
		oldEnds, oldWatermarks := port.ends(w, topic, true), port.ends(w, topic, false)
		commitAfter(0)
		for p := range record.Partition(8) {
			defer w.holdAs(fmt.Sprint("task ", p), "t", p)(0)
		}
		port.fetchDelay = 200 * time.Millisecond
		ends, highWatermarks := port.ends(w, topic, true), port.ends(w, topic, false)
		w.atOnce(func() { quiet(ends, highWatermarks) })
		port.fetchDelay = 0
		quiet(oldEnds, oldWatermarks)
		quiet(ends, highWatermarks)
		w.equal(port.fetches.Load(), "9")

		w.ok(w.m.Client().Transact(w.ctx, "large", func(tx *client.Tx) error {
			w.fill(tx, 0, 20)
			defer w.holdAs("last", "t", 0)(0)
			quiet(ends, port.ends(w, topic, false))
			return nil
		}))
	})
}

// warnedRows passes on the warnings of a push query.
type warnedRows struct {
	answer
	warnings chan string
}

func (r *warnedRows) Warn(text string) error {
	r.warnings <- text
	return nil
}

// Goal: all continuous queries tell of rows that are hidden from them, and FLUSH waits for those. Method: a chain of derived sources, push
// queries that begin before and after the write, PRINT, and the status. The control is a short transaction.
func TestContinuousQueriesWarnOfWithheldInput(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE STREAM src (n INT) WITH (PARTITIONS = 1); CREATE STREAM copied AS SELECT n FROM src;
			CREATE TABLE counted AS SELECT n, count(*) AS c FROM copied GROUP BY n; INSERT INTO src VALUES (1); FLUSH`)
		ctx, cancel := context.WithCancel(w.ctx)
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		follow := func(text string) *warnedRows {
			r := &warnedRows{answer{begun: make(chan struct{})}, make(chan string, 10)}
			running.Go(func() { _, _ = w.m.SQL().Query(ctx, statements.Request{Text: text}, r) }) // it ends with ctx
			<-r.begun
			return r
		}
		pulls := []string{"SELECT * FROM copied", "SELECT * FROM counted", "SELECT * FROM counted WHERE n = 1"}
		pushes := []string{"SELECT * FROM src EMIT CHANGES", "SELECT * FROM counted EMIT CHANGES", "PRINT src"}
		commitAfter := w.hold("src", 0)
		w.do("INSERT INTO src VALUES (1)")
		var early []*warnedRows
		for i := range pulls {
			w.atOnce(func() { w.equal(w.allNotes(pulls[i]), "[]") })
			early = append(early, follow(pushes[i]))
			w.equal(early[i].header.Notes, "[]")
		}
		for i := range pulls {
			w.has(<-early[i].warnings, lacksRows, "topic src")
			w.has(follow(pushes[i]).header.Notes, lacksRows, "topic src")
			w.has(w.allNotes(pulls[i]), lacksRows, "topic src, which feeds")
		}
		for _, q := range w.do("SHOW QUERIES").Queries {
			w.has(q.Why, "may lack rows that were written to topic src")
		}
		commitAfter(10 * time.Second)
		w.do("FLUSH counted")
		w.equal(w.rows("SELECT c FROM counted", "[2]").header.Notes, "[]")
	})
}
