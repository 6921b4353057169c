package index

import (
	"bytes"
	"errors"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var _ Cache = state.StateDB(nil)

// disk is a Cache that can be copied, filled and damaged.
type disk struct {
	rows         map[string][]byte
	mark         []byte
	full         bool
	unreadable   error
	opens, reads int
}

func (d *disk) open(wipe bool) (Cache, error) {
	if d.opens++; wipe || d.rows == nil {
		d.rows, d.mark, d.unreadable = map[string][]byte{}, nil, nil
	}
	return d, nil
}

func (d *disk) Get(dst, key []byte) ([]byte, bool, error) {
	d.reads++
	value, ok := d.rows[string(key)]
	return append(dst, value...), ok, d.unreadable
}

func (d *disk) Apply(rows []state.StateRow, mark []byte) error {
	if d.full {
		return fault.DiskFull
	}
	apply(d.rows, rows)
	d.mark = bytes.Clone(mark)
	return nil
}

func (d *disk) Mark() []byte { return d.mark }
func (d *disk) Close() error { return nil }
func (d *disk) copy() *disk  { return &disk{rows: maps.Clone(d.rows), mark: d.mark} }

func apply(table map[string][]byte, rows []state.StateRow) {
	for _, row := range rows {
		if row.Value == nil {
			delete(table, string(row.Key))
		} else {
			table[string(row.Key)] = bytes.Clone(row.Value)
		}
	}
}

var noon = time.UnixMilli(1_700_000_000_000)

func begin(t testing.TB, o Options, rows ...state.StateRow) *Index {
	t.Helper()
	x, err := New(o, rows)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// fill adds records up to an offset, each with the key that its offset has, and returns how many the cache did not have.
func fill(x *Index, end record.Offset, key func(record.Offset) string) (read int) {
	for x.End() < end && x.Err() == nil {
		if x.End()%blockOffsets == 0 && x.Load(noon) {
			continue
		}
		x.Add(noon, &record.Record{Offset: x.End(), TimestampMs: noon.UnixMilli(), Key: []byte(key(x.End()))})
		read++
	}
	return read
}

// rare has ten keys in turn, and another at two offsets.
func rare(o record.Offset) string {
	if o == 7 || o == 9*blockOffsets+7 {
		return "rare.one"
	}
	return "often." + strconv.Itoa(int(o%10))
}

const long = 12*blockOffsets + 5

// Goal: a long stream lives in its cache. Method: count what is opened, read and held, through a restart and a purge.
func TestLongStreamLivesInTheCache(t *testing.T) {
	t.Parallel()
	d := &disk{}
	o := Options{Open: d.open, MemoryBytes: 1}
	x := begin(t, o)
	if fill(x, smallBlocks*blockOffsets+1, rare); d.opens != 0 {
		t.Fatal("a small stream has opened a cache")
	}
	fill(x, long, rare)
	o.End = long
	x = begin(t, o)
	if read := fill(x, long, rare); read != 5 || x.Records() != long || len(x.blockCache.loaded) != 2 {
		t.Fatalf("%d records from the log, %d in all, %d blocks in memory", read, x.Records(), len(x.blockCache.loaded))
	}
	for _, subject := range []string{"rare.one", "rare.*"} {
		d.reads = 0
		if e, _ := x.Next(NewFilter(subject), 8); e.Offset != 9*blockOffsets+7 || d.reads > 2 {
			t.Errorf("%s: found %d with %d reads", subject, e.Offset, d.reads)
		}
	}
	x.Purge(nil, 0, 0)
	if x.Trim(x.Keep()); len(d.rows) != 0 || x.Err() != nil {
		t.Errorf("%d blocks in the cache after a purge: %v", len(d.rows), x.Err())
	}
}

// Goal: no cache leads to a wrong result. Method: spoil one in each way, and begin again whenever Err says so.
func TestSpoiledCache(t *testing.T) {
	t.Parallel()
	good := &disk{}
	fill(begin(t, Options{Open: good.open}), long, rare)
	for name, spoil := range map[string]func(*disk, *Options){
		"a bit": func(d *disk, _ *Options) {
			b := bytes.Clone(d.rows[string(blockKey(0))])
			b[len(b)/2] ^= 1
			d.rows[string(blockKey(0))] = b
		},
		"a block in another's place": func(d *disk, _ *Options) { d.rows[string(blockKey(0))] = d.rows[string(blockKey(blockOffsets))] },
		"unreadable":                 func(d *disk, _ *Options) { d.unreadable = fault.CorruptRecord },
		"the mark":                   func(d *disk, _ *Options) { d.mark = d.mark[:9] },
		"another topic":              func(_ *disk, o *Options) { o.Topic[0] = 1 },
		"another prefix":             func(_ *disk, o *Options) { o.Prefix = "p." },
		"a longer log":               func(_ *disk, o *Options) { o.End = 6 * blockOffsets },
		"empty and full":             func(d *disk, _ *Options) { *d = disk{full: true} },
		"none":                       func(_ *disk, o *Options) { o.Open = func(bool) (Cache, error) { return nil, fault.StorageError } },
	} {
		d := good.copy()
		o := Options{Open: d.open, End: long, MemoryBytes: 1}
		spoil(d, &o)
		x := begin(t, o)
		read := fill(x, o.End, rare)
		if x.Err() != nil {
			x = begin(t, o)
			read = fill(x, o.End, rare)
		}
		if e, _ := x.Get(7); e.Subject != o.Prefix+"rare.one" || x.Records() != int64(o.End) || read < blockOffsets || x.Err() != nil {
			t.Errorf("%s: %+v of %d records, %d from the log: %v", name, e, x.Records(), read, x.Err())
		}
	}
}

// Goal: an index that loses a block says so, gives no checkpoint, and leaves an empty cache. Method: take the block away.
func TestBlockLostUnderWay(t *testing.T) {
	t.Parallel()
	d := &disk{}
	x := begin(t, Options{Open: d.open, MemoryBytes: 1})
	fill(x, long, rare)
	delete(d.rows, string(blockKey(0)))
	if _, ok := x.Get(7); ok || !errors.Is(x.Err(), fault.CorruptRecord) || x.Changes() != nil || len(d.rows) > 0 {
		t.Errorf("found %t, %d blocks left: %v", ok, len(d.rows), x.Err())
	}
	x.Purge(nil, 0, 0)
	x.Trim(long)
	x.SetLimits(Limits{MaxRecords: 1, MaxPerSubject: 1, MaxAge: 1})
	x.Expire(noon.Add(time.Hour)) // all of which must come to an end
}
