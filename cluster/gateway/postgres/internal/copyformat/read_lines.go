package copyformat

// A line of the formats text and csv is one row. It ends at the first line break that is neither after a backslash (text) nor
// between quotes (csv). The first line decides whether lines end in LF, CRLF or CR, and any other break is then an error, because it
// is more likely data that was not escaped. For example, this csv has two lines, and the second row begins in line 3:
//
//	1,"a
//	b"
//	2,c

import (
	"bytes"
	"io"
)

type lineScanner struct {
	format   *Format
	data     *window
	special  [256]bool
	ending   string // "" until the first line has ended
	consumed int64  // lines as an editor counts them
}

func newLineScanner(f *Format, data *window) lineScanner {
	s := lineScanner{format: f, data: data}
	s.special['\r'], s.special['\n'] = true, true
	if f.csv {
		s.special[f.quote], s.special[f.escape] = true, true
	} else {
		s.special['\\'] = true
	}
	return s
}

// next returns a line without its ending, which is valid until the next call, or io.EOF.
func (s *lineScanner) next() ([]byte, error) {
	length, ending, err := s.findEnd()
	switch {
	case err != nil:
		return nil, err
	case length == 0 && ending == "":
		return nil, io.EOF
	case s.ending == "":
		s.ending = ending
	case ending != s.ending && ending != "":
		return nil, s.mixedEndings(ending)
	}
	line := s.data.take(length + len(ending))[:length]
	switch {
	case string(line) == endMarker && ending != "":
		return nil, s.afterEndMarker()
	case !s.format.csv && bytes.HasPrefix(line, []byte(endMarker)):
		return nil, misplacedEndMarker()
	case ending == "":
		return line, nil
	}
	s.consumed += 1 + int64(bytes.Count(line, []byte{ending[len(ending)-1]}))
	return line, nil
}

// findEnd returns the length of the next line, and its ending, which is "" at the end of the data.
func (s *lineScanner) findEnd() (length int, ending string, err error) {
	f, quoted := s.format, false
	for at := 0; ; {
		if ok, err := s.data.has(at + 1); !ok {
			return len(s.data.unread), "", err
		}
		if at += indexOf(s.data.unread[at:], &s.special); at == len(s.data.unread) {
			continue
		}
		b := s.data.unread[at]
		if !quoted && b == '\n' {
			return at, "\n", nil
		}
		var following byte
		if ok, err := s.data.has(at + 2); err != nil {
			return 0, "", err
		} else if ok {
			following = s.data.unread[at+1]
		}
		switch {
		case !quoted && b == '\r' && following == '\n' && s.ending != "\r":
			return at, "\r\n", nil
		case !quoted && b == '\r':
			return at, "\r", nil
		case !f.csv && following == '.' && at > 0:
			return 0, "", misplacedEndMarker()
		case !f.csv, quoted && b == f.escape && (following == f.quote || following == f.escape):
			at++
		case b == f.quote:
			quoted = !quoted
		}
		at++
	}
}

func misplacedEndMarker() *Error {
	return errorf(badCopyFileFormat, `the end marker \. is not alone in a complete line`).hint(`a backslash that is data is written \\`)
}

var endingNames = map[string]string{"\n": "LF", "\r\n": "CRLF", "\r": "CR"}

func (s *lineScanner) mixedEndings(found string) *Error {
	remedy := `write a line break within a value as \n or \r`
	if s.format.csv {
		remedy = "put quotes around a value with a line break"
	}
	return errorf(badCopyFileFormat, "the line ends with %s, but the first line with %s", endingNames[found], endingNames[s.ending]).
		hint("give all lines the same ending, and %s", remedy)
}

// afterEndMarker returns io.EOF if only line breaks follow. PostgreSQL would drop anything.
func (s *lineScanner) afterEndMarker() error {
	for {
		if ok, err := s.data.has(1); err != nil {
			return err
		} else if !ok {
			return io.EOF
		}
		if len(bytes.Trim(s.data.take(len(s.data.unread)), "\r\n")) > 0 {
			return errorf(badCopyFileFormat, `more data follows the end marker \.`).
				hint(`remove the line; if it is a value, write "\." in the format csv and \\. in the format text`)
		}
	}
}
