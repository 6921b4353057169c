package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// prefetchingDB counts the reads that a call of Prefetch has announced.
type prefetchingDB struct {
	state.StateDB
	isLarge           bool
	announced         map[string]bool
	calls, hits, gets int
}

func (d *prefetchingDB) Close() error { return nil }

func (d *prefetchingDB) Prefetch(keys [][]byte) bool {
	d.calls++
	for _, key := range keys {
		d.announced[string(key)] = true
	}
	return d.isLarge
}

func (d *prefetchingDB) Get(dst, key []byte) ([]byte, bool, error) {
	if d.gets++; d.announced[string(key)] {
		d.hits++
	}
	return d.StateDB.Get(dst, key)
}

type oneDatabase struct {
	state.States
	db state.StateDB
}

func (s oneDatabase) Open(string) (state.StateDB, error) { return s.db, nil }

// Goal: rows are prefetched before they are read, and only while that pays. Method: count 2,000 keys of one batch, with a database that
// calls its cache large or small.
func TestRowsArePrefetched(t *testing.T) {
	const keys = 2000
	for _, isLarge := range []bool{true, false} {
		store := topology.KV("seen", serde.String, serde.Int64)
		w := newStateWorld(t, nil, func(b *topology.Builder) { topology.From(b, numbers).GroupByKey().Count(store) })
		db := &prefetchingDB{StateDB: mem.New(), isLarge: isLarge, announced: map[string]bool{}}
		w.tune = func(c *task.Config) { c.States = oneDatabase{db: db} }
		var batch record.Builder
		for i := range keys {
			if err := batch.Append(&record.Record{TimestampMs: 1, Key: fmt.Append(nil, i), Value: make([]byte, 8)}); err != nil {
				t.Fatal(err)
			}
		}
		frame, err := batch.Build(0, record.CodecNone)
		if err != nil {
			t.Fatal(err)
		}
		w.log("numbers").append(frame)
		w.start()
		w.advance(time.Second)
		switch {
		case db.gets < keys:
			t.Errorf("only %d of %d rows were read", db.gets, keys)
		case isLarge && db.hits < keys*9/10:
			t.Errorf("%d of %d rows of a large cache were prefetched", db.hits, keys)
		case !isLarge && db.calls > 2:
			t.Errorf("a small cache was asked %d times", db.calls)
		}
	}
}
