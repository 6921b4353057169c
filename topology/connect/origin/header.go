package origin

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
)

// Header is the key of the header "connector:where@mark". For a record without a source offset, the value is only the connector's
// name.
const Header = "ms-origin"

// Stamper builds values of Header. It caches the prefix that the records of a source partition share.
type Stamper struct {
	Connector string

	where string
	value []byte
	front int
}

// Stamp returns the value for a record at p. The result is valid until the next call.
func (s *Stamper) Stamp(p *connect.Position) []byte {
	if s.value == nil || p.Where != s.where {
		s.where, s.value = p.Where, append(s.value[:0], s.Connector...)
		if p.Where != "" {
			s.value = append(appendEscaped(append(s.value, ':'), p.Where), '@')
		}
		s.front = len(s.value)
	}
	if p.Where == "" {
		return s.value
	}
	s.value = strconv.AppendUint(s.value[:s.front], p.At[0], 10)
	if p.At[1] != 0 || p.At[2] != 0 {
		s.value = strconv.AppendUint(append(s.value, '.'), p.At[1], 10)
	}
	if p.At[2] != 0 {
		s.value = strconv.AppendUint(append(s.value, '.'), p.At[2], 10)
	}
	return s.value
}

// appendEscaped escapes where so that it is one line without an @.
func appendEscaped(dst []byte, where string) []byte {
	const digits = "0123456789ABCDEF"
	text := utf8.ValidString(where)
	for i := range len(where) {
		if c := where[i]; c < ' ' || c == '%' || c == '@' || c == 0x7f || c > 0x7f && !text {
			dst = append(dst, '%', digits[c>>4], digits[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

// Parse returns the source offset in a value of Header, or false if it has none.
func Parse(value []byte) (p connect.Position, ok bool) {
	_, rest, _ := bytes.Cut(value, []byte(":"))
	escaped, mark, _ := bytes.Cut(rest, []byte("@"))
	numbers := bytes.SplitN(mark, []byte("."), len(p.At))
	for i, number := range numbers {
		var err error
		if p.At[i], err = strconv.ParseUint(string(number), 10, 64); err != nil {
			return connect.Position{}, false
		}
	}
	where := make([]byte, 0, len(escaped))
	for i := 0; i < len(escaped); i++ {
		c := escaped[i]
		if c == '%' {
			if i+3 > len(escaped) {
				return connect.Position{}, false
			}
			n, err := strconv.ParseUint(string(escaped[i+1:i+3]), 16, 8)
			if err != nil {
				return connect.Position{}, false
			}
			c, i = byte(n), i+2
		}
		where = append(where, c)
	}
	p.Where = string(where)
	return p, p.Where != ""
}
