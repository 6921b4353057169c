package scan

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// entryBytes is the memory of a held row, without the bytes of its key and values.
const entryBytes = 80

// sampleKeys is how many keys decide where a range of keys is split.
const sampleKeys = 256

// leastPassBytes is the least that a pass must be able to hold while the node is short of memory.
const leastPassBytes = 1 << 20

var errNullKey = errors.New("a row of a table needs a key that is not NULL")

// table is one scan of a table.
type table struct {
	batch.Request
	of      *Scanner
	decoder *source.Decoder
	values  row.Row // the requested fields, then the others that the scan needs

	keySlots, windowSlots []int
	timeSlot              int
	keyTypes              source.KeyTypes
	canonical             []func(row.Value) row.Value
	key                   row.Row
	id                    []byte          // the current record's encoded key and window
	wanted                map[string]bool // encoded keys without windows; nil: all

	// A pass holds the packed rows whose ids are in [low, high). An empty bound is none.
	low, high string
	rows      map[string]string
	heldBytes int64
	packed    []byte
}

// Truncated reports whether a topic with this start offset has lost records other than by compaction. The start of a compacted NATS
// stream follows its oldest message.
func Truncated(t broker.Topic, start record.Offset) bool {
	return start > 0 && (t.Config == nil || !t.Config.Compact || t.Config.Stream == nil)
}

func (s *Scanner) openTable(r batch.Request) (t *table, err error) {
	src, fields := r.Source, slices.Clone(r.Fields)
	slot := func(field int) int {
		if !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
		return slices.Index(fields, field)
	}
	t = &table{Request: r, of: s, timeSlot: slot(len(src.Columns)), keyTypes: src.KeyTypes()}
	for i, column := range src.KeyColumns() {
		t.keySlots, t.canonical = append(t.keySlots, slot(column)), append(t.canonical, expr.Canonical(t.keyTypes[i]))
	}
	if n := len(src.Fields()); src.WindowMs > 0 {
		t.windowSlots = []int{slot(n - 2), slot(n - 1)}
	}
	if t.decoder, err = source.NewDecoder(src, s.Formats, src.Slots(fields), len(fields)); err != nil {
		return nil, err
	}
	t.values, t.key = make(row.Row, t.decoder.Width), make(row.Row, len(t.keySlots))
	if r.Keys != nil {
		t.wanted = map[string]bool{}
	}
	for _, key := range r.Keys {
		copy(t.key, key)
		t.encodeKey()
		t.wanted[string(t.id)] = true
	}
	if src.WindowMs == 0 && slices.ContainsFunc(s.extents[src.Topic], func(e extent) bool { return Truncated(s.Topics[src.Topic], e.start) }) {
		s.Owner.Warn(fmt.Sprintf("topic %s has lost its oldest records, so table %s lacks the rows that have not changed since; "+
			"a table's topic needs cleanup.policy=compact", src.Topic, syntax.QuoteName(src.Name)))
	}
	return t, nil
}

// encodeKey sets id from key, and reports whether the key has no NULL.
func (t *table) encodeKey() (whole bool) {
	for i, canonical := range t.canonical {
		if canonical != nil && t.key[i].Set {
			t.key[i] = canonical(t.key[i])
		}
	}
	k := t.keyTypes.Encode(t.key)
	if t.id = append(append(t.id[:0], 0), k.Text...); !k.Set {
		t.id = row.AppendPacked(append(t.id[:0], 1), t.key...)
	}
	return k.Set
}

// identify sets id from values, and reports whether this pass selects it.
func (t *table) identify(c *cursor) (selected bool, err error) {
	for i, slot := range t.keySlots {
		t.key[i] = t.values[slot]
	}
	if whole := t.encodeKey(); c.Key == nil || !whole && !t.of.Owner.HasNullKeys(t.Source) {
		return false, errNullKey
	}
	if t.wanted != nil && !t.wanted[string(t.id)] {
		return false, nil
	}
	for _, slot := range t.windowSlots {
		t.id = binary.BigEndian.AppendUint64(t.id, t.values[slot].Num)
	}
	return string(t.id) >= t.low && (t.high == "" || string(t.id) < t.high), nil
}

// read decodes a record into values and id. The first pass decodes every wanted value, to report those that are unreadable.
func (t *table) read(ctx context.Context, c *cursor) (selected, deleted bool, err error) {
	if t.wanted != nil || t.low != "" {
		if _, err := c.decode(ctx, t.decoder, nil, t.values); err == nil && c.Key != nil {
			if selected, err := t.identify(c); err == nil && !selected && (t.low != "" || t.high == "") {
				return false, false, nil
			}
		}
	}
	if deleted, err = c.decode(ctx, t.decoder, c.Value, t.values); err == nil {
		selected, err = t.identify(c)
	}
	if err != nil {
		return false, false, c.skip(err)
	}
	return selected, deleted, nil
}

// pass calls visit for each selected record.
func (t *table) pass(ctx context.Context, visit func(deleted bool) error) error {
	return t.of.readTable(ctx, t.Source.Topic, func(c *cursor) error {
		selected, deleted, err := t.read(ctx, c)
		if !selected {
			return err
		}
		return visit(deleted)
	})
}

func (t *table) history(ctx context.Context, emit func(row.Row) error) error {
	var version row.Row
	return t.pass(ctx, func(deleted bool) error {
		version = append(append(version[:0], t.values[:len(t.Fields)]...), t.values[t.timeSlot], row.FromBool(deleted))
		return emit(version)
	})
}

// current emits the newest row of each key.
func (t *table) current(ctx context.Context, emit func(row.Row) error) error {
	for ; ; t.low, t.high = t.high, "" {
		t.rows = map[string]string{}
		if err := t.pass(ctx, t.apply); err != nil {
			return err
		}
		if err := t.drain(emit); err != nil {
			return err
		}
		if t.high == "" {
			return nil
		}
	}
}

// apply holds the current row. When memory runs out, it leaves the highest keys to a later pass.
func (t *table) apply(deleted bool) error {
	r := t.values[:len(t.Fields)]
	if packed, ok := t.rows[string(t.id)]; ok {
		t.release(string(t.id), packed)
		delete(t.rows, string(t.id))
	}
	if deleted || t.Keep != nil && !t.Keep(r) {
		return nil
	}
	t.packed = row.AppendPacked(append(t.packed[:0], t.id...), r...)
	entry := string(t.packed)
	t.rows[entry[:len(t.id)]] = entry[len(t.id):]
	t.heldBytes += int64(entryBytes + len(entry))
	full := t.Memory.Grow(int64(entryBytes + len(entry)))
	// With a small part of its share, the scan would need too many passes.
	least := t.of.TableBytes / 4
	if errors.Is(full, querymemory.ErrFull) {
		least = min(least, leastPassBytes)
	}
	if len(t.rows) == 1 || t.heldBytes <= t.of.TableBytes && (full == nil || t.heldBytes < least) {
		return full
	}
	t.narrow()
	return nil
}

// narrow lowers high, to drop about a quarter of the rows. The order of a map makes its first keys a random sample.
func (t *table) narrow() {
	var sample []string
	for id := range t.rows {
		if sample = append(sample, id); len(sample) == sampleKeys {
			break
		}
	}
	slices.Sort(sample)
	t.high = sample[len(sample)*3/4]
	for id, packed := range t.rows {
		if id >= t.high {
			t.release(id, packed)
			delete(t.rows, id)
		}
	}
}

// drain emits the held rows in order, and releases each, because the query may keep its own copy.
func (t *table) drain(emit func(row.Row) error) error {
	type entry struct{ id, packed string }
	all := make([]entry, 0, len(t.rows))
	for id, packed := range t.rows {
		all = append(all, entry{id, packed})
	}
	t.rows = nil
	slices.SortFunc(all, func(a, b entry) int { return strings.Compare(a.id, b.id) })
	for i, e := range all {
		all[i] = entry{}
		t.release(e.id, e.packed)
		r, _ := row.Unpack(t.values[:0], e.packed) // apply has packed it
		if err := emit(r); err != nil {
			return err
		}
	}
	return nil
}

func (t *table) release(id, packed string) {
	bytes := int64(entryBytes + len(id) + len(packed))
	t.heldBytes -= bytes
	_ = t.Memory.Grow(-bytes) // less memory is no new failure
}
