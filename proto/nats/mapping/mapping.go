package mapping

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
)

// ErrSource is in the error of Parse if the source is invalid, rather than the destination.
var ErrSource = errors.New("invalid subject")

// Mapping rewrites subjects. It is immutable.
type Mapping struct {
	source string
	parts  []part
	rest   int // index of the source's >, or -1
}

// Parse compiles a mapping. An empty source matches every subject.
func Parse(source, destination string) (*Mapping, error) {
	if source == "" {
		source = ">"
	}
	if !nats.ValidFilter(source) {
		return nil, fmt.Errorf("%w %.200q", ErrSource, source)
	}
	m := &Mapping{source: source, rest: -1}
	var wildcards []int
	for i, token := range strings.Split(source, ".") {
		switch token {
		case "*":
			wildcards = append(wildcards, i)
		case ">":
			m.rest = i
		}
	}
	tokens := strings.Split(destination, ".")
	endsWithRest := tokens[len(tokens)-1] == ">"
	if endsWithRest != (m.rest >= 0) {
		return nil, fmt.Errorf("either both or neither of %.200q and %.200q must end with >", source, destination)
	}
	if endsWithRest {
		tokens = tokens[:len(tokens)-1]
	}
	for _, token := range tokens {
		p, err := parsePart(token, wildcards)
		if err != nil {
			return nil, fmt.Errorf("invalid token %.200q in the destination: %w", token, err)
		}
		m.parts = append(m.parts, p)
	}
	return m, nil
}

// Map rewrites a subject, and reports whether it matches the source. random returns a number below n. The result need not be a
// nats.ValidSubject: a function may cut a character in two, or leave only a wildcard.
func (m *Mapping) Map(subject string, random func(n int) int) (string, bool) {
	if !nats.Match(m.source, subject) {
		return "", false
	}
	tokens := strings.Split(subject, ".")
	out := make([]string, 0, len(m.parts)+len(tokens))
	for i := range m.parts {
		out = append(out, m.parts[i].apply(tokens, random))
	}
	if m.rest >= 0 {
		out = append(out, tokens[m.rest:]...)
	}
	return strings.Join(out, "."), true
}

// Filter returns a filter that every valid result of Map matches.
func (m *Mapping) Filter() string {
	var tokens []string
	for _, p := range m.parts {
		switch {
		case p.function == literal:
			tokens = append(tokens, p.text)
		case slices.Contains(splitting, p.function):
			return strings.Join(append(tokens, ">"), ".")
		default:
			tokens = append(tokens, "*")
		}
	}
	if m.rest >= 0 {
		tokens = append(tokens, ">")
	}
	return strings.Join(tokens, ".")
}
