package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// kafka is one value as Kafka's serializers write it: numbers in big-endian bytes, and text unchanged.
type kafka struct{}

// widthOf returns the size of a value in bytes, or 0 for text.
func widthOf(k row.Kind) int {
	switch k {
	case row.Boolean:
		return 1
	case row.Int, row.Date, row.Time:
		return 4
	case row.BigInt, row.Double, row.Timestamp:
		return 8
	}
	return 0
}

func (kafka) check(s Spec) error {
	setting := "VALUE_FORMAT"
	if s.IsKey {
		setting = "KEY_FORMAT"
	}
	if len(s.Columns) > 1 {
		return fmt.Errorf("the format KAFKA carries one column, not %d; use %s = 'JSON'", len(s.Columns), setting)
	}
	if c := s.Columns[0]; c.Type.Nested() {
		return fmt.Errorf("the format KAFKA cannot carry the %s %s; use %s = 'JSON'", c.Type.Kind, c.Name, setting)
	}
	return nil
}

func (k kafka) Reader(s Spec, slots []int) (Reader, error) {
	if len(s.Columns) == 0 {
		return none{}.Reader(s, nil)
	}
	if err := k.check(s); err != nil {
		return nil, err
	}
	c, slot := s.Columns[0], slots[0]
	if slot < 0 {
		return none{}.Reader(Spec{}, nil)
	}
	width := widthOf(c.Type.Kind)
	parsed := slices.Contains([]row.Kind{row.Decimal, row.Numeric, row.Interval, row.JSON}, c.Type.Kind)
	return func(b []byte, dst row.Row) (err error) {
		switch {
		case parsed:
			dst[slot], err = fromText(&c.Type, string(b))
		case width == 0:
			dst[slot] = row.FromText(string(b))
		case len(b) != width:
			err = fmt.Errorf("it has %d bytes, and the format KAFKA wants %d; what is written as text is read by the format JSON", len(b), width)
		case width == 8:
			dst[slot] = row.Value{Num: binary.BigEndian.Uint64(b), Set: true}
		case width == 4:
			dst[slot] = row.FromInt(int64(int32(binary.BigEndian.Uint32(b))))
		case b[0] > 1:
			err = errNoBit
		default:
			dst[slot] = row.FromBool(b[0] == 1)
		}
		if err != nil {
			return Misfit(c.Name, c.Type, err)
		}
		return nil
	}, nil
}

var errNoBit = errors.New("its byte is neither 0 nor 1")

func (k kafka) Writer(s Spec) (Writer, error) {
	if len(s.Columns) == 0 {
		return none{}.Writer(s)
	}
	if err := k.check(s); err != nil {
		return nil, err
	}
	width := widthOf(s.Columns[0].Type.Kind)
	return func(dst []byte, r row.Row) ([]byte, error) {
		switch width {
		case 1:
			return append(dst, byte(r[0].Num)), nil
		case 4:
			return binary.BigEndian.AppendUint32(dst, uint32(r[0].Num)), nil
		case 8:
			return binary.BigEndian.AppendUint64(dst, s.Canonical(0, r[0]).Num), nil
		}
		if t := s.Columns[0].Type; t.Kind == row.Interval && r[0].Set {
			return row.AppendText(dst, t, r[0]), nil
		}
		return append(dst, r[0].Text...), nil
	}, nil
}
