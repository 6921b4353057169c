package logbuffer

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Query says which lines are wanted. It travels between members as JSON.
type Query struct {
	// Own, Apps and Connectors are whose: the member's, those of applications and their jobs, those of connectors.
	Own, Apps, Connectors bool
	// Audit adds those of the member's that went through Audited.
	Audit bool
	// Only is the one application or connector that is meant, if any. Hidden are applications that are not.
	Only   string
	Hidden []string

	Level    slog.Level // the least
	Contains string     // in any text of the line, whatever the case
	SinceMs  int64

	// After, where it is not nil, asks for the oldest lines behind it. Otherwise it is the newest.
	After *Cursor
	// Lines and Bytes bound the page. Bytes are those of its JSON, counted generously; one line is given whatever it weighs.
	Lines, Bytes int
}

// Cursor is how far a book has been read. The zero value, and that of another book, is before all lines.
type Cursor struct{ Life, Line uint64 }

// Page answers a Query.
type Page struct {
	Lines []Line // oldest first
	// Next is the After that goes on behind this page.
	Next Cursor
	// Cut says that there are more lines than fit: newer ones with After, else older ones.
	Cut bool
	// Apps are the applications that were searched.
	Apps []string
}

// held is a shelf as it was at one moment.
type held struct {
	owner   owner
	entries []*entry
	gone    uint64
}

// Read searches the book, on the caller's goroutine. Where lines behind q.After have made room for newer ones, the page
// begins with a warning for each owner who has lost some.
func (b *Buffer) Read(q Query, now time.Time) Page {
	shelves, last := b.look(q, now)
	p, word := Page{Lines: []Line{}, Next: Cursor{b.life, last}}, strings.ToLower(q.Contains)
	var after uint64
	if q.After != nil && q.After.Life == b.life {
		after = q.After.Line
	}
	var found []*entry
	for _, s := range shelves {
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

// gap stands in the place of the last line that has gone.
func (s held) gap(now time.Time) *entry {
	l := s.owner.notice(now, "lines are missing: newer ones took their place before they were read")
	if len(s.entries) > 0 {
		l.TimeMs = s.entries[0].TimeMs
	}
	return &entry{Line: l, number: s.gone, bytes: l.weight()}
}

// look takes the shelves that a query is about, and the number of the newest line of all.
func (b *Buffer) look(q Query, now time.Time) (shelves []held, last uint64) {
	hidden := map[string]bool{}
	for _, name := range q.Hidden {
		hidden[name] = true
	}
	wanted := func(o owner) bool {
		switch {
		case o.kind == ofMember:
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
	for o, s := range *b.shelves.Load() {
		if wanted(o) && s.second.Load() != now.Unix() { // its flood is over, or it would have told itself
			b.tellLeftOut(s, now)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for o, s := range *b.shelves.Load() {
		if wanted(o) {
			shelves = append(shelves, held{o, s.entries, s.gone})
		}
	}
	return shelves, b.last
}

// fit takes what a page has room for, from the end that the query wants.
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
