package data

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/jsonscan"
)

// maxExponent exceeds the exponent of every float64. It keeps a few bytes from expanding to thousands of digits.
const maxExponent = 400

// maxReserved bounds the members that an object gets room for before they are read.
const maxReserved = 32

// ParseJSON parses one JSON value, which may follow a byte order mark, into a tree without a schema. The tree shares no memory with b.
// If a name is repeated, the member has the last value and the first position. An error gives a byte position and never quotes b.
func ParseJSON(b []byte) (any, error) { return ParseJSONLike(b, nil) }

// ParseJSONLike has the result of ParseJSON. It is faster if the value resembles an earlier result, whose strings it may share.
//
// Unstable: it is for the converters.
func ParseJSONLike(b []byte, like any) (any, error) {
	if !utf8.Valid(b) {
		at := 0
		for r, size := utf8.DecodeRune(b); r != utf8.RuneError || size > 1; r, size = utf8.DecodeRune(b[at:]) {
			at += size
		}
		return nil, fmt.Errorf("not JSON: byte %d is not UTF-8", at+1)
	}
	// All strings without an escape are substrings of this one copy.
	p := jsonscan.New(strings.TrimPrefix(string(b), "\ufeff"))
	tree := parseValue(&p, 0, like)
	if err := p.End(); err != nil {
		return nil, err
	}
	return tree, nil
}

func parseValue(p *jsonscan.Scanner, depth int, like any) any {
	c := p.Peek()
	switch {
	case c == '"':
		return boxed(p.Text(), like)
	case (c == '{' || c == '[') && depth >= MaxDepth:
		p.Abort(fmt.Errorf("JSON is nested more than %d deep at byte %d", MaxDepth, p.Offset()+1))
		return nil
	case c == '{':
		members, _ := like.(Object)
		return parseObject(p, depth+1, members)
	case c == '[':
		return parseArray(p, depth+1)
	}
	switch text := p.Value(depth); {
	case p.Failed() || c == 'n':
		return nil
	case c == 't' || c == 'f':
		return c == 't'
	default:
		if n, ok := shortInteger(text); ok {
			return boxed(n, like)
		}
		return parseNumber(p, text)
	}
}

// boxed saves the allocation of an interface value if like holds v.
func boxed[T string | int64](v T, like any) any {
	if held, ok := like.(T); ok && held == v {
		return like
	}
	return v
}

// shortInteger parses up to 18 digits, which cannot overflow, after an optional minus.
func shortInteger(text string) (n int64, ok bool) {
	digits, negative := strings.CutPrefix(text, "-")
	for _, c := range []byte(digits) {
		if c-'0' > 9 {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	if negative {
		n = -n
	}
	return n, digits != "" && len(digits) <= 18
}

func parseArray(p *jsonscan.Scanner, depth int) []any {
	var room [16]any
	elements := room[:0]
	for more := p.Open(']'); more; more = p.More(']') {
		elements = append(elements, parseValue(p, depth, nil))
	}
	return append(make([]any, 0, len(elements)), elements...)
}

// parseObject needs no search for repeated names as long as they are those of like.
func parseObject(p *jsonscan.Scanner, depth int, like Object) Object {
	o := Object{}
	for more := p.Open('}'); more; more = p.More('}') {
		i, name := len(o), p.Name()
		if i == len(like) || like[i].Name != name {
			return parseOtherMembers(p, depth, o, name)
		}
		if i == 0 {
			o = make(Object, 0, min(len(like), maxReserved))
		}
		o = append(o, Member{name, parseValue(p, depth, like[i].Value)})
	}
	return slices.Clip(o)
}

// parseOtherMembers continues an object after the name of a member.
func parseOtherMembers(p *jsonscan.Scanner, depth int, earlier Object, name string) Object {
	var room [16]Member
	members := append(append(room[:0], earlier...), Member{name, parseValue(p, depth, nil)})
	for p.More('}') {
		members = append(members, Member{p.Name(), parseValue(p, depth, nil)})
	}
	return Unique(members)
}

// Unique returns a new Object without duplicate names. A repeated name keeps its first position and its last value.
func Unique(members []Member) Object {
	o := make(Object, 0, len(members))
	var places map[string]int // for few names a search is faster
	if len(members) > 32 {
		places = make(map[string]int, len(members))
	}
	for _, m := range members {
		at, known := places[m.Name]
		for i := 0; places == nil && i < len(o) && !known; i++ {
			at, known = i, o[i].Name == m.Name
		}
		if known {
			o[at] = m
			continue
		}
		if places != nil {
			places[m.Name] = len(o)
		}
		o = append(o, m)
	}
	return o
}

// parseNumber converts the number that p has just consumed to an int64 or a float64 if that loses no digit, and else to a Decimal.
func parseNumber(p *jsonscan.Scanner, text string) any {
	position, mantissa, whole := p.Offset()-len(text)+1, 0, true
	for ; mantissa < len(text) && text[mantissa] <= '9'; mantissa++ {
		whole = whole && text[mantissa] != '.'
	}
	if mantissa < len(text) {
		whole = false
		if e, err := strconv.Atoi(text[mantissa+1:]); err != nil || e > maxExponent || e < -maxExponent {
			p.Abort(fmt.Errorf("the number at byte %d of the JSON has an exponent beyond %d", position, maxExponent))
			return nil
		}
	}
	if whole {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n
		}
	} else if f, err := strconv.ParseFloat(text, 64); err == nil {
		// A float64 always preserves fifteen digits.
		if mantissa == len(text) && len(text) <= 16 || sameDigits(text[:mantissa], f) {
			return f
		}
	}
	d, ok := ParseDecimal(text)
	if !ok {
		p.Abort(fmt.Errorf("the number at byte %d of the JSON has more than %d digits", position, maxDigits))
	}
	return d
}

// sameDigits reports whether the shortest form of f has the digits of mantissa, ignoring leading and trailing zeros.
func sameDigits(mantissa string, f float64) bool {
	var room [32]byte
	shortest, _, _ := strings.Cut(string(strconv.AppendFloat(room[:0], f, 'e', -1, 64)), "e")
	shortest, mantissa = strings.Trim(shortest, "-0."), strings.Trim(mantissa, "-0.")
	for shortest != "" && mantissa != "" {
		shortest, mantissa = strings.TrimPrefix(shortest, "."), strings.TrimPrefix(mantissa, ".")
		if shortest[0] != mantissa[0] {
			return false
		}
		shortest, mantissa = shortest[1:], mantissa[1:]
	}
	return shortest == mantissa
}
