package nats

import (
	"strings"
	"unicode/utf8"
)

// ValidSubject reports whether s can be the subject of a record: tokens between dots, none of them empty or a wildcard, in
// UTF-8 without spaces and control bytes.
func ValidSubject[S string | []byte](s S) bool { return valid(s, false) }

// ValidFilter is ValidSubject with wildcards: * for one token, and > at the end for one or more.
func ValidFilter[S string | []byte](s S) bool { return valid(s, true) }

func valid[S string | []byte](s S, wildcards bool) bool {
	begin, ascii := 0, true
	for i := 0; i <= len(s); i++ {
		if i < len(s) && s[i] != '.' {
			if blank(s[i]) {
				return false
			}
			ascii = ascii && s[i] < utf8.RuneSelf
			continue
		}
		if i == begin || i == begin+1 && (s[begin] == '*' && !wildcards || s[begin] == '>' && (!wildcards || i < len(s))) {
			return false
		}
		begin = i + 1
	}
	return ascii || utf8.Valid([]byte(s))
}

func blank(b byte) bool { return b <= ' ' || b == 0x7f }

// Literal reports whether a filter has no wildcard.
func Literal(filter string) bool {
	for token := range strings.SplitSeq(filter, ".") {
		if token == "*" || token == ">" {
			return false
		}
	}
	return true
}

// Match reports whether a subject matches a filter.
func Match(filter, subject string) bool {
	return compare(filter, subject, func(f, s string) (same, rest bool) { return f == "*" || f == s, f == ">" })
}

// Covers reports whether every subject that matches narrow also matches wide.
func Covers(wide, narrow string) bool {
	return compare(wide, narrow, func(w, n string) (same, rest bool) { return w == "*" && n != ">" || w == n, w == ">" })
}

// Overlap reports whether some subject matches both filters.
func Overlap(a, b string) bool {
	return compare(a, b, func(a, b string) (same, rest bool) { return a == "*" || b == "*" || a == b, a == ">" || b == ">" })
}

// compare walks both token by token. judge reports whether two tokens match, and whether everything after them does.
func compare(a, b string, judge func(a, b string) (same, rest bool)) bool {
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		same, rest := judge(x, y)
		if rest || !same || !moreA || !moreB {
			return rest || same && moreA == moreB
		}
		a, b = restA, restB
	}
}

// Prefix returns the literal tokens that all subjects start with, including their last dot. Each subject has a token after the
// prefix.
func Prefix(subjects []string) string {
	if len(subjects) == 0 {
		return ""
	}
	n := 0
	for {
		token, _, more := strings.Cut(subjects[0][n:], ".")
		if !more || token == "*" {
			return subjects[0][:n]
		}
		for _, s := range subjects[1:] {
			if !strings.HasPrefix(s, subjects[0][:n+len(token)+1]) {
				return subjects[0][:n]
			}
		}
		n += len(token) + 1
	}
}
