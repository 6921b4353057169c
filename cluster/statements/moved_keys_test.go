//go:build node || integration

package statements_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
)

type partitioner func(key []byte, partitions int) record.Partition

var partitioners = map[string]partitioner{
	"java":       record.PartitionFor,
	"librdkafka": func(key []byte, n int) record.Partition { return record.Partition(crc32.ChecksumIEEE(key) % uint32(n)) },
	"custom":     func(key []byte, n int) record.Partition { return record.Partition(int(key[0]) % n) },
}

// writtenTable is the table t, whose truth is the order of writing.
type writtenTable struct {
	world
	random  *rand.Rand
	rows    map[string]int
	written int
}

const tableKeys = "abcdefghijkl"

func newWrittenTable(w world, partitions int) *writtenTable {
	w.topic("t", partitions)
	w.do("CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT)")
	return &writtenTable{world: w, random: rand.New(rand.NewPCG(1, 2)), rows: map[string]int{}}
}

// write updates or deletes each key with a random timestamp.
func (t *writtenTable) write(choose partitioner, partitions int) {
	for key := range strings.SplitSeq(tableKeys, "") {
		r := client.Record{Topic: "t", Key: []byte(key), TimestampMs: time.Now().UnixMilli() - t.random.Int64N(4)*1000}
		if delete(t.rows, key); t.random.IntN(4) > 0 {
			t.written++
			t.rows[key], r.Value = t.written, fmt.Appendf(nil, `{"n":%d}`, t.written)
		}
		t.produce(r.At(choose(r.Key, partitions)))
	}
}

// writeAgain applies the remedy for an unknown order.
func (t *writtenTable) writeAgain(choose partitioner, partitions int) {
	<-time.After(61 * time.Second) // the clock is fake
	t.write(choose, partitions)
	t.do("FLUSH")
	for _, q := range t.do("SHOW QUERIES").Queries {
		t.do("RESUME " + q.ID)
	}
}

func (t *writtenTable) grow(partitions int) { t.ok(t.m.Client().AddPartitions(t.ctx, "t", partitions)) }

// read compares a query of k and n with the rows that were written last.
func (t *writtenTable) read(query string) (right bool, warnings string) {
	t.t.Helper()
	got, want := &answer{begun: make(chan struct{})}, []string{}
	end, err := t.m.SQL().Query(t.ctx, statements.Request{Text: query}, got)
	t.ok(err)
	for key, n := range t.rows {
		want = append(want, fmt.Sprintf("%q,%d", key, n))
	}
	slices.Sort(want)
	slices.Sort(got.rows)
	return slices.Equal(got.rows, want), strings.Join(slices.Concat(got.header.Notes, end.Notes), "; ")
}

// readers returns a scan, a look-up, and the reads of some views and queries.
func readers(names ...string) []string {
	all := []string{"SELECT k, n FROM t", "SELECT k, n FROM t WHERE k IN ('" + strings.Join(strings.Split(tableKeys, ""), "', '") + "')"}
	for _, name := range names {
		all = append(all, "SELECT k, n FROM "+name)
	}
	return all
}

func (t *writtenTable) isRight(queries ...string) {
	t.t.Helper()
	t.do("FLUSH")
	for _, query := range queries {
		if right, warnings := t.read(query); !right || warnings != "" {
			t.t.Errorf("%s: right %t, warnings %q", query, right, warnings)
		}
	}
}

// warns returns whether a query was wrong too.
func (t *writtenTable) warns(warning string, queries ...string) (wrong bool) {
	t.t.Helper()
	t.do("FLUSH")
	for _, query := range queries {
		right, warnings := t.read(query)
		if wrong = wrong || !right; !strings.Contains(warnings, warning) {
			t.t.Errorf("%s: right %t, warnings %q", query, right, warnings)
		}
	}
	return wrong
}

// laterReaders are created after the growth: a view, and ksqlDB's copy, aggregate and join.
const laterReaders = `CREATE MATERIALIZED VIEW late AS SELECT k, n FROM t; CREATE TABLE copied AS SELECT k, n FROM t;
	CREATE TABLE grouped AS SELECT k, sum(n) AS n FROM t GROUP BY k HAVING count(*) > 0;
	CREATE TABLE joined AS SELECT t.k AS k, t.n AS n FROM t JOIN late ON t.k = late.k`

// Goal: producers that follow each growth are read in the order of writing, without a warning. Method: each kind of partitioner, with
// random timestamps and a restart. Some keys return to an earlier partition.
func TestGrowthOrdersMovedKeys(t *testing.T) {
	for name, choose := range partitioners {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				table := newWrittenTable(w, 2)
				w.do("CREATE MATERIALIZED VIEW early AS SELECT k, n FROM t")
				table.write(choose, 2)
				for partitions := 3; partitions <= 4; partitions++ {
					table.grow(partitions)
					table.write(choose, partitions)
					table.isRight(readers("early")...)
				}
				w.ok(w.start())
				w.do(laterReaders)
				table.isRight(readers("early", "late", "copied", "grouped", "joined")...)
			})
		})
	}
}

// Goal: readers are warned of a producer that still has the old count, and writing the rows again ends that. Method: it writes last, with
// timestamps from before the growth. The control is that the answers are wrong.
func TestProducerWithOldCountWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		table, all := newWrittenTable(w, 1), readers("early", "late", "copied", "grouped", "joined")
		w.do("CREATE MATERIALIZED VIEW early AS SELECT k, n FROM t")
		table.grow(4)
		table.write(record.PartitionFor, 4)
		w.produce(client.Record{Topic: "t", Key: []byte("a"), TimestampMs: 1}.At(0))
		w.produce(client.Record{Topic: "t", Key: []byte("c"), Value: []byte(`{"n":0}`), TimestampMs: 1}.At(0))
		delete(table.rows, "a")
		table.rows["c"] = 0
		if w.do(laterReaders); !table.warns("is a guess", all...) {
			t.Error("all answers are right")
		}
		table.writeAgain(record.PartitionFor, 4)
		table.isRight(all...)
	})
}

// Goal: a key that is in two partitions without growth is warned of by all readers, and the remedies work. Method: the second partitioner
// is a custom one, or a common one that comes after a restart. The control is the first one alone.
func TestChangedPartitionerWarns(t *testing.T) {
	for _, second := range []string{"custom", "java"} {
		t.Run(second, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				table := newWrittenTable(w, 3)
				w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t; CREATE TABLE copied AS SELECT k, n FROM t")
				table.write(partitioners["librdkafka"], 3)
				table.isRight(readers("v", "copied")...)
				w.ok(w.start())
				table.write(partitioners[second], 3)
				table.warns("is a guess", readers("v")...)
				table.warns("cannot order", "SELECT k, n FROM copied")
				table.writeAgain(partitioners[second], 3)
				w.do("CREATE TABLE advised AS SELECT k, n FROM v")
				table.isRight(readers("v", "advised")...)
			})
		})
	}
}

// Goal: RESUME accepts a custom partitioner until a key moves. Method: write with it again, also after a restart, and then with another.
func TestResumeAcceptsPartitioner(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const query = "SELECT k, n FROM copied"
		table, custom := newWrittenTable(w, 3), partitioners["custom"]
		w.do("CREATE TABLE copied AS SELECT k, n FROM t")
		table.write(custom, 3)
		table.warns("RESUME accepts", query)
		w.do("RESUME copied")
		for range 2 {
			table.write(custom, 3)
			<-time.After(time.Minute) // the clock is fake
			table.isRight(query)
			w.ok(w.start())
		}
		table.isRight(query)
		w.becomes(func() any { // the watch may catch up before the read
			statements.DelayKeyWatch(w.m.SQL())
			_, warnings := table.read(query)
			return strings.Contains(warnings, "is behind; FLUSH waits")
		}, "true")
		table.isRight(query)
		table.write(func(key []byte, n int) record.Partition { return (custom(key, n) + 1) % 3 }, 3)
		table.warns("may have moved", query)
	})
}

// Goal: a query that is created over the records of a custom partitioner needs no RESUME, and notices another one. Method: both write.
func TestCustomPartitionerBeforeCreation(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const query = "SELECT k, n FROM copied"
		table := newWrittenTable(w, 3)
		table.write(partitioners["custom"], 3)
		w.do("CREATE TABLE copied AS SELECT k, n FROM t")
		table.write(partitioners["custom"], 3)
		table.isRight(query)
		table.write(record.PartitionFor, 3)
		table.warns("is a guess", query)
	})
}

// Goal: a look-up finds a JSON key in any spelling, and is warned if its spellings are in two partitions. Method: the table and the stream
// spell it differently; then the table gets a newer row in a spelling for another partition.
func TestLookupOfRespelledKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const with = " WITH (KEY_FORMAT = 'JSON', KEY_IN_VALUE = false, PARTITIONS = 3);"
		write := func(topic, key, value string) {
			w.produce(client.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}.At(record.PartitionFor([]byte(key), 3)))
		}
		w.do("CREATE TABLE t (k STRUCT<a INT, b DOUBLE> PRIMARY KEY, n INT)" + with + "CREATE STREAM s (k STRUCT<a INT, b DOUBLE> KEY, i INT)" +
			with + "CREATE STREAM found AS SELECT s.k, i, n FROM s JOIN t ON s.k = t.k")
		first, second := `{"a":1,"b":2}`, `{"b": 2.0, "a": 1}`
		for record.PartitionFor([]byte(first), 3) == record.PartitionFor([]byte(second), 3) {
			second += " "
		}
		write("t", first, `{"n":1}`)
		w.do("FLUSH")
		write("s", second, `{"i":1}`)
		w.flushed("SELECT i, n FROM found", "[1,1]")
		<-time.After(time.Second) // the clock is fake
		write("t", second, `{"n":2}`)
		w.do("FLUSH")
		write("s", first, `{"i":2}`)
		w.do("FLUSH")
		w.has(w.rows("SELECT n FROM found WHERE i = 2", "[2]").header.Notes, "is a guess")
	})
}

// Goal: a look-up of release 0.3.0 warns by the end of a FLUSH of a key whose spellings are in two partitions, and a new one orders them.
// Method: the control is two spellings in one partition.
func TestEarlierLookupOfRespelledKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const with = " WITH (KEY_FORMAT = 'JSON', KEY_IN_VALUE = false, PARTITIONS = 3);"
		const join = "CREATE STREAM found AS SELECT s.k, i, n FROM s JOIN t ON s.k = t.k"
		key := `{"a":1}`
		respell := func(samePartition bool) {
			was := record.PartitionFor([]byte(key), 3)
			for key += " "; (record.PartitionFor([]byte(key), 3) == was) != samePartition; {
				key += " "
			}
			w.produce(client.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"n":1}`)}.At(record.PartitionFor([]byte(key), 3)))
		}
		warns := func() bool {
			w.do("FLUSH")
			return strings.Contains(fmt.Sprint(w.do("SHOW QUERIES").Queries), "two spellings")
		}
		w.do("CREATE TABLE t (k STRUCT<a INT> PRIMARY KEY, n INT)" + with + "CREATE STREAM s (k STRUCT<a INT> KEY, i INT)" + with)
		w.ok(statements.AsDuringUpgrade(w.ctx, w.m.SQL(), join))
		respell(true)
		respell(true)
		w.equal(warns(), "false")
		respell(false)
		w.equal(warns(), "true")
		w.do("DROP STREAM found DELETE TOPIC;" + join)
		w.equal(warns(), "false")
	})
}

func (t *writtenTable) retainTombstones(ms string) {
	t.ok(t.m.Client().AlterConfigs(t.ctx, client.ConfigChange{Topic: "t", Set: map[string]string{
		"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "delete.retention.ms": ms,
	}}))
}

// expire writes a tombstone, and waits until one record is left in the topic.
func (t *writtenTable) expire(key string, p record.Partition) {
	t.retainTombstones("1000")
	t.produce(client.Record{Topic: "t", Key: []byte(key)}.At(p))
	t.becomes(func() any {
		<-time.After(10 * time.Second) // the clock is fake
		return len(t.records("t"))
	}, "1")
	t.retainTombstones("1000000000000")
}

// restore goes on with a backup of the node.
func (w world) restore() {
	url := "file://" + filepath.ToSlash(w.t.TempDir())
	_, err := w.m.Backup(w.ctx, backup.Options{URL: url})
	w.ok(err)
	w.config.DataDir = w.t.TempDir()
	_, err = cluster.BackupStore{URL: url}.Restore(w.ctx, backup.RestoreOptions{DataDir: w.config.DataDir})
	w.ok(err)
	w.ok(w.start())
}

// Goal: a tombstone that has expired after a growth is warned of in any partition, and after a restore. Method: steps around a row of
// partition 0. In the controls, only an unrelated tombstone expires, before the growth.
func TestExpiredTombstoneIsRemembered(t *testing.T) {
	for steps, returns := range map[string]bool{
		"grow delete1": true, "grow delete1 restore": true, "grow delete2 restore": true,
		"unrelated grow write": false, "unrelated grow write restore": false, "restore unrelated grow write": false,
	} {
		t.Run(steps, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				table := newWrittenTable(w, 2)
				write := func(key string, p record.Partition) {
					w.produce(client.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"n":1}`)}.At(p))
					table.rows[key] = 1
				}
				write("a", 0)
				for step := range strings.FieldsSeq(steps) {
					switch step {
					case "grow":
						table.grow(3)
					case "write":
						write("b", 1)
						write("c", 2)
					case "restore":
						w.restore()
					case "unrelated":
						table.expire("x", 1)
					default:
						table.expire("a", record.Partition(step[len(step)-1]-'0'))
						delete(table.rows, "a")
					}
				}
				if w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t"); !returns {
					table.isRight(readers("v")...)
				} else if !table.warns("may have returned", readers("v")...) {
					t.Error("the row has not returned")
				}
			})
		})
	}
}

// Goal: raising delete.retention.ms too late does not end the warning, and deleting the row again does. Method: its tombstone expires in
// an added partition.
func TestTombstoneExpiresAfterGrowth(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		table := newWrittenTable(w, 1)
		w.do("INSERT INTO t VALUES ('a', 1)")
		table.grow(2)
		table.expire("a", 1)
		w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
		if !table.warns("may have returned", readers("v")...) {
			t.Error("the row has not returned")
		}
		w.produce(client.Record{Topic: "t", Key: []byte("a")}.At(1))
		table.rows["b"] = 2
		w.do("INSERT INTO t VALUES ('b', 2); RESUME v")
		table.isRight(readers("v")...)
	})
}

// Goal: a truncation without a log position is ordered by recorded ends, or warned of until the rows are written again. Method: its
// timestamp is behind that of a row in another partition, with and without a growth between the two.
func TestTruncationWithoutPosition(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const topic = "db.public.t"
		now := time.Now().UnixMilli()
		insert := func(p record.Partition) {
			value := `{"op":"c","after":{"id":1,"n":1},"source":{}}`
			w.produce(client.Record{Topic: topic, Key: []byte(`{"id":1}`), Value: []byte(value), TimestampMs: now}.At(p))
		}
		truncate := func() {
			w.produce(client.Record{Topic: topic, Value: []byte(`{"op":"t","source":{}}`), TimestampMs: now - 1000}.At(0))
		}
		expect := func(rows string, warned bool) {
			w.t.Helper()
			w.do("FLUSH")
			for _, name := range []string{"t", "v"} {
				got := &answer{begun: make(chan struct{})}
				end, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT n FROM " + name}, got)
				w.ok(err)
				w.equal(fmt.Sprint(got.rows, strings.Contains(fmt.Sprint(got.header.Notes, end.Notes), "is a guess")), fmt.Sprint(rows, " ", warned))
			}
		}
		w.topic(topic, 2)
		insert(1)
		w.do(listedTable("t", "n int") + "CREATE MATERIALIZED VIEW v AS SELECT id, n FROM t; FLUSH")
		w.ok(w.m.Client().AddPartitions(w.ctx, topic, 3))
		truncate()
		expect("[]", false)
		insert(1)
		truncate()
		expect("[1]", true)
		<-time.After(61 * time.Second) // the clock is fake
		insert(1)
		w.do("FLUSH; RESUME v")
		expect("[1]", false)
	})
}
