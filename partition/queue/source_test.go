package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var t0 = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// records is a Source in a slice. An entry without bytes is removed, or does not pass the filters.
type records struct{ all []Entry }

func recordsOf(n int) *records {
	r := &records{}
	for range n {
		r.add(time.Time{})
	}
	return r
}

func (r *records) add(notBefore time.Time) record.Offset {
	r.all = append(r.all, Entry{Offset: r.End(), Bytes: 10, NotBefore: notBefore})
	return r.End() - 1
}

func (r *records) remove(offset record.Offset) { r.all[offset].Bytes = 0 }

func (r *records) End() record.Offset { return record.Offset(len(r.all)) }

func (r *records) Get(offset record.Offset) (Entry, bool) {
	if offset < 0 || offset >= r.End() || r.all[offset].Bytes == 0 {
		return Entry{}, false
	}
	return r.all[offset], true
}

func (r *records) Next(from record.Offset) (Entry, bool) {
	for ; from < r.End(); from++ {
		if e, ok := r.Get(from); ok {
			return e, true
		}
	}
	return Entry{}, false
}

func (r *records) Count(from record.Offset) (n int64) {
	for e, ok := r.Next(from); ok; e, ok = r.Next(e.Offset + 1) {
		n++
	}
	return n
}

// disk is the rows that were saved.
type disk map[string][]byte

func (d disk) save(rows []state.StateRow) (bytes int) {
	for _, row := range rows {
		if bytes += len(row.Key) + len(row.Value); row.Value == nil {
			delete(d, string(row.Key))
		} else {
			d[string(row.Key)] = row.Value
		}
	}
	return bytes
}

func (d disk) rows() (rows []state.StateRow) {
	for _, key := range slices.Sorted(maps.Keys(d)) {
		rows = append(rows, state.StateRow{Key: []byte(key), Value: d[key]})
	}
	return rows
}

func (d disk) restore(now time.Time, src Source) (*Queue, error) {
	return Restore(now, d.rows(), func(Config) Source { return src })
}
