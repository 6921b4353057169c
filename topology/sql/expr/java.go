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

// Replacer reads a replacement with $1, ${name} and \$ as Java does; false where it names a group that re lacks. The function adds to
// dst what stands for a match in s, whose places re has found. It stops once dst is longer than limit.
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

// DateFormat is a pattern of Java's older SimpleDateFormat, in UTC. Unlike there, S is a fraction of a second, the calendar is
// Gregorian throughout, and no number rolls over into the next. It is safe for concurrent use.
type DateFormat struct {
	writing, reading timePattern
	// Unreadable says why times that are read by it would be wrong; nil where they are not.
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
		case i+1 < len(p) && p[i+1].letter != 0: // only its width tells where it ends
		case piece.letter == 'S':
			f.reading[i].width = 9
		case piece.letter != 'y' && piece.width == 2:
			f.reading[i].width = 1
		}
	}
	return f, nil
}

// Append writes a time; false where it is not of the years 1 to 9999.
func (f *DateFormat) Append(dst []byte, t time.Time) ([]byte, bool) {
	if t = t.UTC(); t.Year() < 1 || t.Year() > 9999 {
		return dst, false
	}
	return f.writing.format(dst, t), true
}

// Parse reads a time at the beginning of s, to the millisecond. As in Java, what follows it is not looked at.
func (f *DateFormat) Parse(s string) (t time.Time, ok bool) {
	r := reading{rest: s}
	if _, ok := r.section(f.reading); !ok || r.rest != "" && isDigit(r.rest[0]) {
		return t, false
	}
	ms, ok := f.reading.parse(s[:len(s)-len(r.rest)], time.UTC)
	return time.UnixMilli(ms).UTC(), ok
}
