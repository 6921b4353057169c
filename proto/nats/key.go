package nats

import (
	"bytes"
	"unicode/utf8"
)

// Subjects and record keys map to each other one to one, so that both kinds of client get back what they wrote. Nearly always the
// key is the subject without the stream's prefix. The exceptions:
//
//	key                                  subject
//	null                                 the prefix without its last dot; "%null" where there is no prefix
//	no subject, such as "a b" or "a..b"  prefix + the key with percent escapes: "a%20b", "a.%2Eb"
//	empty, or looks like one of those    prefix + key + "%"
//	"subject " + a subject               that subject, if it does not begin with the prefix: subjects change, the prefix stays
const (
	nullKey    = "%null"
	outsideKey = "subject "
)

// AppendSubject appends the subject of a record with that key. It is always a ValidSubject.
func AppendSubject(dst []byte, prefix string, key []byte) []byte {
	switch {
	case key == nil && prefix == "":
		return append(dst, nullKey...)
	case key == nil:
		return append(dst, prefix[:len(prefix)-1]...)
	case len(key) == 0 || ValidSubject(key):
		dst = append(append(dst, prefix...), key...)
		if _, ok := escaped(prefix, key); ok {
			dst = append(dst, '%')
		}
		return dst
	case standsOutside(prefix, key):
		return append(dst, key[len(outsideKey):]...)
	}
	return appendEscaped(append(dst, prefix...), key)
}

// KeyOf is the key of a record with that ValidSubject; nil is the null key. It may be a part of subject.
func KeyOf(prefix string, subject []byte) []byte {
	if !begins(subject, prefix) {
		if string(subject) == prefix[:len(prefix)-1] {
			return nil
		}
		return append([]byte(outsideKey), subject...)
	}
	rest := subject[len(prefix):]
	key, ok := escaped(prefix, rest)
	switch {
	case !ok:
		return rest
	case bytes.HasSuffix(rest, []byte("%")):
		return rest[:len(rest)-1]
	}
	return key
}

func begins(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

// standsOutside reports whether a key maps to a subject that does not begin with the prefix.
func standsOutside(prefix string, key []byte) bool {
	if !begins(key, outsideKey) {
		return false
	}
	subject := key[len(outsideKey):]
	return !begins(subject, prefix) && string(subject) != prefix[:len(prefix)-1] && ValidSubject(subject)
}

// escaped returns the key whose escaped form is s, ignoring trailing percent signs.
func escaped(prefix string, s []byte) (key []byte, ok bool) {
	if len(s) > 0 && bytes.IndexByte(s, '%') < 0 {
		return nil, false
	}
	s = bytes.TrimRight(s, "%")
	if len(s) == 0 || prefix == "" && string(s) == nullKey {
		return nil, true
	}
	for i := 0; i < len(s); i++ {
		b := s[i]
		if b == '%' && i+2 < len(s) {
			b = digit(s[i+1])<<4 | digit(s[i+2]) // characters other than hex digits fail the round-trip check
			i += 2
		}
		key = append(key, b)
	}
	return key, !ValidSubject(key) && !standsOutside(prefix, key) && bytes.Equal(appendEscaped(nil, key), s)
}

const hexDigits = "0123456789ABCDEF"

func digit(b byte) byte {
	if b >= 'A' {
		return b - 'A' + 10
	}
	return b - '0'
}

// appendEscaped keeps the dots between two tokens, so that wildcards still match the key.
func appendEscaped(dst, key []byte) []byte {
	begin := true // of a token
	for i := 0; i < len(key); {
		r, n := utf8.DecodeRune(key[i:])
		b := key[i]
		if blank(b) || b == '%' || b == '*' || b == '>' || r == utf8.RuneError && n == 1 || b == '.' && (begin || i == len(key)-1) {
			dst, begin = append(dst, '%', hexDigits[b>>4], hexDigits[b&15]), false
		} else {
			dst, begin = append(dst, key[i:i+n]...), b == '.'
		}
		i += n
	}
	return dst
}
