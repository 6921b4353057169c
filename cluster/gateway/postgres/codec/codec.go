package codec

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The format codes of the protocol.
const (
	Text   int16 = 0
	Binary int16 = 1
)

// Codec converts the values of one statement.
type Codec struct {
	Zone *time.Location // nil: UTC
	// ISOIntervals is IntervalStyle iso_8601, for the text of intervals and their arrays. Either style is read.
	ISOIntervals bool
	// Catalog is called for the text of regclass and similar types.
	Catalog func() *pgcatalog.Catalog
}

const nullLength = math.MaxUint32

// AppendField appends the length of a value, and the value.
func (c Codec) AppendField(dst []byte, t row.Type, v row.Value, format int16) []byte {
	dst = binary.BigEndian.AppendUint32(dst, nullLength)
	if !v.Set {
		return dst
	}
	start := len(dst)
	if format == Binary {
		dst = c.appendBinary(dst, t, pgcatalog.Describe(t), v)
	} else {
		dst = c.AppendText(dst, t, v)
	}
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

// AppendText appends the text of a value that is not NULL.
func (c Codec) AppendText(dst []byte, t row.Type, v row.Value) []byte {
	switch {
	case pgcatalog.IsReference(t):
		return append(dst, c.Catalog().FormatReference(t, uint32(v.Num))...)
	case isNestedArray(t):
		return append(dst, pgtext.JSON(t, v, c.Zone)...)
	case c.ISOIntervals && (t.Kind == row.Interval || t.Kind == row.Array && t.Element.Kind == row.Interval):
		return pgtext.AppendISOInterval(dst, t, v)
	case t.Kind == row.Array && pgcatalog.IsReference(*t.Element):
		names := v.Parts()
		for i, oid := range names {
			if oid.Set {
				names[i] = row.FromText(c.Catalog().FormatReference(*t.Element, uint32(oid.Num)))
			}
		}
		t, v = row.ArrayOf(row.Of(row.Varchar)), row.Pack(names...)
	}
	return pgtext.Append(dst, t, v, c.Zone)
}

func isNestedArray(t row.Type) bool { return t.Kind == row.Array && t.Element.Kind == row.Array }

// Decode reads a parameter; nil is NULL. The error is a *syntax.Error with a SQLSTATE.
func (c Codec) Decode(t row.Type, b []byte, format int16) (row.Value, error) {
	switch {
	case b == nil:
		return row.Value{}, nil
	case format == Binary:
		return coded(c.decodeBinary(t, pgcatalog.Describe(t), b))
	}
	return coded(c.parse(t, string(b)))
}

// coded makes an error a *syntax.Error with a SQLSTATE.
func coded(v row.Value, err error) (row.Value, error) {
	if _, ok := errors.AsType[*syntax.Error](err); ok || err == nil {
		return v, err
	}
	if reason, ok := errors.AsType[*pgtext.Error](err); ok {
		return v, invalid(reason.Code, reason.Error())
	}
	return v, invalid("22P02", err.Error())
}

func invalid(code, reason string) error { return &syntax.Error{Code: code, Message: reason} }

func (c Codec) parse(t row.Type, s string) (row.Value, error) {
	switch {
	case !utf8.ValidString(s):
		return row.Value{}, invalid("22021", "it is not UTF-8")
	case pgcatalog.IsReference(t):
		oid, err := c.Catalog().ParseReference(t, s)
		return row.FromInt(int64(oid)), err
	case isNestedArray(t):
		document, err := pgtext.Parse(row.Of(row.JSON), s, c.Zone)
		if err != nil {
			return row.Value{}, err
		}
		return pgtext.FromJSON(t, document.Text, c.Zone)
	}
	return pgtext.Parse(t, s, c.Zone)
}
