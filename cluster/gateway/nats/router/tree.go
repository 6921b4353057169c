package router

import (
	"bytes"
	"strings"
)

// node is one token in a tree of filters or of subjects. It exists as long as it, or one below it, has a value.
type node[T any] struct {
	parent    *node[T]
	token     string
	next      map[string]*node[T]
	one, rest *node[T] // those of next that are wildcards: * and >
	value     *T
}

// reach returns the node of a path, creating missing nodes.
func (n *node[T]) reach(path string) *node[T] {
	for token := range strings.SplitSeq(path, ".") {
		child := n.next[token]
		if child == nil {
			child = &node[T]{parent: n, token: strings.Clone(token)} // it may outlive the path
			if n.next == nil {
				n.next = map[string]*node[T]{}
			}
			n.next[child.token] = child
			n.noteWildcard(token, child)
		}
		n = child
	}
	return n
}

func (n *node[T]) noteWildcard(token string, child *node[T]) {
	switch token {
	case "*":
		n.one = child
	case ">":
		n.rest = child
	}
}

// clearValue removes the value, and the nodes that existed only for it.
func (n *node[T]) clearValue() {
	for n.value = nil; n.parent != nil && n.value == nil && len(n.next) == 0; n = n.parent {
		delete(n.parent.next, n.token)
		n.parent.noteWildcard(n.token, nil)
		if len(n.parent.next) == 0 {
			n.parent.next = nil // a map never shrinks
		}
	}
}

// match appends the values of the filters that match a subject. Wildcards in the subject are ordinary tokens. A subject with an
// empty token matches nothing, and a sealed subject matches no filter that starts with a wildcard.
func (n *node[T]) match(dst []*T, subject []byte) []*T {
	rest := subject
	if IsSealed(subject) {
		n, rest = n.next[SealedPrefix[:len(SealedPrefix)-1]], subject[len(SealedPrefix):]
		if n == nil {
			return dst
		}
	}
	found := n.descend(dst, rest)
	if len(found) > len(dst) && (len(subject) == 0 || subject[0] == '.' || subject[len(subject)-1] == '.' ||
		bytes.Contains(subject, []byte(".."))) {
		return dst
	}
	return found
}

func (n *node[T]) descend(dst []*T, subject []byte) []*T {
	if n.next == nil {
		return dst
	}
	token, more := subject, false
	if dot := bytes.IndexByte(subject, '.'); dot >= 0 {
		token, subject, more = subject[:dot], subject[dot+1:], true
	}
	if n.rest != nil {
		dst = append(dst, n.rest.value)
	}
	literal := n.next[string(token)]
	if literal == n.one || literal == n.rest {
		literal = nil
	}
	for _, child := range [...]*node[T]{literal, n.one} {
		switch {
		case child == nil:
		case more:
			dst = child.descend(dst, subject)
		case child.value != nil:
			dst = append(dst, child.value)
		}
	}
	return dst
}

// visitMatching visits the values of the subjects that match a filter.
func (n *node[T]) visitMatching(filter string, visit func(*T)) {
	token, filter, more := strings.Cut(filter, ".")
	enter := func(child *node[T]) {
		if more {
			child.visitMatching(filter, visit)
			return
		}
		if child.value != nil {
			visit(child.value)
		}
		if token == ">" {
			child.visitMatching(">", visit)
		}
	}
	if token == "*" || token == ">" {
		for _, child := range n.next {
			enter(child)
		}
	} else if child := n.next[token]; child != nil {
		enter(child)
	}
}
