package expr

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Regexp compiles a regular expression of bounded size, as REGEXP_REPLACE does.
func Regexp(pattern string) (*regexp.Regexp, error) { return compileRegexp(pattern) }

// Replacer parses a replacement with $1, ${name} and \$ as Java does. It returns false if the replacement names a group that re
// lacks. The function appends the replacement for a match in s, given the indexes that re has found. It stops once dst is longer
// than limit.
func Replacer(re *regexp.Regexp, replacement string) (func(dst []byte, s string, places []int, limit int) []byte, bool) {
	by, ok := parseReplacement(re, replacement)
	return func(dst []byte, s string, places []int, limit int) []byte {
		for i := 0; i < len(by) && len(dst) <= limit; i++ {
			dst = append(dst, by[i].text...)
			if group := by[i].group; group >= 0 && places[2*group] >= 0 {
				dst = append(dst, s[places[2*group]:places[2*group+1]]...)
			}
		}
		return dst
	}, ok
}

// DateFormat is a pattern of Java's older SimpleDateFormat, in UTC. Unlike in Java, S is a fraction of a second, the calendar is
// always Gregorian, and no field rolls over into the next. It is safe for concurrent use.
type DateFormat struct {
	writing, reading timePattern
	// Unreadable is the reason why the pattern would parse times wrongly, or nil.
	Unreadable error
}

// NewDateFormat reads a pattern. The error says what is wrong with it.
func NewDateFormat(pattern string) (*DateFormat, error) {
	p, err := compileTimePattern(pattern)
	if err != nil {
		return nil, err
	}
	f := &DateFormat{writing: p, reading: slices.Clone(p)}
	_, f.Unreadable = readingPattern(pattern)
	for i, piece := range p {
		switch {
		case strings.IndexByte("uxV[]", piece.letter) >= 0:
			return nil, errors.New("u, x and V are not taken in it, and [ and ] belong in quotes; write as in yyyy-MM-dd'T'HH:mm:ss.SSSXXX")
		case piece.letter == 'Z':
			f.writing[i].width = 1
		case i+1 < len(p) && p[i+1].letter != 0: // only its width shows where it ends
		case piece.letter == 'S':
			f.reading[i].width = 9
		case piece.letter != 'y' && piece.width == 2:
			f.reading[i].width = 1
		}
	}
	return f, nil
}

// Append formats a time. It returns false outside the years 1 to 9999.
func (f *DateFormat) Append(dst []byte, t time.Time) ([]byte, bool) {
	if t = t.UTC(); t.Year() < 1 || t.Year() > 9999 {
		return dst, false
	}
	return f.writing.format(dst, t), true
}

// Parse parses a time at the start of s, to the millisecond. As in Java, the rest of s is ignored.
func (f *DateFormat) Parse(s string) (t time.Time, ok bool) {
	r := reading{rest: s}
	if _, ok := r.section(f.reading); !ok || r.rest != "" && isDigit(r.rest[0]) {
		return t, false
	}
	ms, ok := f.reading.parse(s[:len(s)-len(r.rest)], time.UTC)
	return time.UnixMilli(ms).UTC(), ok
}
