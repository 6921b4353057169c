//go:build node || integration

package statements_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
)

const lacksRows = "warning: the result lacks the rows"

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
