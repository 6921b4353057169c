package index

import (
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Filter passes the subjects that match one of its filter subjects. Nil passes all. It remembers where it has found nothing, so
// keep it for as long as its reader lives. It is for the goroutine of the index.
type Filter struct {
	literals map[string]struct{}
	wild     *node // nil where all are literals

	index    *Index        // the index to which the fields below refer
	from, to record.Offset // no record in between passes
	serial   uint64        // of the facts that verdicts are for
	verdicts []verdict     // by slot
}

type verdict uint8

const (
	unasked verdict = iota
	passes
	fails
)

// node is what may follow some tokens, in a tree of all filter subjects with wildcards.
type node struct {
	next      map[string]*node
	any       *node
	end, rest bool
}

// NewFilter compiles filter subjects, which are valid. It returns nil for none, and where one is empty or ">".
func NewFilter(subjects ...string) *Filter {
	if len(subjects) == 0 {
		return nil
	}
	f := &Filter{literals: map[string]struct{}{}}
	for _, s := range subjects {
		switch {
		case s == "" || s == ">":
			return nil
		case nats.Literal(s):
			f.literals[clipped(s)] = struct{}{}
		default:
			if f.wild == nil {
				f.wild = &node{}
			}
			f.wild.insert(s)
		}
	}
	return f
}

// Match reports whether a subject, as the index stores it, passes.
func (f *Filter) Match(subject string) bool {
	if f == nil {
		return true
	}
	if _, ok := f.literals[subject]; ok {
		return true
	}
	return f.wild != nil && f.wild.match(subject)
}

// on makes the filter forget what it has learned of another index.
func (f *Filter) on(x *Index) {
	if f != nil && f.index != x {
		*f = Filter{literals: f.literals, wild: f.wild, index: x}
	}
}

// passes is Match, evaluated once for each subject of a block.
func (f *Filter) passes(facts *facts, slot uint16) bool {
	if f == nil {
		return true
	}
	if f.serial != facts.serial {
		f.serial, f.verdicts = facts.serial, f.verdicts[:0]
	}
	if int(slot) >= len(f.verdicts) {
		f.verdicts = append(f.verdicts, make([]verdict, len(facts.names)-len(f.verdicts))...)
	}
	if f.verdicts[slot] == unasked {
		f.verdicts[slot] = fails
		if f.Match(facts.names[slot]) {
			f.verdicts[slot] = passes
		}
	}
	return f.verdicts[slot] == passes
}

func (n *node) insert(filter string) {
	for token := range strings.SplitSeq(filter, ".") {
		switch token {
		case ">":
			n.rest = true
			return
		case "*":
			if n.any == nil {
				n.any = &node{}
			}
			n = n.any
		default:
			if n.next == nil {
				n.next = map[string]*node{}
			}
			if n.next[token] == nil {
				n.next[token] = &node{}
			}
			n = n.next[token]
		}
	}
	n.end = true
}

// match reports whether what is left of a subject, at least one token, leads to an end.
func (n *node) match(subject string) bool {
	if n.rest {
		return true
	}
	token, rest, more := strings.Cut(subject, ".")
	for _, child := range [...]*node{n.next[token], n.any} {
		if child != nil && (more && child.match(rest) || !more && child.end) {
			return true
		}
	}
	return false
}
