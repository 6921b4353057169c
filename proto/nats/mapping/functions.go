package mapping

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
)

// function is the name of a mapping function, in lower case.
type function string

const (
	literal        function = ""
	wildcard       function = "wildcard"      // (wildcard)
	partition      function = "partition"     // (count, wildcards…); without wildcards, of the whole subject
	randomNumber   function = "random"        // (count)
	split          function = "split"         // (wildcard, separator)
	splitFromLeft  function = "splitfromleft" // (wildcard, bytes), as are the rest
	splitFromRight function = "splitfromright"
	sliceFromLeft  function = "slicefromleft"
	sliceFromRight function = "slicefromright"
	left           function = "left"
	right          function = "right"
)

// splitting has the functions that may give several tokens.
var splitting = []function{split, splitFromLeft, splitFromRight, sliceFromLeft, sliceFromRight}

// part is one token of a destination.
type part struct {
	function function
	text     string // a literal, or a separator
	number   int    // a count, or bytes
	tokens   []int  // indexes in the subject
}

var errArguments = errors.New("wrong number of arguments")

// parsePart parses a token. wildcards has the index of each * in the source.
func parsePart(token string, wildcards []int) (part, error) {
	if digits, ok := strings.CutPrefix(token, "$"); ok {
		if _, err := strconv.Atoi(digits); err == nil {
			return parseCall(wildcard, []string{digits}, wildcards)
		}
	}
	if !strings.HasPrefix(token, "{{") || !strings.HasSuffix(token, "}}") {
		if !nats.ValidSubject(token) {
			return part{}, errors.New("write a literal, or a function such as {{wildcard(1)}}")
		}
		return part{text: token}, nil
	}
	call, closed := strings.CutSuffix(strings.TrimSpace(token[2:len(token)-2]), ")")
	name, list, opened := strings.Cut(call, "(")
	if !opened || !closed {
		return part{}, errors.New("write a function as {{name(arguments)}}")
	}
	arguments := strings.Split(list, ",")
	for i := range arguments {
		arguments[i] = strings.TrimSpace(arguments[i])
	}
	return parseCall(function(strings.ToLower(strings.TrimSpace(name))), arguments, wildcards)
}

func parseCall(f function, arguments []string, wildcards []int) (p part, err error) {
	p.function = f
	var references []string
	wanted := 2
	switch last := arguments[len(arguments)-1]; f {
	case wildcard:
		wanted, references = 1, arguments
	case randomNumber:
		wanted = 1
		p.number, err = parseNumber(last)
	case partition:
		wanted, references = len(arguments), arguments[1:]
		p.number, err = parseNumber(arguments[0])
	case split:
		references, p.text = arguments[:1], last
	case splitFromLeft, splitFromRight, sliceFromLeft, sliceFromRight, left, right:
		references = arguments[:1]
		p.number, err = parseNumber(last)
	default:
		return p, errors.New("unknown function")
	}
	if len(arguments) != wanted {
		return p, errArguments
	}
	for _, reference := range references {
		n, err := strconv.Atoi(reference)
		if err != nil || n < 1 || n > len(wildcards) {
			return p, fmt.Errorf("the source has %d times *, and none with the number %.20q", len(wildcards), reference)
		}
		p.tokens = append(p.tokens, wildcards[n-1])
	}
	return p, err
}

func parseNumber(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%.20q is no number from 0 to 2147483647", text)
	}
	return int(n), nil
}

// apply returns the part's tokens for those of a subject.
func (p *part) apply(tokens []string, random func(n int) int) string {
	switch p.function {
	case literal:
		return p.text
	case randomNumber:
		return strconv.Itoa(random(max(p.number, 1)))
	case partition:
		return strconv.Itoa(p.partitionOf(tokens))
	case split:
		pieces := strings.Split(tokens[p.tokens[0]], p.text)
		return strings.Join(slices.DeleteFunc(pieces, func(s string) bool { return s == "" }), ".")
	}
	token, n := tokens[p.tokens[0]], p.number
	if n == 0 || n >= len(token) { // also the function wildcard
		return token
	}
	switch p.function {
	case left:
		return token[:n]
	case right:
		return token[len(token)-n:]
	case splitFromLeft:
		return slice(token, n, len(token))
	case splitFromRight:
		return slice(token, len(token)-n, len(token))
	case sliceFromLeft:
		return slice(token, n, n)
	}
	return slice(token, (len(token)-1)%n+1, n)
}

func (p *part) partitionOf(tokens []string) int {
	hash := fnv.New32a()
	if len(p.tokens) == 0 {
		_, _ = hash.Write([]byte(strings.Join(tokens, "."))) // a hash accepts everything
	}
	for _, i := range p.tokens {
		_, _ = hash.Write([]byte(tokens[i]))
	}
	return int(hash.Sum32() % uint32(max(p.number, 1)))
}

// slice cuts a token into one of the first size, and others of at most the second.
func slice(token string, first, others int) string {
	pieces := []string{token[:first]}
	for at := first; at < len(token); at += others {
		pieces = append(pieces, token[at:min(at+others, len(token))])
	}
	return strings.Join(pieces, ".")
}
