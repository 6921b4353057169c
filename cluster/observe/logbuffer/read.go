package logbuffer

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Query selects log lines. It is sent between nodes as JSON.
type Query struct {
	// Own, Apps and Connectors select owners: the node, applications and their jobs, and connectors.
	Own, Apps, Connectors bool
	// Audit adds the node's lines that were logged through Audited.
	Audit bool
	// Only restricts the query to one application or connector, if set. Hidden lists applications to exclude.
	Only   string
	Hidden []string

	Level    slog.Level // the minimum level
	Contains string     // in any text of the line, ignoring case
	SinceMs  int64

	// After, if not nil, selects the oldest lines after the cursor. Otherwise the query selects the newest lines.
	After *Cursor
	// Lines and Bytes bound the page. Bytes is an upper estimate of its JSON; the first line is returned whatever its size.
	Lines, Bytes int
}

// Cursor is how far a Buffer has been read. The zero value, and a cursor of another Buffer, is before all lines.
type Cursor struct{ Life, Line uint64 }

// Page is the result of a Query.
type Page struct {
	Lines []Line // oldest first
	// Next is the After that continues after this page.
	Next Cursor
	// Cut means that more lines match than fit: newer ones with After, else older ones.
	Cut bool
	// Apps are the applications that were searched.
	Apps []string
}

// ringSnapshot is a ring at one moment.
type ringSnapshot struct {
	owner   owner
	entries []*entry
	gone    uint64
}

// Read searches the buffer, on the caller's goroutine. If lines after q.After have been evicted, the page begins with a warning
// for each owner that lost some.
func (b *Buffer) Read(q Query, now time.Time) Page {
	rings, last := b.snapshot(q, now)
	p, word := Page{Lines: []Line{}, Next: Cursor{b.incarnation, last}}, strings.ToLower(q.Contains)
	var after uint64
	if q.After != nil && q.After.Life == b.incarnation {
		after = q.After.Line
	}
	var found []*entry
	for _, s := range rings {
		from, _ := slices.BinarySearchFunc(s.entries, after+1, func(e *entry, n uint64) int { return cmp.Compare(e.number, n) })
		if q.After != nil && s.gone > after {
			if gap := s.gap(now); gap.TimeMs >= q.SinceMs { // else they were too old anyway
				found = append(found, gap)
			}
		}
		for _, e := range s.entries[from:] {
			if e.Level >= q.Level && e.TimeMs >= q.SinceMs && (word == "" || e.contains(word)) {
				found = append(found, e)
			}
		}
		if s.owner.kind == ofApp || s.owner.kind == ofJob {
			p.Apps = append(p.Apps, s.owner.name)
		}
	}
	slices.SortFunc(found, func(x, y *entry) int { return cmp.Compare(x.number, y.number) })
	found, p.Cut = fit(found, q)
	if p.Cut && q.After != nil {
		p.Next.Line = after
		if len(found) > 0 {
			p.Next.Line = found[len(found)-1].number
		}
	}
	for _, e := range found {
		p.Lines = append(p.Lines, e.Line)
	}
	return p
}

// gap returns the warning that replaces the last evicted line.
func (s ringSnapshot) gap(now time.Time) *entry {
	l := s.owner.notice(now, "lines are missing: newer ones took their place before they were read")
	if len(s.entries) > 0 {
		l.TimeMs = s.entries[0].TimeMs
	}
	return &entry{Line: l, number: s.gone, bytes: l.weight()}
}

// snapshot returns the rings that a query selects, and the number of the newest line overall.
func (b *Buffer) snapshot(q Query, now time.Time) (rings []ringSnapshot, last uint64) {
	hidden := map[string]bool{}
	for _, name := range q.Hidden {
		hidden[name] = true
	}
	wanted := func(o owner) bool {
		switch {
		case o.kind == ofNode:
			return q.Own
		case o.kind == ofAudit:
			return q.Own && q.Audit
		case q.Only != "" && o.name != q.Only:
			return false
		case o.kind == ofConnector:
			return q.Connectors
		}
		return q.Apps && !hidden[o.name]
	}
	for o, s := range *b.rings.Load() {
		if wanted(o) && s.second.Load() != now.Unix() { // the burst is over, so no further line will report the dropped ones
			b.reportDropped(s, now)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for o, s := range *b.rings.Load() {
		if wanted(o) {
			rings = append(rings, ringSnapshot{o, s.entries, s.gone})
		}
	}
	return rings, b.last
}

// fit returns the lines that fit into a page, from the end that the query selects.
func fit(all []*entry, q Query) (some []*entry, cut bool) {
	n := 0
	for room := q.Bytes; n < min(len(all), q.Lines); n++ {
		next := all[n]
		if q.After == nil {
			next = all[len(all)-1-n]
		}
		room -= next.bytes
		if room < 0 && n > 0 {
			break
		}
	}
	if q.After == nil {
		return all[len(all)-n:], n < len(all)
	}
	return all[:n], n < len(all)
}
