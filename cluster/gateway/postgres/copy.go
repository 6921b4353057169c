package postgres

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// copyOut runs COPY … TO STDOUT.
func (c *conn) copyOut(p *portal, command *syntax.SessionCommand) (tag string, err error) {
	f, err := newCopyFormat(command.Options)
	if err != nil {
		return "", err
	}
	c.send(&pgproto3.CopyOutResponse{ColumnFormatCodes: make([]uint16, len(p.columns))})
	if f.header {
		columns, names := make([]row.Column, len(p.columns)), make(row.Row, len(p.columns))
		for i, column := range p.columns {
			columns[i].Type, names[i] = row.Of(row.Varchar), row.FromText(column.Name)
		}
		c.out = f.encoder(c.codec(), columns)(c.out, names)
	}
	rows, err := c.advance(p, allRows, f.encoder(c.codec(), p.columns))
	if err == nil {
		c.send(&pgproto3.CopyDone{})
	}
	return countTag("COPY", rows), err
}

// copyFormat is the format text or csv, with its options.
type copyFormat struct {
	csv, header              bool
	delimiter, quote, escape byte
	null                     string
}

const maxNullBytes = 256

func newCopyFormat(options []syntax.Property) (f copyFormat, err error) {
	given := map[string]string{}
	for _, o := range options {
		switch name := o.Name.Text; {
		case name == "FORMAT", name == "HEADER", name == "NULL", name == "ENCODING" && strings.EqualFold(o.Value, "UTF8"):
		case name != "DELIMITER" && name != "QUOTE" && name != "ESCAPE":
			return f, errorf(featureNotSupported, "COPY takes FORMAT, HEADER, DELIMITER, NULL, QUOTE and ESCAPE, but not %.100s", name)
		case len(o.Value) != 1:
			return f, errorf(featureNotSupported, "the %s of COPY is one ASCII character", name)
		}
		given[o.Name.Text] = o.Value
	}
	// A delimiter must not be one of these, which would make the output ambiguous.
	reserved := `\.abcdefghijklmnopqrstuvwxyz0123456789`
	switch format := strings.ToLower(cmp.Or(given["FORMAT"], "text")); {
	case format == "csv":
		reserved = cmp.Or(given["QUOTE"], `"`)
		f = copyFormat{csv: true, delimiter: cmp.Or(given["DELIMITER"], ",")[0], quote: reserved[0], escape: cmp.Or(given["ESCAPE"], reserved)[0]}
	case format != "text":
		return f, errorf(featureNotSupported, "the formats of COPY are text and csv")
	case given["QUOTE"]+given["ESCAPE"] != "":
		return f, errorf(featureNotSupported, "QUOTE and ESCAPE need FORMAT csv")
	default:
		f = copyFormat{delimiter: cmp.Or(given["DELIMITER"], "\t")[0], null: `\N`}
	}
	if null, ok := given["NULL"]; ok {
		f.null = null
	}
	if strings.IndexByte(reserved+"\r\n"+f.null, f.delimiter) >= 0 || strings.ContainsAny(f.null, "\r\n") || len(f.null) > maxNullBytes {
		return f, errorf(invalidParameterValue, "COPY cannot have the delimiter %q with %.100q for NULL", f.delimiter, f.null)
	}
	header, err := pgtext.Parse(row.Of(row.Boolean), cmp.Or(given["HEADER"], "false"), nil)
	if err != nil {
		return f, errorf(syntaxError, "HEADER is true or false")
	}
	f.header = header.True()
	return f, nil
}

// encoder makes one CopyData of each row.
func (f copyFormat) encoder(values codec.Codec, columns []row.Column) encoder {
	var text []byte
	return func(dst []byte, r row.Row) []byte {
		start := len(dst)
		dst = append(dst, 'd', 0, 0, 0, 0)
		for i := range columns {
			if i > 0 {
				dst = append(dst, f.delimiter)
			}
			if !r[i].Set {
				dst = append(dst, f.null...)
			} else if text = values.AppendText(text[:0], columns[i].Type, r[i]); f.csv {
				dst = f.appendQuoted(dst, text, len(columns) == 1)
			} else {
				dst = f.appendEscaped(dst, text)
			}
		}
		return endMessage(append(dst, '\n'), start)
	}
}

func (f copyFormat) appendEscaped(dst, text []byte) []byte {
	for _, b := range text {
		switch {
		case b >= '\b' && b <= '\r':
			dst = append(dst, '\\', "btnvfr"[b-'\b'])
		case b == '\\', b == f.delimiter:
			dst = append(dst, '\\', b)
		default:
			dst = append(dst, b)
		}
	}
	return dst
}

func (f copyFormat) appendQuoted(dst, text []byte, alone bool) []byte {
	endMarker := alone && string(text) == `\.`
	if !endMarker && string(text) != f.null && !bytes.ContainsAny(text, string([]byte{f.delimiter, f.quote, '\r', '\n'})) {
		return append(dst, text...)
	}
	dst = append(dst, f.quote)
	for _, b := range text {
		if b == f.quote || b == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, b)
	}
	return append(dst, f.quote)
}
