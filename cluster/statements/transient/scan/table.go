package scan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// A scan copies entries in pages, so that no iterator is open while a client is slow. Pages double, so LIMIT reads little.
	firstPageBytes = 8 << 10
	maxPageBytes   = 256 << 10
	// maxRemembered bounds the unreadable records that a query knows to have reported. Further ones count once for each scan.
	maxRemembered = 1024
)

// table is one scan of a table's current rows.
type table struct {
	batch.Request
	summary
	of     *Scanner
	emit   func(row.Row) error
	layout *layout
	values row.Row
	parser entryParser
	wanted []string // sorted ids without suffixes; nil: all
	low    string   // the ids before it are done

	keysOnly bool // see Scanner.ScanKeys

	placement   source.Placement
	watchesKeys bool             // see checkPlacement
	expired     bool             // compaction may have removed tombstones
	lost        []source.Version // see Scanner.losses
	returned    string           // the warning that deleted rows may have returned, once it was given
	moved       bool             // a resolved entry had records in two partitions
	guessed     bool             // see warnOfOrder
}

// Truncated reports whether a topic with this start offset has lost records other than by compaction. The start of a compacted NATS
// stream follows its oldest message.
func Truncated(t broker.Topic, start record.Offset) bool {
	return start > 0 && (t.Config == nil || !t.Config.Compact || t.Config.Stream == nil)
}

func (s *Scanner) warnOfLostRows(src source.Source) {
	if text := s.lostRows(src); text != "" {
		s.Owner.Warn(text)
	}
}

// lostRows returns the warning for a located table whose topic has lost its oldest records, or "".
func (s *Scanner) lostRows(src source.Source) string {
	if src.WindowMs > 0 || !slices.ContainsFunc(s.extents[src.Topic], func(e extent) bool { return Truncated(s.Topics[src.Topic], e.start) }) {
		return ""
	}
	remedy := "a table's topic needs cleanup.policy=compact"
	if src.ValueFormat == source.DebeziumFormat {
		remedy = "it may also have rows whose truncation was lost; set retention.ms=-1 on the topic, and "
		if s.SnapshotCommand != nil && s.SnapshotCommand(src.Topic) != "" {
			remedy += "run " + s.SnapshotCommand(src.Topic)
		} else {
			remedy += "snapshot the table into a new topic with that setting"
		}
	}
	return fmt.Sprintf("topic %s has lost its oldest records, so table %s lacks the rows that have not changed since; %s",
		src.Topic, syntax.QuoteName(src.Name), remedy)
}

// current emits the newest row of each key, in the order of the ids. If the index fails, a replay goes on from the same id.
func (s *Scanner) current(ctx context.Context, r batch.Request, emit func(row.Row) error) error {
	return (&table{Request: r, of: s, emit: emit}).scan(ctx)
}

func (t *table) scan(ctx context.Context) (err error) {
	s, r := t.of, t.Request
	if err := s.Pin(ctx, r.Source); err != nil {
		return err
	}
	t.placement = s.placement(r.Source.Topic)
	from := s.snapshots[r.Source.Name]
	if from != nil {
		t.layout, err = from.index.layoutOf(s, r)
	} else {
		t.layout, err = s.newLayout(r.Source, r.Fields, false)
	}
	if err != nil {
		return err
	}
	t.values, t.wanted = make(row.Row, t.layout.decoder.Width), t.layout.ids(r.Keys)
	if from != nil {
		if err := t.readIndex(ctx, from); !errors.Is(err, errNoIndex) {
			return err
		}
		if pinned := s.pinned(r.Source.Topic); pinned != nil {
			pinned.lostIndex = true
		}
	}
	return t.replay(ctx)
}

// ids encodes keys, and returns them sorted and distinct.
func (l *layout) ids(keys []row.Row) (all []string) {
	for _, key := range keys {
		all = append(all, string(l.appendKey(nil, slices.Clone(key))))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (t *table) wants(id string) bool {
	_, found := slices.BinarySearch(t.wanted, id[:len(id)-t.layout.suffixBytes])
	return found || t.wanted == nil
}

func (t *table) readIndex(ctx context.Context, from *snapshot) error {
	t.summary = from.summary
	t.reportKeyless(ctx)
	memory := t.of.Memory.Sibling()
	defer memory.Release()
	if t.wanted == nil {
		return t.readPrefix(ctx, from, "", memory)
	}
	read := t.readKey
	if t.layout.suffixBytes > 0 {
		read = t.readPrefix
	}
	for _, id := range t.wanted {
		if err := read(ctx, from, id, memory); err != nil {
			return err
		}
	}
	return nil
}

func (t *table) readKey(ctx context.Context, from *snapshot, id string, memory *querymemory.Lease) error {
	t.low = id
	encoded, _, err := from.GetCached(nil, from.key(liveEntries, id))
	if err != nil {
		return from.db.fail(err)
	}
	if len(encoded) > firstPageBytes {
		if err := memory.Take(ctx, int64(len(encoded))-memory.Held(), "a row of a table"); err != nil {
			return err
		}
	}
	return t.resolve(ctx, encoded)
}

// readPrefix emits the wanted rows whose ids begin with prefix, unless they are done.
func (t *table) readPrefix(ctx context.Context, from *snapshot, prefix string, memory *querymemory.Lease) error {
	var p page
	t.low = max(t.low, prefix)
	for size := firstPageBytes; ; size = min(2*size, maxPageBytes) {
		if err := p.read(from.Snapshot, from.key(liveEntries, t.low), from.key(liveEntries, prefix), size); err != nil {
			return from.db.fail(err)
		}
		if err := t.of.Owner.Check(); err != nil {
			return err
		}
		if err := memory.Take(ctx, p.heldBytes()-memory.Held(), "the rows of a table"); err != nil {
			return err
		}
		for _, r := range p.rows {
			if t.wanted != nil && !t.wants(string(r.Key[prefixBytes:])) {
				continue
			}
			if err := t.resolve(ctx, r.Value); err != nil {
				return err
			}
		}
		if len(p.rows) > 0 {
			t.low = string(p.next()[prefixBytes:])
		}
		if !p.full {
			return nil
		}
	}
}

// resolve emits the row of an entry, if it has one.
func (t *table) resolve(ctx context.Context, encoded []byte) error {
	e, err := t.parser.parse(encoded)
	if err != nil {
		return err
	}
	t.moved = t.moved || e.spansPartitions()
	for e = t.untruncated(e); len(e) > 0; {
		at, guessed := e.newest(&t.placement)
		if guessed {
			for i := range e {
				t.placement.RecordEndsAfter(e[i].order())
			}
			t.warnOfOrder()
		}
		c := &e[at]
		if t.checkPlacement(e, c); c.deletes {
			return nil
		}
		deleted, cause := t.of.decode(ctx, t.layout.decoder, c.partition, &c.Record, t.values)
		switch {
		case cause == nil && deleted:
			return nil
		case cause == nil:
			t.checkUncovered(c)
			return t.emit(t.values[:len(t.Fields)])
		}
		if err := t.of.fatal(partition{t.Source.Topic, c.partition}, c.Offset, cause); err != nil {
			return err
		}
		if t.keysOnly {
			return t.emitKey(ctx, c)
		}
		t.report(c.partition, c.Offset, 1, cause)
		e = slices.Delete(e, at, at+1)
	}
	return nil
}

// emitKey emits a record whose value is unreadable. It decodes the key as that of a tombstone, as classify has done.
func (t *table) emitKey(ctx context.Context, c *change) error {
	tombstone := record.Record{Offset: c.Offset, Key: c.Key, Headers: c.Headers}
	if _, err := t.of.decode(ctx, t.layout.decoder, c.partition, &tombstone, t.values); err != nil {
		return &UnreadableError{c.partition, c.Offset, err}
	}
	return t.emit(t.values[:len(t.Fields)])
}

// reportKeyless also serves a look-up, since any of those records might have been meant for its key.
func (t *table) reportKeyless(ctx context.Context) {
	t.reportDoubts(ctx)
	if t.of.warnOfKeys(&t.keys, t.Request); t.wanted != nil && t.keys.LookUpWarning != "" {
		t.of.Owner.Warn(t.keys.LookUpWarning)
	}
	for p := range t.keyless {
		if k := &t.keyless[p]; k.count > 0 && !t.truncates(k.last) {
			t.report(record.Partition(p), k.first, k.count, k.cause)
		}
	}
}

// warnOfKeys tells a query that reads a key column that the keys do not look like its type.
func (s *Scanner) warnOfKeys(keys *source.KeySurvey, r batch.Request) {
	isRead := func(column int) bool { return slices.Contains(r.Fields, column) }
	if warning := keys.Warning(&r.Source); warning != "" && slices.ContainsFunc(r.Source.KeyColumns(), isRead) {
		s.Owner.Warn(warning)
	}
}

// recordID names a record.
type recordID struct {
	partition
	offset record.Offset
}

func (t *table) report(p record.Partition, first record.Offset, count int64, cause error) {
	s, id := t.of, recordID{partition{t.Source.Topic, p}, first}
	if s.remembered[id] {
		return
	}
	if s.remembered == nil {
		s.remembered = map[recordID]bool{}
	}
	if len(s.remembered) < maxRemembered {
		s.remembered[id] = true
	}
	s.Owner.Unreadable(id.topic, p, first, count, cause)
}
