package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/millstream-io/millstream/tests/integration"
)

// strictBucket has every error that would fence the store fail the test.
func strictBucket(t testing.TB) bucketOptions {
	return bucketOptions{log: badgerLogger{log: slog.New(slog.DiscardHandler), fence: func(err error) { t.Error(err) }}, noSync: true}
}

// countedRows is an index whose rows have their number as value.
type countedRows struct {
	*rowStore
	t       *testing.T
	written atomic.Uint64
}

func countedValue(n uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, inlineBelow-16), n)
}

// openCounted returns an index that was closed so many times, each with a new row.
func openCounted(t *testing.T, lives int, o bucketOptions) *countedRows {
	t.Helper()
	c, dir := &countedRows{t: t}, filepath.Join(t.TempDir(), rowsName)
	for life := 0; ; life++ {
		var err error
		if c.rowStore, err = openRows(dir, true, o); err != nil {
			t.Fatal(err)
		}
		if life == lives {
			t.Cleanup(func() { _ = c.close() }) // tests that care close it themselves
			return c
		}
		c.write(1)
		if err := c.close(); err != nil {
			t.Fatal(err)
		}
	}
}

func (c *countedRows) write(rows uint64) {
	c.t.Helper()
	batch, from := c.batch(), c.written.Load()
	var err error
	for n := from; n < from+rows && err == nil; n++ {
		v := countedValue(n)
		err = batch.put(frameRow{key: makeKey(1, kindEntry, n), small: v, size: len(v)})
	}
	if err := errors.Join(err, batch.send(), batch.wait()); err != nil {
		c.t.Fatal(err)
	}
	c.written.Add(rows)
}

func (c *countedRows) read(n uint64) error {
	return c.get(makeKey(1, kindEntry, n), func(r stored) error {
		if !bytes.Equal(r.small, countedValue(n)) {
			return errors.New("it has another value")
		}
		return nil
	})
}

// expect checks what Badger itself says of its compactors, and that all rows are there.
func (c *countedRows) expect(when string, compactors bool) {
	c.t.Helper()
	if err := c.enter(); err != nil {
		c.t.Fatal(err)
	}
	defer c.leave()
	if n := c.db.Opts().NumCompactors; n > 0 != compactors {
		c.t.Fatalf("%s: %d compactors for %d tables", when, n, len(c.db.Tables()))
	}
	n := uint64(0)
	err := c.scan(nil, nil, func(r stored) (bool, error) {
		if !bytes.Equal(r.small, countedValue(n)) {
			return false, errors.New("the next has another value")
		}
		n++
		return true, nil
	})
	if err != nil || n != c.written.Load() {
		c.t.Fatalf("%s: %d of %d rows: %v", when, n, c.written.Load(), err)
	}
}

// lingering lets the time pass after which compactors without work are gone.
func lingering() {
	<-time.After(2*compactorsLinger + time.Second)
	synctest.Wait()
}

// tablesToCompact is from how many tables on Badger compacts.
var tablesToCompact = rowOptions("", nil).NumLevelZeroTables

// Goal: compactors run from when an index has work for them until it is left alone. Method: in fake time, open one that
// has just not enough tables and one that has; write little; then nothing.
func TestCompactorsComeAndGo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		openCounted(t, tablesToCompact-1, strictBucket(t)).expect("with few tables", false)
		c := openCounted(t, tablesToCompact, strictBucket(t))
		c.expect("with many tables", true)
		for range 6 {
			c.write(1)
			<-time.After(compactorsLinger / 3)
		}
		c.expect("while rows come", true)
		lingering()
		c.expect("left alone", false)
		if c.db.Levels()[0].NumTables == len(c.db.Tables()) {
			t.Error("nothing was compacted")
		}
		c.write(1)
		c.expect("after one more row", false)
	})
}

// Goal: compactors come within one long batch, as it makes an index again, and no reader notices. Method: such a batch
// for an index that lacks one table, and a reader who asks while Badger is closed.
func TestCompactorsComeWithinABatch(t *testing.T) {
	t.Parallel()
	var reading sync.WaitGroup
	c := openCounted(t, tablesToCompact-1, strictBucket(t))
	c.options.Logger = talkative{c.options.Logger, func() {
		reading.Go(func() {
			if err := c.read(0); err != nil {
				t.Error(err)
			}
		})
	}, new(sync.Once)}
	c.write(overflow)
	reading.Wait()
	c.expect("after the batch", true)
}

// talkative calls opening when Badger first tells of its life.
type talkative struct {
	badger.Logger
	opening func()
	once    *sync.Once
}

func (l talkative) Infof(string, ...any) { l.once.Do(l.opening) }

// overflow are more rows than may wait in memory: a table is made before the last of them is taken.
const overflow = (memTables + 3) * memTableBytes / inlineBelow

// Goal: Badger is closed neither under a reader nor on a disk that is full or broken, and no writer waits for compactors
// that do not run. Method: many lives of an index, on a disk that is sound or not.
func TestCompactorsWaitForTheirTurn(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var sound atomic.Bool
		o := strictBucket(t)
		o.sound = sound.Load
		c := openCounted(t, rowOptions("", nil).NumLevelZeroTablesStall, o)
		c.write(overflow)
		c.expect("on a full disk", false)
		sound.Store(true)
		for range 2 {
			c.write(compactorsLook / inlineBelow)
		}
		c.expect("with room", true)

		sound.Store(false)
		lingering()
		c.expect("on a disk that is full again", true)
		sound.Store(true)
		err := c.get(makeKey(1, kindEntry, 0), func(stored) error {
			lingering()
			c.expect("under a reader", true)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		lingering()
		c.expect("left alone", false)
	})
}

// Goal: an index that cannot be opened again fences the store, answers with errors, and is not taken for whole.
// Method: spoil a file that Badger reads when it opens, while the compactors run.
func TestIndexThatDoesNotOpenAgain(t *testing.T) {
	t.Parallel()
	var fenced atomic.Bool
	logger := badgerLogger{log: slog.New(slog.DiscardHandler), fence: func(error) { fenced.Store(true) }}
	c := openCounted(t, 1, bucketOptions{log: logger})
	if err := c.startCompactors(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(c.options.Dir, badger.ManifestFilename), []byte("?"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.stopCompactors()
	if !fenced.Load() {
		t.Error("the store is not fenced")
	}
	for what, err := range map[string]error{
		"read": c.read(0), "scan": c.scan(nil, nil, nil), "put": c.batch().put(frameRow{key: groupKey}), "close": c.close(),
	} {
		if err == nil || errors.Is(err, errNoRow) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
