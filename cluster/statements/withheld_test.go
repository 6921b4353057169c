//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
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
		results := make([]string, 3)
		for i := range results {
			readers.Go(func() { results[i] = fmt.Sprint(writer.WithholdsNow(w.ctx, topic)) })
		}
		readers.Wait()
		w.equal(fmt.Sprint(results, port.fetches.Load()), "[false <nil> false <nil> false <nil>] 1")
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
		earlier := w.holdAs("task 1", "t", 0)
		for i := range 20 {
			w.do("INSERT INTO t VALUES ('a', 1)")
			later := w.holdAs(fmt.Sprint("task ", i%2), "t", 0)
			<-time.After(200 * time.Millisecond)
			quiet()
			earlier(0)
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
			w.equal(fmt.Sprint(writer.Withholds(w.ctx, topic, ends, highWatermarks)), "false <nil>")
			w.equal(fmt.Sprint(port.listings.Load(), port.fetches.Load()), "1 1")
		}
	})
}
