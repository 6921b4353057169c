package scan

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// DatabasePrefix begins the names of the state databases of Indexes. No task has such a name.
const DatabasePrefix = "sql-index:"

const (
	// See bytesToLeave.
	leastFreeBytes = 256 << 20
	maxMarginBytes = 1 << 30
	// An index that cannot be written is not tried for leastSuspension, and restFactor times the work that was lost.
	leastSuspension = time.Minute
	restFactor      = 10
	// cachedLayouts is how many sets of columns of a table keep their decoders.
	cachedLayouts = 8
)

// errNoIndex makes a scan replay the topic.
var errNoIndex = errors.New("the table's index is unavailable")

// Indexes holds the indexes of a node's tables, all in one state database. All its exported fields are required. It is safe for
// concurrent use, while Maintain runs.
type Indexes struct {
	States   *statedb.States
	Port     TopicPort // without ACL checks; it only serves Maintain, which fetches no records
	Who      broker.Who
	Tables   func() []source.Source // that are declared
	MaxBytes int64                  // of all entries
	Logger   *slog.Logger

	Placement func(broker.Topic) source.Placement     // nil: PlacementOf
	Fence     func(broker.Fence, func(broker.Fenced)) // only to look where tombstones have expired

	mu      sync.Mutex
	byTable map[tableID][]*index // one for each declaration that was read lately
	current *database            // takes new contents; nil: none yet
	closed  bool

	expiries  sync.Map // expiry, by expiryRange
	scattered sync.Map // the result of scatteredBeforeGrowth, by record.TopicID

	leftovers sync.Once
	numbers   atomic.Uint64 // of databases and contents
	bytes     atomic.Int64

	retired  []*database // only Maintain uses these two
	nextCopy time.Time
}

// TopicPort is the part of broker.Port that Indexes use.
type TopicPort interface {
	Port
	Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error)
}

type tableID struct{ name, topic string }

// database is one generation of the state database.
type database struct {
	*statedb.DB
	name      string
	open      func() error // only its first call has an effect
	readers   atomic.Int64
	garbage   atomic.Bool // it has records that must leave the disk, or has failed
	createdAt time.Time
	retiredAt time.Time
}

// fail has the database replaced after a read error.
func (d *database) fail(err error) error {
	d.garbage.Store(true)
	return fmt.Errorf("%w: %w", errNoIndex, err)
}

// index is the index of one declaration over one topic.
type index struct {
	of       *Indexes
	table    source.Source
	topic    record.TopicID
	nullKeys bool
	usedAt   time.Time      // under Indexes.mu
	usedBy   *source.Source // likewise; it spares a prepared statement the comparison
	layouts  atomic.Pointer[[]*layout]

	// turn has room for one token, whose sender owns the fields below. Unlike the wait for a mutex, that for a turn can be canceled.
	turn chan struct{}
	contents
	records   *classifier
	work      time.Duration // of the first build
	built     bool
	suspended time.Time // until then
	removed   bool
}

// find returns the index of a table, which may be empty, or nil once Maintain has ended.
func (x *Indexes) find(src *source.Source, topic record.TopicID, nullKeys bool) *index {
	x.mu.Lock()
	defer x.mu.Unlock()
	id := tableID{src.Name, src.Topic}
	for _, ix := range x.byTable[id] {
		if ix.topic == topic && ix.nullKeys == nullKeys && (ix.usedBy == src || reflect.DeepEqual(ix.table, meaningOf(*src))) {
			ix.usedAt, ix.usedBy = time.Now(), src
			return ix
		}
	}
	if x.closed {
		return nil
	} else if x.byTable == nil {
		x.byTable = map[tableID][]*index{}
	}
	ix := &index{of: x, table: meaningOf(*src), topic: topic, nullKeys: nullKeys, usedAt: time.Now(), turn: make(chan struct{}, 1)}
	x.byTable[id] = append(x.byTable[id], ix)
	return ix
}

// meaningOf leaves out what does not affect the rows.
func meaningOf(src source.Source) source.Source {
	src.Partitions, src.Replicas = 0, 0
	return src
}

// database returns the current database, open. It blocks on the disk.
func (x *Indexes) database() (*database, error) {
	if err := x.checkDisk(); err != nil {
		return nil, err
	}
	x.leftovers.Do(x.wipeLeftovers)
	x.mu.Lock()
	if x.current == nil {
		x.current = x.newDatabase()
	}
	d := x.current
	x.mu.Unlock()
	return d, d.open()
}

func (x *Indexes) newDatabase() *database {
	d := &database{name: fmt.Sprint(DatabasePrefix, x.numbers.Add(1)), createdAt: time.Now()}
	d.open = sync.OnceValue(func() error {
		if err := x.States.Wipe(d.name); err != nil { // in case wipeLeftovers has failed
			return err
		}
		db, err := x.States.Open(d.name)
		d.DB, _ = db.(*statedb.DB)
		return err
	})
	return d
}

func (x *Indexes) checkDisk() error {
	free, total, err := x.States.Space()
	if need := bytesToLeave(total); err == nil && free < need {
		return fmt.Errorf("%d bytes are free on the data volume, and indexes leave %d", free, need)
	}
	return err
}

// bytesToLeave is what indexes leave free: the 2 % of a volume at which tasks stop writing, and a margin, so that indexes yield first.
// The margin is bounded, or a large volume would lose its indexes with many gigabytes to spare.
func bytesToLeave(volumeBytes int64) int64 {
	forTasks := volumeBytes / 50
	return forTasks + min(forTasks, maxMarginBytes) + leastFreeBytes
}

// write applies rows by which the entries grow.
func (x *Indexes) write(d *database, rows []state.StateRow, growth int64) error {
	if growth > 0 && x.bytes.Load()+growth > x.MaxBytes {
		return fmt.Errorf("the indexes of this node would exceed %d bytes, which is sql-query-state-bytes", x.MaxBytes)
	}
	if err := x.checkDisk(); err != nil || len(rows) == 0 {
		return err
	}
	return d.Apply(rows, nil)
}

// layoutOf needs no turn. The dialect of a query may give the columns other types than the index has.
func (ix *index) layoutOf(s *Scanner, r batch.Request) (*layout, error) {
	var known []*layout
	if all := ix.layouts.Load(); all != nil {
		known = *all
	}
	for _, l := range known {
		if l.serves(r.Fields, r.Source.Columns) {
			return l, nil
		}
	}
	l, err := s.newLayout(r.Source, r.Fields, false)
	if err == nil {
		ix.layouts.Store(new(append([]*layout{l}, known[:min(len(known), cachedLayouts-1)]...)))
	}
	return l, err
}

func (ix *index) set(c contents) {
	ix.of.bytes.Add(c.bytes - ix.bytes)
	ix.contents = c
}

// discard empties the index, so that the next read builds it again.
func (ix *index) discard() {
	if ix.db != nil {
		ix.db.garbage.Store(true)
	}
	ix.set(contents{})
	ix.work, ix.built = 0, false
}

// suspend discards an index that cannot be stored.
func (ix *index) suspend(cause error) error {
	ix.of.Logger.Warn("table has no index for now, so queries read its whole topic", "topic", ix.table.Topic, "err", cause)
	ix.suspended = time.Now().Add(leastSuspension + restFactor*ix.work)
	ix.discard()
	return errNoIndex
}

func (ix *index) snapshot() *snapshot {
	ix.db.readers.Add(1)
	return &snapshot{ix.db.Snapshot(), ix.contents, ix}
}
