package schemaformat

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const dayMs = 24 * 60 * 60 * 1000

type conversion func(row.Value) (row.Value, error)

func unchanged(v row.Value) (row.Value, error) { return v, nil }

// withNanos returns a time to the nearest microsecond within its millisecond, which a column without microseconds reads.
func withNanos(ms, ns int64) row.Value {
	whole := floorDiv(ns, 1e6)
	return row.FromInt(ms + whole).AddMicros(min((ns-whole*1e6+500)/1000, 999))
}

func isWhole(k row.Kind) bool { return k == row.Int || k == row.BigInt }
func isNumber(k row.Kind) bool {
	return isWhole(k) || k == row.Double || k == row.Decimal || k == row.Numeric
}
func isMoment(k row.Kind) bool { return k == row.Date || k == row.Time || k == row.Timestamp }
func isText(k row.Kind) bool   { return k == row.Varchar || k == row.Bytes }

// writtenAsText reports whether a derived Avro or Protobuf schema has a kind as a string, because no other type holds it exactly.
func writtenAsText(k row.Kind) bool { return k == row.Numeric || k == row.Interval || k == row.JSON }

// holdsJSON reports whether a kind can read a nested value as its JSON.
func holdsJSON(k row.Kind) bool { return k == row.Varchar || k == row.JSON }

// convert converts a value that is not NULL to another type, if the conversion is unambiguous. A value that the type cannot hold
// is an error.
func convert(from, to row.Type) (conversion, bool) {
	a, b := from.Kind, to.Kind
	switch {
	case from.Equal(to) && a != row.Decimal, isText(a) && isText(b), b == row.BigInt && (a == row.Int || isMoment(a)):
		return unchanged, true
	case a == row.BigInt && b == row.Timestamp:
		return unchanged, true
	case a == row.Date && b == row.Timestamp:
		return func(v row.Value) (row.Value, error) {
			if row.IsInfinite(a, v) {
				return row.Infinity(b, v.Int()), nil
			}
			return row.FromInt(v.Int() * dayMs), nil
		}, true
	case isWhole(a) && isMoment(b):
		return func(v row.Value) (row.Value, error) { return row.ParseCount(b, strconv.FormatInt(v.Int(), 10)) }, true
	case a == row.Varchar && !to.Nested(), a == row.Decimal && isNumber(b):
		return func(v row.Value) (row.Value, error) {
			if strings.TrimSpace(v.Text) == "" {
				return row.Value{}, nil
			}
			return row.ParseText(to, v.Text)
		}, true
	case b == row.Varchar, isNumber(a) && isNumber(b), a == row.Timestamp && b == row.Date:
		return func(v row.Value) (row.Value, error) {
			var room [48]byte
			return row.ParseText(to, string(row.AppendText(room[:0], from, v)))
		}, true
	}
	return nil, false
}

func cannotBe(n *node) error {
	if n.t.Kind == row.Unknown {
		return errors.New("its type in the schema is not supported")
	}
	return fmt.Errorf("the schema has it as %s", n.t.Kind)
}

// scalarDecoder reads a scalar as a value of type t.
func scalarDecoder(n *node, t row.Type) (decoder, error) {
	change, ok := convert(n.t, t)
	if n.read == nil || !ok {
		return nil, cannotBe(n)
	}
	truncates := isMoment(n.t.Kind) && !t.Micros
	formed := n.t.Kind != row.Decimal || isNumber(t.Kind)
	return func(c *cursor) (v row.Value, err error) {
		if v = n.read(c); c.err != nil {
			return row.Value{}, c.err
		}
		if truncates {
			v.Text = ""
		}
		if !formed {
			if v, err = row.ParseText(n.t, v.Text); err != nil {
				return v, err
			}
		}
		return change(v)
	}, nil
}

// asText reads a nested value into a VARCHAR or JSON, as its JSON.
func asText(n *node, to row.Type, b *budget, compile func(*node, row.Type) (decoder, error)) (decoder, error) {
	t, err := b.natural(n, nil)
	if err != nil {
		return nil, err
	}
	read, err := compile(n, t)
	return func(c *cursor) (row.Value, error) {
		v, err := read(c)
		if err != nil {
			return v, err
		}
		return row.ParseText(to, string(row.AppendJSON(nil, t, v)))
	}, err
}

// scalarEncoder writes values of type t, which are not NULL. It rejects types that would lose their fraction or their meaning.
func scalarEncoder(n *node, t row.Type) (encoder, error) {
	a, b := t.Kind, n.t.Kind
	fits := a == b || isWhole(a) && (isNumber(b) || isMoment(b)) || isNumber(a) && b == row.Double || a == row.Timestamp && b == row.BigInt
	switch {
	case a == row.Unknown:
		return func(dst []byte, _ row.Value) ([]byte, error) { return dst, errNull }, nil
	case a == row.Decimal && t.Scale == 0 && isWhole(b), writtenAsText(a) && b == row.Varchar && n.write != nil:
	case n.write == nil || !fits:
		return nil, cannotBe(n)
	case b == row.Decimal && t.Scale > n.t.Scale:
		return nil, fmt.Errorf("the schema has only %d digits after its point", n.t.Scale)
	case t.Equal(n.t):
		return n.write, nil
	}
	change, _ := convert(t, n.t)
	return func(dst []byte, v row.Value) ([]byte, error) {
		v, err := change(v)
		if err != nil {
			return dst, err
		}
		return n.write(dst, v)
	}, nil
}

// rowEncoder writes the fields of a record, a message or an object.
type rowEncoder func(dst []byte, r row.Row) ([]byte, error)

// ofStruct writes a STRUCT of n fields.
func (write rowEncoder) ofStruct(n int) encoder {
	return func(dst []byte, v row.Value) ([]byte, error) {
		parts, packed := make(row.Row, n), v.Text
		for i := range parts {
			parts[i], packed, _ = row.Next(packed)
		}
		return write(dst, parts)
	}
}

// ofSpec writes the rows of s.
func (write rowEncoder) ofSpec(s format.Spec) format.Writer {
	return func(dst []byte, r row.Row) ([]byte, error) {
		for i := 0; s.IsKey && i < len(r); i++ {
			if v := s.Canonical(i, r[i]); v != r[i] {
				r = append(row.Row(nil), r...)
				r[i] = v
			}
		}
		return write(dst, r)
	}
}

// alone writes the single column of a row as the whole record.
func (write encoder) alone(c row.Column) rowEncoder {
	return func(dst []byte, r row.Row) ([]byte, error) {
		dst, err := write(dst, r[0])
		return dst, misfit("", c, err)
	}
}

// rowDecoder reads the fields of a record or a message into their slots.
type rowDecoder func(c *cursor, dst row.Row) error

// ofStruct reads a STRUCT of n fields.
func (read rowDecoder) ofStruct(n int) decoder {
	return func(c *cursor) (row.Value, error) {
		parts := make(row.Row, n)
		if err := read(c, parts); err != nil {
			return row.Value{}, err
		}
		return row.Pack(parts...), nil
	}
}

// alone reads the whole record as one column.
func (read decoder) alone(column row.Column, slot int) rowDecoder {
	return func(c *cursor, dst row.Row) (err error) {
		dst[slot], err = read(c)
		return misfit("", column, err)
	}
}

// misfit names a column, or with an arrow a field. Nil stays nil.
func misfit(arrow string, c row.Column, err error) error {
	if err == nil {
		return nil
	}
	return format.Misfit(arrow+c.Name, c.Type, err)
}

// inElement is misfit for what an ARRAY or a MAP holds.
func inElement(t row.Type, err error) error {
	return misfit("[…]", row.Column{Type: *t.Element}, err)
}

var errDigits = errors.New("it has more digits than a DECIMAL holds")

// numeral reads the two's complement of a number that has scale digits after its point.
func numeral(c *cursor, b string, scale int64) row.Value {
	for len(b) > 1 && (b[0] == 0 && b[1] < 0x80 || b[0] == 0xff && b[1] >= 0x80) {
		b = b[1:]
	}
	if len(b) > 64 {
		c.fail(errDigits)
		return row.Value{}
	}
	n := new(big.Int).SetBytes([]byte(b))
	if b != "" && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return row.FromText(n.String() + "e" + strconv.FormatInt(-scale, 10))
}

// twosComplement writes the digits of a DECIMAL in as few bytes as they need, but at least size.
func twosComplement(v row.Value, size int) []byte {
	n := v.Unscaled()
	negative := n.Sign() < 0
	if negative {
		n.Not(n)
	}
	b := n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	for i := 0; negative && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b
}

// decimalOf returns the closest DECIMAL type of SQL. A value that does not fit is rejected when it is read.
func decimalOf(precision, scale int) row.Type {
	precision = min(max(precision, 1), row.MaxPrecision)
	return row.Type{Kind: row.Decimal, Precision: precision, Scale: min(max(scale, 0), precision)}
}
