package scan

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
)

const (
	// entryBytes is the memory of a held entry, without its own bytes and those of its id.
	entryBytes = 80
	// sampleKeys is how many keys decide where a range of keys is split.
	sampleKeys = 256
	// leastPassBytes is the least that a pass must be able to hold while the node is short of memory.
	leastPassBytes = 1 << 20
)

// pass collects the entries whose ids are in [low, high). An empty bound is none.
type pass struct {
	*table
	records   *classifier
	high      string
	entries   map[string][]byte
	heldBytes int64
	encoded   []byte
}

// replay builds the entries in memory, for a table whose index is unavailable. It reads the topic once for each range of ids that fits.
func (t *table) replay(ctx context.Context) error {
	records, err := t.of.newClassifier(t.Source)
	if err != nil {
		return err
	}
	for {
		p := &pass{table: t, records: records, entries: map[string][]byte{}}
		t.summary = summary{keyless: make([]keyless, len(t.of.extents[t.Source.Topic]))}
		if err := t.of.readTable(ctx, t.Source.Topic, func(c *cursor) error { return p.add(ctx, c) }); err != nil {
			return err
		}
		t.reportKeyless(ctx)
		for _, id := range slices.Sorted(maps.Keys(p.entries)) {
			if err := t.resolve(ctx, p.remove(id)); err != nil {
				return err
			}
		}
		if t.low = p.high; p.high == "" {
			return nil
		}
	}
}

// add takes the cursor's record. When memory runs out, it leaves the highest ids to a later pass.
func (p *pass) add(ctx context.Context, c *cursor) error {
	if keyed, err := p.records.classify(ctx, c, &p.summary); !keyed || err != nil {
		return err
	}
	id := string(p.records.id)
	if id < p.low || p.high != "" && id >= p.high || !p.wants(id) {
		return nil
	}
	e, err := p.parser.parse(p.remove(id))
	if err != nil {
		return err
	}
	p.encoded = e.with(&p.records.current).append(p.encoded[:0])
	size := int64(entryBytes + len(id) + len(p.encoded))
	p.entries[id], p.heldBytes = slices.Clone(p.encoded), p.heldBytes+size
	full := p.grow(size)
	// With a small part of its share, the scan would need too many passes.
	least := p.of.TableBytes / 4
	if errors.Is(full, querymemory.ErrFull) {
		least = min(least, leastPassBytes)
	}
	if len(p.entries) == 1 || p.heldBytes <= p.of.TableBytes && (full == nil || p.heldBytes < least) {
		return full
	}
	p.narrow()
	return nil
}

// grow charges the query. A scan for Scanner.inspect has none, and only TableBytes bounds it.
func (p *pass) grow(bytes int64) error {
	if p.Memory == nil {
		return nil
	}
	return p.Memory.Grow(bytes)
}

// narrow lowers high, to drop about a quarter of the entries. The order of a map makes its first keys a random sample.
func (p *pass) narrow() {
	var sample []string
	for id := range p.entries {
		if sample = append(sample, id); len(sample) == sampleKeys {
			break
		}
	}
	slices.Sort(sample)
	p.high = sample[len(sample)*3/4]
	for id := range p.entries {
		if id >= p.high {
			p.remove(id)
		}
	}
}

// remove releases an entry, and returns it or nil.
func (p *pass) remove(id string) []byte {
	encoded, held := p.entries[id]
	if held {
		size := int64(entryBytes + len(id) + len(encoded))
		delete(p.entries, id)
		p.heldBytes -= size
		_ = p.grow(-size) // less memory is no new failure
	}
	return encoded
}
