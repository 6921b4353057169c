package transform

import (
	"fmt"
	"iter"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// personal maps the names of MaskPattern's built-in patterns to their finders. Each finder scans a text once.
var personal = map[string][]finder{"ip": {findIPv4, findIPv6}, "email": {findEmails}, "card": {findCards}}

func isDigit(c byte) bool  { return c-'0' <= 9 }
func isLetter(c byte) bool { return c|0x20-'a' < 26 }

// runs yields the maximal ranges of s whose bytes all satisfy is.
func runs(s string, is func(byte) bool) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for to := 0; to < len(s); to++ {
			from := to
			for to < len(s) && is(s[to]) {
				to++
			}
			if to > from && !yield(from, to) {
				return
			}
		}
	}
}

// findIPv4 masks the last of four numbers.
func findIPv4(found []finding, s string) []finding {
	var starts [4]int
	n, end := 0, 0 // n numbers with dots between them end at end
	for from, to := range runs(s, isDigit) {
		if from != end+1 || s[end] != '.' {
			n = 0
		}
		if end = to; to-from > 3 || to-from == 3 && s[from:to] > "255" {
			n = 0
			continue
		}
		starts[n] = from
		if n++; n == len(starts) {
			if found, n = append(found, finding{starts[0], to, s[starts[0]:from] + "XXX"}), 0; len(found) > maxFindings {
				break
			}
		}
	}
	return found
}

// findIPv6 keeps the first 48 bits, which identify a network.
func findIPv6(found []finding, s string) []finding {
	for from, to := range runs(s, func(c byte) bool { return isDigit(c) || c|0x20-'a' < 6 || c == ':' }) {
		if strings.Count(s[from:to], ":") < 2 || to < len(s) && isLetter(s[to]) && s[to-1] != ':' {
			continue
		}
		if from > 0 && isLetter(s[from-1]) || s[from] == ':' && s[from+1] != ':' { // it follows a label such as "source:"
			from += strings.IndexByte(s[from:to], ':') + 1
		}
		if to+1 < len(s) && s[to] == '.' && isDigit(s[to+1]) && strings.HasPrefix(s[from:to], "::") { // it ends in an IPv4 address
			continue
		}
		address, ok := parseIPv6(s[from:to])
		if last := strings.LastIndexByte(s[from:to], ':'); !ok && last > 0 { // a port, or a colon of the sentence
			to = from + last
			address, ok = parseIPv6(s[from:to])
		}
		if ok && len(found) <= maxFindings {
			b := address.As16()
			group := func(i int) int { return int(b[i])<<8 | int(b[i+1]) }
			found = append(found, finding{from, to, fmt.Sprintf("%x:%x:%x::XXXX", group(0), group(2), group(4))})
		}
	}
	return found
}

// parseIPv6 requires a digit, so that names such as Face::add are not addresses.
func parseIPv6(s string) (netip.Addr, bool) {
	if len(s) > 39 || !strings.ContainsAny(s, "0123456789") {
		return netip.Addr{}, false
	}
	address, err := netip.ParseAddr(s)
	return address, err == nil
}

// findEmails masks the part before the @.
func findEmails(found []finding, s string) []finding {
	ofDomain := func(c rune) bool {
		return unicode.IsLetter(c) || unicode.IsDigit(c) || unicode.IsMark(c) || c == '.' || c == '-'
	}
	ofName := func(c rune) bool { return ofDomain(c) || c < utf8.RuneSelf && strings.IndexByte("_%+'", byte(c)) >= 0 }
	for at := 0; len(found) <= maxFindings; at++ {
		next := strings.IndexByte(s[at:], '@')
		if next < 0 {
			break
		}
		at += next
		name := strings.TrimLeft(s[len(strings.TrimRightFunc(s[:at], ofName)):at], "'.")
		domain := strings.TrimRight(s[at+1:len(s)-len(strings.TrimLeftFunc(s[at+1:], ofDomain))], ".-")
		if name != "" && strings.IndexByte(domain, '.') > 0 {
			found = append(found, finding{at - len(name), at + 1 + len(domain), "XXX@" + domain})
		}
	}
	return found
}

// findCards masks all but the last four of 13 to 19 digits that start with 2 to 6 and pass the Luhn check. Single spaces or
// hyphens may separate the digits, and other numbers may surround them.
func findCards(found []finding, s string) []finding {
	for from := range runs(s, isDigit) {
		if s[from] < '2' || s[from] > '6' {
			continue
		}
		to := cardEnd(s, from)
		if to == 0 || isInUUID(s, from) || isInHash(s, from) {
			continue
		}
		if last := len(found) - 1; last >= 0 && found[last].from < from && to <= found[last].to {
			continue // part of the previous card number
		}
		mask := []byte(s[from:to])
		for i, digits := len(mask)-1, 0; i >= 0; i-- {
			if isDigit(mask[i]) {
				if digits++; digits > 4 {
					mask[i] = 'X'
				}
			}
		}
		if found = append(found, finding{from, to, string(mask)}); len(found) > maxFindings {
			break
		}
	}
	return found
}

var uuid = regexp.MustCompile(`[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`)

// isInUUID reports whether s[at] is part of a UUID. About one in 600 has groups of digits that pass for a card.
func isInUUID(s string, at int) bool {
	const length = 36
	return uuid.MatchString(s[max(0, at-length+1):min(len(s), at+length)])
}

// digestLengths are the numbers of hex digits of MD5, SHA-1, SHA-2, and the masks of hash.key.
var digestLengths = []int{2 * hashBytes, 40, 56, 64, 96, 128}

// isInHash reports whether s[at] is part of a digest in hex, such as a checksum or the mask of an earlier step with hash.key. A record
// with a card may look like one, but has few letters: a card's track 2 has a D after the number, and is padded with F.
func isInHash(s string, at int) bool {
	const hexDigits, reach = "0123456789abcdefABCDEF", 131
	start, end := max(0, at-reach), min(len(s), at+reach)
	start, end = start+len(strings.TrimRight(s[start:at], hexDigits)), end-len(strings.TrimLeft(s[at:end], hexDigits))
	if followsEscape := start > 0 && s[start-1] == '%' && !slices.Contains(digestLengths, end-start); followsEscape { // as in sig%3D…
		start = min(start+2, end)
	}
	digits, letters := s[start:end], 0
	for _, c := range []byte(strings.TrimRight(digits, "fF")) {
		if isLetter(c) {
			letters++
		}
	}
	return letters >= 2 && slices.Contains(digestLengths, len(digits))
}

// cardEnd returns the end of the longest card number that starts at from, or 0 if there is none.
func cardEnd(s string, from int) (end int) {
	var sums [2]int // the Luhn sums for a last digit at an even and at an odd index
	for i, n := from, 0; n < 19 && i < len(s) && isDigit(s[i]); n++ {
		digit := int(s[i] - '0')
		sums[n%2] += digit
		sums[1-n%2] += 2*digit%10 + digit/5
		if i++; i < len(s) && isDigit(s[i]) {
			continue
		}
		if n >= 12 && sums[n%2]%10 == 0 {
			end = i
		}
		if i < len(s) && (s[i] == ' ' || s[i] == '-') {
			i++
		}
	}
	return end
}
