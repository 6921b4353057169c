package codec

import (
	"encoding/binary"
	"math"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	dayMs = 24 * 60 * 60 * 1000
	// epochDays is 2000-01-01, from which the binary formats count.
	epochDays    = 10957
	epochMs      = epochDays * dayMs
	jsonbVersion = 1
)

func (c Codec) appendBinary(dst []byte, t row.Type, wire pgcatalog.WireType, v row.Value) []byte {
	if t.Kind == row.Varchar {
		v.Text = t.Rules.Printed(v.Text)
	}
	switch wire.OID {
	case moneyOID:
		return appendMoney(dst, v.Text)
	case pgtype.InetOID, pgtype.CIDROID:
		return appendAddress(dst, v.Text, wire.OID == pgtype.CIDROID)
	case pgtype.Float4OID:
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(v.Float())))
	case pgtype.NumericOID:
		return appendNumeric(dst, v.Text)
	case pgtype.DateOID:
		if row.IsInfinite(row.Date, v) {
			return appendInteger(dst, v.Int(), 4)
		}
		return appendInteger(dst, v.Int()-epochDays, 4)
	case pgtype.TimeOID:
		return appendInteger(dst, v.Micros(), 8)
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		if row.IsInfinite(row.Timestamp, v) {
			return appendInteger(dst, math.MaxInt64^(v.Int()>>63), 8) // the greatest or the least number
		}
		return appendInteger(dst, v.Micros()-epochMs*1000, 8)
	case pgtype.IntervalOID:
		months, days, _ := v.Interval()
		return appendInteger(appendInteger(appendInteger(dst, v.Micros(), 8), days, 4), months, 4)
	case pgtype.QCharOID:
		return append(dst, (v.Text + "\x00")[0])
	case pgtype.UUIDOID:
		id, err := uuid.Parse(v.Text)
		if err != nil {
			id = uuid.Nil
		}
		return append(dst, id[:]...)
	case pgtype.JSONBOID:
		return c.AppendText(append(dst, jsonbVersion), t, v)
	}
	switch t.Kind {
	case row.Boolean, row.Int, row.BigInt, row.Double:
		return appendInteger(dst, v.Int(), int(wire.Size))
	case row.Array:
		return c.appendArray(dst, t, v)
	case row.Struct:
		return c.appendRecord(dst, t, v.Parts())
	}
	return append(dst, v.Text...)
}

func appendInteger(dst []byte, n int64, size int) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(n)<<(64-8*size))[:len(dst)+size]
}

func (c Codec) appendArray(dst []byte, t row.Type, v row.Value) []byte {
	count, hasNull, lowerBound := 0, 0, 1
	for e, rest, ok := row.Next(v.Text); ok; e, rest, ok = row.Next(rest) {
		if count++; !e.Set {
			hasNull = 1
		}
	}
	if pgtext.IsVector(t) {
		lowerBound = 0
	}
	dimensions := min(count, 1)
	header := []int{dimensions, hasNull, int(pgcatalog.Describe(*t.Element).OID), count, lowerBound}
	for _, n := range header[:3+2*dimensions] {
		dst = binary.BigEndian.AppendUint32(dst, uint32(n))
	}
	for e, rest, ok := row.Next(v.Text); ok; e, rest, ok = row.Next(rest) {
		dst = c.AppendField(dst, *t.Element, e, Binary)
	}
	return dst
}

func (c Codec) appendRecord(dst []byte, t row.Type, fields row.Row) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(fields)))
	for i, field := range fields {
		dst = binary.BigEndian.AppendUint32(dst, pgcatalog.Describe(t.Fields[i].Type).OID)
		dst = c.AppendField(dst, t.Fields[i].Type, field, Binary)
	}
	return dst
}
