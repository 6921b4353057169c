package sitetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// edit changes a partition as users or the node would.
func (l *Logs) edit(name string, n int, change func(*topic, *log)) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.topics[name]
	if t == nil || n >= len(t.logs) {
		l.t.Fatalf("there is no partition %s/%d", name, n)
	}
	change(t, t.logs[n])
}

// Append writes one batch to a topic that is not mirrored, as a producer would. The records' offsets are ignored.
func (l *Logs) Append(name string, n int, records ...record.Record) {
	l.t.Helper()
	b := NewBatch(l.t, record.CodecNone, 0, records...)
	l.edit(name, n, func(t *topic, g *log) {
		if t.Mirrored() {
			l.t.Fatalf("topic %s is mirrored, and so read-only", name)
		}
		b.SetBaseOffset(g.end)
		l.append(g, b)
	})
}

// Skip leaves offsets at the end of a partition without records, as markers and aborted transactions do.
func (l *Logs) Skip(name string, n, offsets int) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) {
		l.append(g, NewBatch(l.t, record.CodecNone, g.end+record.Offset(offsets)-1, record.Record{}).AppendEmptied(nil))
	})
}

// Expire moves the start of a partition, as retention does.
func (l *Logs) Expire(name string, n int, start record.Offset) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) { g.trim(min(start, g.end)) })
}

// Remove takes records out of a partition, as compaction does.
func (l *Logs) Remove(name string, n int, offsets ...record.Offset) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) {
		var f record.Filter
		for i, b := range g.batches {
			rest, kept, err := f.Append(nil, b, 0, func(r record.Record) bool { return !slices.Contains(offsets, r.Offset) })
			if Must(l.t, err); kept == 0 {
				g.batches[i] = b.AppendEmptied(nil)
			} else if kept < b.Count() {
				g.batches[i] = rest
			}
		}
	})
}

// LoseEnd drops the batches that end at or after an offset, as a power cut may. A new leader epoch begins there.
func (l *Logs) LoseEnd(name string, n int, from record.Offset) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) {
		g.batches, g.end = slices.Clip(g.batches[:len(g.batches)-len(g.from(from))]), g.start
		if len(g.batches) > 0 {
			g.end = g.batches[len(g.batches)-1].LastOffset() + 1
		}
		g.elections = append(g.elections, g.end)
	})
}

// Delete deletes a topic.
func (l *Logs) Delete(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.topics, name)
}

// Range returns the start and the end of a partition.
func (l *Logs) Range(name string, n int) (start, end record.Offset) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) { start, end = g.start, g.end })
	return start, end
}

// Batches returns the batches of a partition. They are read-only.
func (l *Logs) Batches(name string, n int) (batches []record.Batch) {
	l.t.Helper()
	l.edit(name, n, func(_ *topic, g *log) { batches = slices.Clone(g.batches) })
	return batches
}

// Records returns the records of a partition from its start on.
func (l *Logs) Records(name string, n int) []record.Record {
	l.t.Helper()
	start, _ := l.Range(name, n)
	all, err := Decode(l.Batches(name, n))
	Must(l.t, err)
	return slices.DeleteFunc(all, func(r record.Record) bool { return r.Offset < start })
}

// Text returns the offsets, keys and values of a partition, as in "0:a 1:k=b 4:k=".
func (l *Logs) Text(name string, n int) string {
	l.t.Helper()
	var words []string
	for _, r := range l.Records(name, n) {
		if r.Key == nil {
			words = append(words, fmt.Sprintf("%d:%s", r.Offset, r.Value))
		} else {
			words = append(words, fmt.Sprintf("%d:%s=%s", r.Offset, r.Key, r.Value))
		}
	}
	return strings.Join(words, " ")
}
