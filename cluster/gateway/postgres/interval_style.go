package postgres

import (
	"bytes"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	intervalStyleSetting = "intervalstyle"
	isoIntervals         = "iso_8601"
)

func hasIntervals(column row.Column) bool {
	t := column.Type
	return t.Kind == row.Interval || t.Kind == row.Array && t.Element.Kind == row.Interval
}

// withIntervalStyle returns an encoder of a portal's rows that follows IntervalStyle. The codec writes the style postgres, so this
// replaces the fields of a DataRow that have that text. Binary fields have no style.
func (c *conn) withIntervalStyle(p *portal, encode encoder) (encoder, error) {
	if c.settings.current.values[intervalStyleSetting] != isoIntervals || !slices.ContainsFunc(p.columns, hasIntervals) {
		return encode, nil
	}
	if p.verb() == "COPY" {
		if isBinary(p.parsed.(*syntax.SessionCommand)) {
			return encode, nil
		}
		return nil, errorf(featureNotSupported, "COPY writes intervals only in the style postgres; SET intervalstyle = postgres first")
	}
	return func(dst []byte, r row.Row) []byte {
		var message pgproto3.DataRow
		encoded := encode(nil, r)
		if len(encoded) == 0 || message.Decode(encoded[headerBytes:]) != nil { // MOVE sends nothing
			return append(dst, encoded...)
		}
		for i, column := range p.columns {
			if r[i].Set && hasIntervals(column) && bytes.Equal(message.Values[i], pgtext.Append(nil, column.Type, r[i], nil)) {
				message.Values[i] = pgtext.AppendISOInterval(nil, column.Type, r[i])
			}
		}
		dst, _ = message.Encode(dst) // it has as many fields as the decoded one
		return dst
	}, nil
}

func isBinary(command *syntax.SessionCommand) bool {
	return slices.ContainsFunc(command.Options, func(o syntax.Property) bool {
		return o.Name.Text == "FORMAT" && strings.EqualFold(o.Value, "binary")
	})
}
