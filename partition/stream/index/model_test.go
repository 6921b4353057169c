package index

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// known is a record as the model knows it.
type known struct {
	record.Record
	subject, id, rollup string
	ttlMs, natsTTLMs    int64
	delayMs             int64
	immortal            bool
}

func (k *known) stored() int64 {
	return StoredBytes(len(k.subject), nats.HeaderBytes(k.Headers), len(k.Value))
}

// model is a stream as a list, with every rule a loop over it. It is never rebuilt.
type model struct {
	limits Limits
	live   []*known
	all    []*known
	end    record.Offset
}

func (m *model) remove(goes func(*known) bool) int64 {
	before := len(m.live)
	m.live = slices.DeleteFunc(m.live, goes)
	return int64(before - len(m.live))
}

func (m *model) add(nowMs int64, k *known) {
	m.expireByTTL(min(nowMs, k.TimestampMs))
	if m.limits.AllowRollup {
		m.remove(func(old *known) bool { return k.rollup == "all" || k.rollup == "sub" && old.subject == k.subject })
	}
	m.live, m.all, m.end = append(m.live, k), append(m.all, k), k.Offset+1
	m.enforce()
}

func (m *model) enforce() {
	counts := m.counts(nil)
	m.remove(func(k *known) bool {
		counts[k.subject]--
		return m.limits.MaxPerSubject > 0 && counts[k.subject] >= m.limits.MaxPerSubject
	})
	for l := m.limits; l.MaxRecords > 0 && int64(len(m.live)) > l.MaxRecords || l.MaxBytes > 0 && m.bytes() > l.MaxBytes; {
		m.live = m.live[1:]
	}
}

func (m *model) expireByTTL(nowMs int64) {
	m.remove(func(k *known) bool {
		return k.ttlMs > 0 && k.TimestampMs+k.ttlMs <= nowMs ||
			m.limits.AllowTTL && k.natsTTLMs > 0 && k.TimestampMs+k.natsTTLMs <= nowMs
	})
}

func (m *model) expire(nowMs int64) {
	m.expireByTTL(nowMs)
	old := m.limits.MaxAge > 0
	m.remove(func(k *known) bool {
		if k.immortal && m.limits.AllowTTL {
			return false
		}
		old = old && k.TimestampMs+m.limits.MaxAge.Milliseconds() <= nowMs
		return old
	})
}

func (m *model) purge(filters []string, before record.Offset, keep int64) int64 {
	passing := m.passing(filters, 0)
	passing = passing[:max(0, int64(len(passing))-keep)]
	return m.remove(func(k *known) bool { return slices.Contains(passing, k) && (before == 0 || k.Offset < before) })
}

func (m *model) passing(filters []string, from record.Offset) (found []*known) {
	for _, k := range m.live {
		if k.Offset >= from && (filters == nil || slices.ContainsFunc(filters, func(f string) bool { return nats.Match(f, k.subject) })) {
			found = append(found, k)
		}
	}
	return found
}

func (m *model) counts(filters []string) map[string]int64 {
	counts := map[string]int64{}
	for _, k := range m.passing(filters, 0) {
		counts[k.subject]++
	}
	return counts
}

func (m *model) subjects(filters []string) (page []SubjectCount, lasts []record.Offset) {
	counts := m.counts(filters)
	for subject, n := range counts {
		page = append(page, SubjectCount{subject, n})
	}
	slices.SortFunc(page, func(a, b SubjectCount) int { return strings.Compare(a.Subject, b.Subject) })
	for _, k := range m.passing(filters, 0) {
		if counts[k.subject]--; counts[k.subject] == 0 {
			lasts = append(lasts, k.Offset)
		}
	}
	return page, lasts
}

func (m *model) bytes() (n int64) {
	for _, k := range m.live {
		n += k.stored()
	}
	return n
}

func (m *model) first() record.Offset {
	if len(m.live) == 0 {
		return m.end
	}
	return m.live[0].Offset
}

func (m *model) duplicate(nowMs int64, id string) (record.Offset, bool) {
	for _, k := range slices.Backward(m.all) {
		if k.id == id && k.TimestampMs+m.limits.DuplicateWindow.Milliseconds() > nowMs {
			return k.Offset, true
		}
	}
	return 0, false
}
