package template

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// field is a number that a pattern writes or reads.
type field int

const (
	literal field = iota
	ignored
	year
	month
	day
	hour
	hour12
	meridiem
	minute
	second
	fraction
	secondOfDay

	// An interval does not have the following.
	weekday
	isoWeekday
	dayOfYear
	quarter
	isoYear
	isoWeek
	era
	zoneHour
	zoneMinute

	// The following cannot be read.
	isoDayOfYear
	weekOfYear
	weekOfMonth
	century
	julianDay
	zoneName
	zoneOffset
)

type pattern struct {
	text  string
	field field
	width int
	names []string // for the values from 1

	unpadded bool
	ordinal  string // "TH" or "th"
}

// timePatterns has every spelling, the longest first.
var timePatterns = func() (all []pattern) {
	add := func(text string, f field, width int, names string) {
		for _, spell := range []func(string) string{strings.Clone, strings.ToUpper, strings.ToLower} {
			all = append(all, pattern{text: spell(text), field: f, width: width, names: strings.Fields(spell(names))})
		}
	}
	for text, f := range map[string]field{
		"YYYY": year, "YYY": year, "YY": year, "Y": year, "IYYY": isoYear, "IYY": isoYear, "IY": isoYear, "I": isoYear, "MM": month,
		"DD": day, "DDD": dayOfYear, "D": weekday, "HH": hour12, "MI": minute, "SS": second, "Q": quarter, "IW": isoWeek, "WW": weekOfYear,
		"W": weekOfMonth, "CC": century, "J": julianDay, "TZ": zoneName, "OF": zoneOffset, "FX": ignored,
	} {
		add(text, f, len(text), "")
	}
	for width, fields := range []map[string]field{
		1: {"ID": isoWeekday, "SSSS": secondOfDay, "SSSSS": secondOfDay, "FF1": fraction},
		2: {"HH24": hour, "HH12": hour12, "TZH": zoneHour, "TZM": zoneMinute, "FF2": fraction},
		3: {"MS": fraction, "IDDD": isoDayOfYear, "FF3": fraction},
		4: {"FF4": fraction}, 5: {"FF5": fraction}, 6: {"US": fraction, "FF6": fraction},
	} {
		for text, f := range fields {
			add(text, f, width, "")
		}
	}
	add("Month", month, 9, "January February March April May June July August September October November December")
	add("Mon", month, 3, "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")
	add("RM", month, 4, "I II III IV V VI VII VIII IX X XI XII")
	add("Day", weekday, 9, "Sunday Monday Tuesday Wednesday Thursday Friday Saturday")
	add("Dy", weekday, 3, "Sun Mon Tue Wed Thu Fri Sat")
	for names, f := range map[string]field{"AM PM": meridiem, "A.M. P.M.": meridiem, "AD BC": era, "A.D. B.C.": era} {
		for text := range strings.FieldsSeq(names) {
			add(text, f, 0, names)
		}
	}
	slices.SortFunc(all, func(a, b pattern) int { return len(b.text) - len(a.text) })
	return all
}()

var (
	errOfInterval = sqlstate.Define("22007", "an interval has no place in the calendar; use YYYY, MM, DD, HH24, MI, SS and MS")
	errUnreadable = sqlstate.Define("0A000", "IDDD, WW, W, CC, J, TZ and OF can be written, but not read; TZH and TZM read an offset")
)

// Time is a compiled template for times.
type Time []pattern

// ForTime compiles a template for Format. Any text is one.
func ForTime(s string) (t Time, _ error) {
	for s != "" {
		var prefix string
		prefix, s = cutAny(s, "FM", "fm", "TM", "tm")
		var p pattern
		if i := slices.IndexFunc(timePatterns, func(p pattern) bool { return strings.HasPrefix(s, p.text) }); i >= 0 {
			p = timePatterns[i]
			p.unpadded = strings.EqualFold(prefix, "FM") || prefix != "" && len(p.names) > 0
			p.ordinal, s = cutAny(s[len(p.text):], "TH", "th")
		} else {
			p.text, s = cutLiteral(s)
		}
		t = append(t, p)
	}
	return t, nil
}

// ForInterval compiles a template for FormatInterval.
func ForInterval(s string) (Time, error) {
	return restricted(s, errOfInterval, func(p pattern) bool { return p.field >= weekday || p.field == month && len(p.names) > 0 })
}

// ForParsing compiles a template for Parse.
func ForParsing(s string) (Time, error) {
	return restricted(s, errUnreadable, func(p pattern) bool { return p.field >= isoDayOfYear })
}

func restricted(s string, refusal error, forbidden func(pattern) bool) (Time, error) {
	t, err := ForTime(s)
	if slices.ContainsFunc(t, forbidden) {
		return nil, refusal
	}
	return t, err
}

func cutAny(s string, prefixes ...string) (prefix, rest string) {
	for _, prefix := range prefixes {
		if rest, ok := strings.CutPrefix(s, prefix); ok {
			return prefix, rest
		}
	}
	return "", s
}

// cutLiteral takes one character, or a text in double quotes.
func cutLiteral(s string) (text, rest string) {
	if rest, ok := strings.CutPrefix(s, `\"`); ok {
		return `"`, rest
	}
	if _, size := utf8.DecodeRuneInString(s); s[:size] != `"` {
		return s[:size], s[size:]
	}
	var quoted []byte
	for s = s[1:]; s != "" && s[0] != '"'; s = s[1:] {
		if s[0] == '\\' && len(s) > 1 {
			s = s[1:]
		}
		quoted = append(quoted, s[0])
	}
	return string(quoted), strings.TrimPrefix(s, `"`)
}

// appendOrdinal appends st, nd, rd or th for a number's digits, in the case of spelling.
func appendOrdinal(dst []byte, digits, spelling string) []byte {
	suffix, last := "th", len(digits)-1
	if i := strings.IndexByte("123", digits[last]); i >= 0 && (last == 0 || digits[last-1] != '1') {
		suffix = [...]string{"st", "nd", "rd"}[i]
	}
	if spelling == "TH" {
		suffix = strings.ToUpper(suffix)
	}
	return append(dst, suffix...)
}
