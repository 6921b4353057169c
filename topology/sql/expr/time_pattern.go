package expr

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// TimeParser returns a parser for a pattern of Java's DateTimeFormatter, as PARSE_TIMESTAMP and TIMESTAMP_FORMAT use. A time
// without a zone is in UTC. The function is safe for concurrent use. The error says what is wrong with the pattern.
func TimeParser(pattern string) (func(string) (ms int64, ok bool), error) {
	p, err := readingPattern(pattern)
	if err != nil {
		return nil, err
	}
	return func(s string) (int64, bool) { return p.parse(s, time.UTC) }, nil
}

// timePattern is a pattern in its pieces.
type timePattern []timePiece

// timePiece is a letter that is repeated width times. With the letter 0 it is literal text; '[' opens an optional section, and
// ']' closes it.
type timePiece struct {
	letter byte
	width  int
	text   string
}

// widest is how often each letter may be repeated.
var widest = map[byte]int{
	'y': 4, 'u': 4, 'M': 4, 'L': 4, 'd': 2, 'D': 3, 'E': 4, 'a': 1, 'H': 2, 'k': 2, 'h': 2, 'K': 2, 'm': 2, 's': 2, 'S': 9,
	'X': 3, 'x': 3, 'Z': 5, 'z': 3, 'V': 2,
}

func compileTimePattern(s string) (p timePattern, err error) {
	depth := 0
	for s != "" {
		c, n := s[0], 1
		piece := timePiece{text: s[:1]}
		switch {
		case c == '\'':
			piece.text, n = quotedText(s)
			if n == 0 {
				return nil, errors.New("a quote is not closed; two quotes stand for one")
			}
		case c == '[':
			piece, depth = timePiece{letter: c}, depth+1
		case c == ']':
			piece, depth = timePiece{letter: c}, depth-1
		case c == 'Y':
			return nil, errors.New("its Y would be the year of the week, which is another around New Year; write yyyy")
		case c|0x20-'a' < 26:
			n = len(s) - len(strings.TrimLeft(s, s[:1]))
			if piece = (timePiece{letter: c, width: n}); n > widest[c] {
				return nil, fmt.Errorf("%s means nothing in it; write as in yyyy-MM-dd'T'HH:mm:ss.SSSXXX, other letters in quotes", clipped(s[:n]))
			}
		}
		if depth < 0 || depth > 8 {
			return nil, errors.New("its [ and ] do not pair up, or lie more than 8 deep")
		}
		p, s = append(p, piece), s[n:]
	}
	for range depth {
		p = append(p, timePiece{letter: ']'})
	}
	return p, nil
}

// quotedText reads from a quote to the one that closes it. n is 0 if none does.
func quotedText(s string) (text string, n int) {
	if strings.HasPrefix(s, "''") {
		return "'", 2
	}
	for i := 1; i < len(s); i++ {
		if strings.HasPrefix(s[i:], "''") {
			i++
		} else if s[i] == '\'' {
			return strings.ReplaceAll(s[1:i], "''", "'"), i + 1
		}
	}
	return "", 0
}

// readingPattern also rejects patterns that would silently parse times wrongly.
func readingPattern(s string) (timePattern, error) {
	p, err := compileTimePattern(s)
	has := map[byte]bool{}
	for _, piece := range p {
		has[piece.letter] = true
	}
	switch {
	case (has['h'] || has['K']) && !has['a']:
		return nil, errors.New("its hours go to 12, and it has no a for AM or PM; write HH")
	case has['D'] && (has['M'] || has['L']):
		return nil, errors.New("its D is the day of the year, and it has a month too; write dd")
	}
	return p, err
}

func (p timePattern) format(dst []byte, t time.Time) []byte {
	for _, piece := range p {
		switch piece.letter {
		case 0, '[', ']':
			dst = append(dst, piece.text...)
		case 'S':
			at := len(dst)
			dst = appendPadded(dst, t.Nanosecond(), 9)[:at+piece.width]
		case 'V':
			dst = append(dst, t.Location().String()...)
		default:
			if layout := piece.layoutAt(t); layout != "" {
				dst = t.AppendFormat(dst, layout)
			} else {
				dst = appendPadded(dst, piece.number(t), piece.width)
			}
		}
	}
	return dst
}

// layoutAt keeps the minutes of an offset that has some.
func (p timePiece) layoutAt(t time.Time) string {
	if _, offset := t.Zone(); p.letter|0x20 == 'x' && p.width == 1 && offset%3600 != 0 {
		p.width = 2
	}
	return p.layout()
}

// layout returns the layout of package time for a piece that is not a number.
func (p timePiece) layout() string {
	switch p.letter {
	case 'M', 'L':
		return [...]string{3: "Jan", 4: "January"}[p.width]
	case 'E':
		return [...]string{"Mon", "Monday"}[p.width/4]
	case 'a':
		return "PM"
	case 'z':
		return "MST"
	case 'X':
		return [...]string{1: "Z07", 2: "Z0700", 3: "Z07:00"}[p.width]
	case 'x':
		return [...]string{1: "-07", 2: "-0700", 3: "-07:00"}[p.width]
	case 'Z':
		return [...]string{"-0700", "Z07:00"}[p.width/5]
	}
	return ""
}

func (p timePiece) number(t time.Time) int {
	switch p.letter {
	case 'M', 'L':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'H':
		return t.Hour()
	case 'k':
		return (t.Hour()+23)%24 + 1
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'K':
		return t.Hour() % 12
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	}
	if p.width == 2 {
		return t.Year() % 100
	}
	return t.Year()
}

func appendPadded(dst []byte, n, width int) []byte {
	for width--; width > 0 && int64(n) < tens[width]; width-- {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, int64(n), 10)
}
