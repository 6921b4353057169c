package nats

import (
	"bytes"
	"math"
	"strconv"
)

// AckPrefix is the prefix of the reply subject of every message that a consumer delivers.
const AckPrefix = "$JS.ACK."

// Ack is the parsed reply subject of a delivered message. Its short form is
//
//	$JS.ACK.<stream>.<consumer>.<deliveries>.<stream sequence>.<consumer sequence>.<time>.<pending>
//
// The long form has <domain>.<account> before the stream, "_" for no domain, and may have further tokens at its end.
type Ack struct {
	Domain, Account  string // both empty in the short form
	Stream, Consumer string

	Deliveries       uint64 // 1 for the first
	StreamSequence   uint64
	ConsumerSequence uint64
	TimeNs           int64  // of the message, in nanoseconds since 1970; earlier times are written as 0
	Pending          uint64 // messages pending after this one
}

// AppendAck appends the subject of a, in the long form if it has a domain or an account. Names must be single tokens.
func AppendAck(dst []byte, a *Ack) []byte {
	dst = append(dst, AckPrefix...)
	if a.Domain != "" || a.Account != "" {
		for _, name := range [...]string{a.Domain, a.Account} {
			if name == "" {
				name = "_"
			}
			dst = append(append(dst, name...), '.')
		}
	}
	dst = append(append(append(dst, a.Stream...), '.'), a.Consumer...)
	for _, n := range [...]uint64{a.Deliveries, a.StreamSequence, a.ConsumerSequence, uint64(max(a.TimeNs, 0)), a.Pending} {
		dst = strconv.AppendUint(append(dst, '.'), n, 10)
	}
	return dst
}

// ParseAck reads a subject of either form into a, and reports whether it is one; every number then fits an int64. Names that a
// already holds are reused, so parsing many subjects into one Ack does not allocate.
func ParseAck(subject []byte, a *Ack) bool {
	rest, ok := bytes.CutPrefix(subject, []byte(AckPrefix))
	if !ok {
		return false
	}
	var all [9][]byte
	count := 0
	for ; ok && count < len(all); count++ {
		all[count], rest, ok = bytes.Cut(rest, []byte("."))
		if len(all[count]) == 0 {
			return false
		}
	}
	tokens := all[:count]
	switch count {
	case 7:
		a.Domain, a.Account = "", ""
	case 9:
		if string(tokens[0]) == "_" {
			tokens[0] = nil
		}
		setName(&a.Domain, tokens[0])
		setName(&a.Account, tokens[1])
		tokens = tokens[2:]
	default:
		return false
	}
	var numbers [5]uint64
	for i := range numbers {
		n, ok := parseCount(tokens[2+i])
		if !ok {
			return false
		}
		numbers[i] = uint64(n)
	}
	setName(&a.Stream, tokens[0])
	setName(&a.Consumer, tokens[1])
	a.Deliveries, a.StreamSequence, a.ConsumerSequence = numbers[0], numbers[1], numbers[2]
	a.TimeNs, a.Pending = int64(numbers[3]), numbers[4]
	return true
}

func setName(name *string, to []byte) {
	if *name != string(to) {
		*name = string(to)
	}
}

// parseCount reads a decimal number without a sign.
func parseCount(digits []byte) (n int64, ok bool) {
	for _, c := range digits {
		if c < '0' || c > '9' || n > (math.MaxInt64-int64(c-'0'))/10 {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, len(digits) > 0
}
