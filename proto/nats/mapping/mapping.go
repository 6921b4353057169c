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

// maxReads bounds how often the functions of a destination read a token or the subject, and so the work of Map.
const maxReads = 64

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
	if len(destination) > nats.MaxLineBytes {
		return nil, fmt.Errorf("the destination has %d bytes, and may have %d", len(destination), nats.MaxLineBytes)
	}
	m, reads := &Mapping{source: source, rest: -1}, 0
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
		if m.parts = append(m.parts, p); p.function != literal {
			reads += max(len(p.tokens), 1)
		}
	}
	if reads > maxReads {
		return nil, fmt.Errorf("the destination uses wildcards and functions %d times, and may use them %d times", reads, maxReads)
	}
	return m, nil
}

// Map rewrites a subject, and reports whether it matches the source. random returns a number below n. The result need not be a
// nats.ValidSubject: a function may cut a character in two, or leave only a wildcard. It is empty if it or the subject would have more
// than nats.MaxLineBytes.
func (m *Mapping) Map(subject string, random func(n int) int) (string, bool) {
	if !nats.Match(m.source, subject) {
		return "", false
	}
	if len(subject) > nats.MaxLineBytes {
		return "", true
	}
	tokens := strings.Split(subject, ".")
	out, size := make([]string, 0, len(m.parts)+len(tokens)), 0
	for i := 0; i < len(m.parts) && size <= nats.MaxLineBytes; i++ {
		out = append(out, m.parts[i].apply(tokens, random))
		size += len(out[i])
	}
	if m.rest >= 0 {
		out = append(out, tokens[m.rest:]...)
	}
	if mapped := strings.Join(out, "."); len(mapped) <= nats.MaxLineBytes {
		return mapped, true
	}
	return "", true
}

// Redirect is Map for a subject that the node writes to on a client's behalf. A subject that does not match stays as it is, also for
// a nil Mapping. It reports whether clients could publish to the result.
func (m *Mapping) Redirect(subject string, random func(n int) int) (string, bool) {
	if m != nil {
		if mapped, matches := m.Map(subject, random); matches {
			return mapped, Publishable(mapped)
		}
	}
	return subject, true
}

// Publishable reports whether clients could publish to a result of Map.
func Publishable(mapped string) bool {
	return nats.ValidSubject(mapped) && !nats.IsAdvisory([]byte(mapped))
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
