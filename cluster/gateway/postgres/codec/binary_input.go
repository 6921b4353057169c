package codec

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errMalformed  = invalid("22P03", "its binary format is malformed")
	errTimeRange  = invalid("22008", "it is out of range: years are from 1 to 9999")
	errNumeric    = invalid("22003", "it is not finite, or has too many digits")
	errDimensions = invalid("0A000", "an array has one dimension")
	errLargeArray = invalid("54000", "the array is too large")
)

func (c Codec) decodeBinary(t row.Type, wire pgcatalog.WireType, b []byte) (row.Value, error) {
	if wire.Size > 0 && len(b) != int(wire.Size) && wire.OID != pgtype.NameOID {
		return row.Value{}, errMalformed
	}
	switch wire.OID {
	case pgtype.BoolOID:
		return row.FromBool(b[0] != 0), nil
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float8OID: // a DOUBLE is held as its bits
		return row.FromInt(signed(b)), nil
	case pgtype.Float4OID:
		return row.FromFloat(float64(math.Float32frombits(binary.BigEndian.Uint32(b)))), nil
	case pgtype.NumericOID:
		text, err := numericText(b)
		if err != nil {
			return row.Value{}, err
		}
		return c.parse(t, text)
	case pgtype.ByteaOID:
		return row.FromText(string(b)), nil
	case pgtype.DateOID:
		if v := row.FromInt(signed(b)); row.IsInfinite(row.Date, v) {
			return v, nil
		}
		return timeValue(t, row.FromInt(signed(b)+epochDays))
	case pgtype.TimeOID:
		return timeValue(t, row.FromMicros(signed(b)))
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		if n := signed(b); n == math.MaxInt64 || n == math.MinInt64 {
			return row.Infinity(row.Timestamp, n), nil
		}
		return timeValue(t, row.FromInt(epochMs).AddMicros(signed(b)))
	case pgtype.IntervalOID:
		return intervalValue(signed(b[12:]), signed(b[8:12]), signed(b[:8]))
	case moneyOID:
		return c.parse(t, moneyText(signed(b)))
	case pgtype.InetOID, pgtype.CIDROID:
		text, ok := addressText(b)
		if !ok {
			return row.Value{}, errMalformed
		}
		return c.parse(t, text)
	case pgtype.QCharOID:
		b = bytes.TrimRight(b, "\x00")
	case pgtype.UUIDOID:
		return row.FromText(uuid.UUID(b).String()), nil
	case pgtype.JSONBOID:
		if len(b) == 0 || b[0] != jsonbVersion {
			return row.Value{}, errMalformed
		}
		return c.parse(t, string(b[1:]))
	case pgtype.RecordOID:
		return row.Value{}, invalid("0A000", "a record cannot be a parameter")
	}
	switch t.Kind {
	case row.BigInt: // oid and its like
		return row.FromInt(int64(binary.BigEndian.Uint32(b))), nil
	case row.Array:
		return c.decodeArray(*t.Element, b)
	}
	return c.parse(t, string(b))
}

// signed reads a big-endian integer of one to eight bytes.
func signed(b []byte) int64 {
	n := int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return n
}

// The first days of the years 1 and 10000, counted from 1970.
const firstDay, endDay = -719162, 2932897

func timeValue(t row.Type, v row.Value) (row.Value, error) {
	from, to := int64(firstDay), int64(endDay)
	switch t.Kind {
	case row.Time:
		from, to = 0, dayMs
	case row.Timestamp:
		from, to = from*dayMs, to*dayMs
	}
	if v.Int() < from || v.Int() >= to {
		return row.Value{}, errTimeRange
	}
	return v, nil
}

func intervalValue(months, days, microseconds int64) (row.Value, error) {
	const most = math.MaxInt64 / 1000 * 1000
	if microseconds < -most || microseconds > most {
		return row.Value{}, invalid("22008", "the interval is out of range")
	}
	return row.FromInterval(months, days, 0).AddMicros(microseconds), nil
}

const maxArrayBytes = 16 << 20

// decodeArray reads the number of dimensions, a flag, the OID of the elements, the length and the lower bound of each dimension,
// and the elements.
func (c Codec) decodeArray(element row.Type, b []byte) (row.Value, error) {
	wire := pgcatalog.Describe(element)
	switch {
	case len(b) < 12 || binary.BigEndian.Uint32(b[8:]) != wire.OID:
		return row.Value{}, errMalformed
	case signed(b[:4]) == 0 && len(b) == 12:
		return row.Pack(), nil
	case signed(b[:4]) != 1 || len(b) < 20:
		return row.Value{}, errDimensions
	}
	var packed []byte
	count, b := signed(b[12:16]), b[20:]
	for ; len(b) >= 4; count-- {
		size, rest := signed(b[:4]), b[4:]
		if size < -1 || size > int64(len(rest)) {
			return row.Value{}, errMalformed
		}
		var v row.Value
		if size >= 0 {
			var err error
			if v, err = c.decodeBinary(element, wire, rest[:size]); err != nil {
				return row.Value{}, err
			}
		}
		if packed, b = row.AppendPacked(packed, v), rest[max(size, 0):]; len(packed) > maxArrayBytes {
			return row.Value{}, errLargeArray
		}
	}
	if count != 0 || len(b) > 0 {
		return row.Value{}, errMalformed
	}
	return row.FromText(string(packed)), nil
}
