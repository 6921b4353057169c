package copyformat

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Direction is the keyword after the table of a COPY.
type Direction string

// The directions.
const (
	From Direction = "FROM"
	To   Direction = "TO"
)

// Format is the checked options of a COPY, for its columns. It is immutable.
type Format struct {
	columns     []row.Column
	csv, binary bool

	header, matchHeader      bool
	delimiter, quote, escape byte
	null                     string
	defaultMarker            *string
	charset                  *charset // nil: UTF-8

	forceQuote, forceNotNull, forceNull []bool // by column
}

// maxMarkerBytes limits NULL, which is written for each such value.
const maxMarkerBytes = 256

// New checks options in the order in which PostgreSQL does, so that the SQLSTATE is the same. The error is an *Error.
func New(direction Direction, options []syntax.Property, columns []row.Column) (*Format, error) {
	given, err := collect(direction, options)
	if err != nil {
		return nil, err
	}
	f := &Format{columns: columns}
	for _, step := range []func(Direction, optionValues) *Error{f.setKind, f.setHeader, f.setSeparators, f.setForced, f.checkMarkers} {
		if err := step(direction, given); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Binary reports whether the format is binary.
func (f *Format) Binary() bool { return f.binary }

// optionValues has the values of each option: one, or the elements of a list.
type optionValues map[string][]string

func (o optionValues) has(name string) bool { return o[name] != nil }

func (o optionValues) get(name, fallback string) string {
	if !o.has(name) {
		return fallback
	}
	return o[name][0]
}

var (
	// repeatable are the options that COPY TO of 0.3.0 took more than once. The last value counts.
	repeatable   = []string{"FORMAT", "HEADER", "DELIMITER", "NULL", "QUOTE", "ESCAPE", "ENCODING"}
	knownOptions = slices.Concat(repeatable, []string{"DEFAULT", "FORCE_QUOTE", "FORCE_NOT_NULL", "FORCE_NULL", "FREEZE", "ON_ERROR"})
)

func collect(direction Direction, options []syntax.Property) (optionValues, *Error) {
	given := optionValues{}
	for i, o := range options {
		switch name := o.Name.Text; {
		case name == "ON_ERROR" && !strings.EqualFold(o.Value, "stop"), name == "REJECT_LIMIT", name == "LOG_VERBOSITY":
			return nil, errorf(featureNotSupported, "%s is not supported, because a COPY writes all of its rows or none", name).
				hint("leave it out, and correct the line that the error names")
		case !slices.Contains(knownOptions, name):
			return nil, errorf(syntaxError, "COPY has no option %.100s%s", name, syntax.DidYouMean(name, knownOptions))
		case i > 0 && o.Name == options[i-1].Name: // also in its position: the next element of a list
			given[name] = append(given[name], o.Value)
		case given.has(name) && (direction == From || !slices.Contains(repeatable, name)):
			return nil, errorf(syntaxError, "the option %s is given twice", name)
		default:
			given[name] = []string{o.Value}
		}
	}
	return given, nil
}

func (f *Format) setKind(_ Direction, given optionValues) (err *Error) {
	name := cmp.Or(strings.ToLower(given.get("FORMAT", "")), "text")
	if f.csv, f.binary = name == "csv", name == "binary"; !f.csv && !f.binary && name != "text" {
		return errorf(invalidParameterValue, "COPY has no format %.100q", name).hint("write text, csv or binary")
	}
	if _, ok := parseBoolean(given.get("FREEZE", "false")); !ok { // rows have no visibility that it could change
		return errorf(syntaxError, "FREEZE is true or false")
	}
	if f.charset, err = findCharset(given.get("ENCODING", "UTF8")); err != nil {
		return err
	}
	for _, name := range []string{"DELIMITER", "NULL", "DEFAULT"} {
		if f.binary && given.has(name) {
			return errorf(syntaxError, "the format binary has no %s", name)
		}
	}
	return nil
}

func parseBoolean(text string) (value, ok bool) {
	v, err := pgtext.Parse(row.Of(row.Boolean), text, nil)
	return v.True(), err == nil
}

func (f *Format) setHeader(direction Direction, given optionValues) *Error {
	text := cmp.Or(given.get("HEADER", ""), "false")
	header, ok := parseBoolean(text)
	f.matchHeader = strings.EqualFold(text, "match")
	switch f.header = header || f.matchHeader; {
	case !ok && !f.matchHeader:
		return errorf(syntaxError, "HEADER is true, false or match")
	case f.matchHeader && direction == To:
		return errorf(featureNotSupported, "HEADER match is only for COPY FROM").hint("write HEADER true")
	case f.header && f.binary:
		return errorf(featureNotSupported, "the format binary has no HEADER")
	}
	return nil
}

func (f *Format) setSeparators(_ Direction, given optionValues) *Error {
	delimiter, null := "\t", `\N`
	if f.csv {
		delimiter, null = ",", ""
	}
	delimiter, f.null = given.get("DELIMITER", delimiter), given.get("NULL", null)
	quote := given.get("QUOTE", `"`)
	escape := given.get("ESCAPE", quote)
	switch {
	case len(delimiter) != 1:
		return errorf(featureNotSupported, "DELIMITER is one ASCII character").hint(`a tab is written E'\t'`)
	case strings.ContainsAny(delimiter+f.null+given.get("DEFAULT", ""), "\r\n"):
		return errorf(invalidParameterValue, "DELIMITER, NULL and DEFAULT cannot contain a line break")
	case !f.csv && strings.Contains(`\.abcdefghijklmnopqrstuvwxyz0123456789`, delimiter):
		return errorf(invalidParameterValue, "the format text cannot have the delimiter %q, which has a meaning after a backslash", delimiter)
	case !f.csv && (given.has("QUOTE") || given.has("ESCAPE")):
		return errorf(featureNotSupported, "QUOTE and ESCAPE need FORMAT csv")
	case len(quote) != 1:
		return errorf(featureNotSupported, "QUOTE is one ASCII character")
	case f.csv && delimiter == quote:
		return errorf(invalidParameterValue, "DELIMITER and QUOTE must differ")
	case len(escape) != 1:
		return errorf(featureNotSupported, "ESCAPE is one ASCII character")
	}
	f.delimiter, f.quote, f.escape = delimiter[0], quote[0], escape[0]
	return nil
}

func (f *Format) setForced(direction Direction, given optionValues) (err *Error) {
	for _, option := range []struct {
		name      string
		direction Direction
		columns   *[]bool
	}{{"FORCE_QUOTE", To, &f.forceQuote}, {"FORCE_NOT_NULL", From, &f.forceNotNull}, {"FORCE_NULL", From, &f.forceNull}} {
		if given.has(option.name) && (!f.csv || direction != option.direction) {
			return errorf(featureNotSupported, "%s is only for COPY %s with FORMAT csv", option.name, option.direction)
		}
		if *option.columns, err = f.selectColumns(option.name, given[option.name]); err != nil {
			return err
		}
	}
	return nil
}

// selectColumns takes * or names, of which quoted ones stand between double quotes.
func (f *Format) selectColumns(option string, names []string) ([]bool, *Error) {
	if slices.Equal(names, []string{"*"}) {
		return slices.Repeat([]bool{true}, len(f.columns)), nil
	}
	selected := make([]bool, len(f.columns))
	for _, written := range names {
		name := syntax.Name{Text: written}
		if text, quoted := strings.CutPrefix(written, `"`); quoted {
			name = syntax.Name{Text: strings.TrimSuffix(text, `"`), Quoted: true}
		}
		i := slices.IndexFunc(f.columns, func(c row.Column) bool { return c.Name == name.Text })
		if i < 0 {
			i = slices.IndexFunc(f.columns, func(c row.Column) bool { return name.Matches(c.Name) })
		}
		switch {
		case i < 0:
			return nil, errorf(undefinedColumn, "%s names %.100s, which is not among the copied columns", option, written)
		case selected[i]:
			return nil, errorf(duplicateColumn, "%s names %.100s twice", option, written)
		}
		selected[i] = true
	}
	return selected, nil
}

// checkMarkers makes sure that the texts for NULL and DEFAULT can be told from other fields.
func (f *Format) checkMarkers(direction Direction, given optionValues) *Error {
	marker := given.get("DEFAULT", "")
	both := f.null + marker
	switch {
	case strings.IndexByte(both, f.delimiter) >= 0:
		return errorf(featureNotSupported, "NULL and DEFAULT cannot contain the delimiter %q", f.delimiter)
	case f.csv && direction == From && strings.IndexByte(both, f.quote) >= 0: // COPY TO of 0.3.0 took it
		return errorf(featureNotSupported, "NULL and DEFAULT cannot contain the quote %q", f.quote)
	case len(f.null) > maxMarkerBytes:
		return errorf(invalidParameterValue, "NULL may have %d bytes", maxMarkerBytes)
	case !given.has("DEFAULT"):
		return nil
	case direction == To:
		return errorf(featureNotSupported, "DEFAULT is only for COPY FROM")
	case marker == f.null:
		return errorf(featureNotSupported, "NULL and DEFAULT must differ")
	}
	f.defaultMarker = &marker
	return nil
}
