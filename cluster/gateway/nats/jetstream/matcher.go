package jetstream

import (
	"bytes"
	"strings"
)

// matcher finds the stream of a subject. It is a tree of tokens, and immutable once it is built.
type matcher struct {
	literal map[string]*matcher
	any     *matcher    // after *
	rest    *streamView // of >
	end     *streamView // of the subject that ends here
}

func newMatcher(streams map[string]*streamView) *matcher {
	root := &matcher{}
	for _, st := range streams {
		for _, filter := range st.config.Subjects {
			root.add(filter, st)
		}
	}
	return root
}

func (m *matcher) add(filter string, st *streamView) {
	for token := range strings.SplitSeq(filter, ".") {
		switch token {
		case ">":
			m.rest = st
			return
		case "*":
			if m.any == nil {
				m.any = &matcher{}
			}
			m = m.any
		default:
			if m.literal == nil {
				m.literal = map[string]*matcher{}
			}
			if m.literal[token] == nil {
				m.literal[token] = &matcher{}
			}
			m = m.literal[token]
		}
	}
	m.end = st
}

// find returns nil if no stream stores the subject. Subjects of streams do not overlap, so the first match is the only one.
func (m *matcher) find(subject []byte) *streamView {
	if m.rest != nil {
		return m.rest
	}
	token, tail, more := bytes.Cut(subject, []byte{'.'})
	for _, next := range [...]*matcher{m.literal[string(token)], m.any} {
		if next == nil {
			continue
		}
		st := next.end
		if more {
			st = next.find(tail)
		}
		if st != nil {
			return st
		}
	}
	return nil
}
