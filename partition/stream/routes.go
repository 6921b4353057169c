package stream

import (
	"slices"
	"strings"
)

// routes finds the queues whose filters match a subject, at a cost independent of the other queues. It is a trie of tokens.
type routes struct {
	next map[string]*routes
	here []*slot // whose filter ends here

	visits uint64 // so far; only in the root
}

// visitID identifies one call of routes.visit.
type visitID struct {
	root   *routes
	number uint64
}

// filtersOf returns the filters of a queue, or a match-all filter if it has none.
func filtersOf(s *slot) []string {
	if filters := s.q.Config().Filters; len(filters) > 0 {
		return filters
	}
	return []string{">"}
}

func (r *routes) add(s *slot) {
	for _, filter := range filtersOf(s) {
		at := r
		for token := range strings.SplitSeq(filter, ".") {
			if at.next == nil {
				at.next = map[string]*routes{}
			}
			if at.next[token] == nil {
				at.next[token] = &routes{}
			}
			at = at.next[token]
		}
		at.here = append(at.here, s)
	}
}

func (r *routes) remove(s *slot) {
	for _, filter := range filtersOf(s) {
		r.removeAt(filter, s)
	}
}

func (r *routes) removeAt(filter string, s *slot) {
	token, rest, more := strings.Cut(filter, ".")
	at := r.next[token]
	if more {
		at.removeAt(rest, s)
	} else {
		i := slices.Index(at.here, s)
		at.here = slices.Delete(at.here, i, i+1)
	}
	if len(at.here)+len(at.next) == 0 {
		delete(r.next, token)
	}
}

// visit calls f for each queue that matches a subject, until f returns false, and reports whether it visited all. A queue is visited
// once, however many of its filters match. f must not begin another visit.
func (r *routes) visit(subject string, f func(*slot) bool) bool {
	r.visits++
	return r.walk(visitID{r, r.visits}, subject, f)
}

func (r *routes) walk(id visitID, subject string, f func(*slot) bool) bool {
	if len(r.next) == 0 {
		return true
	}
	token, rest, more := strings.Cut(subject, ".")
	for i, at := range [...]*routes{r.next[">"], r.next["*"], r.next[token]} {
		switch {
		case at == nil:
		case more && i > 0:
			if !at.walk(id, rest, f) {
				return false
			}
		default:
			for _, s := range at.here {
				if s.visited == id {
					continue
				}
				if s.visited = id; !f(s) {
					return false
				}
			}
		}
	}
	return true
}
