package format

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// BuiltIn returns JSON, DELIMITED, KAFKA and NONE. The caller owns the map.
func BuiltIn() Formats {
	return Formats{"JSON": jsonFormat{}, "DELIMITED": delimited{}, "KAFKA": kafka{}, "NONE": none{}}
}

// none is the format for keys that are not read.
type none struct{}

var errHasColumns = errors.New("the format NONE carries no columns; leave them out, or use KAFKA or JSON")

func (none) Reader(s Spec, _ []int) (Reader, error) {
	if len(s.Columns) > 0 {
		return nil, errHasColumns
	}
	return func([]byte, row.Row) error { return nil }, nil
}

func (none) Writer(s Spec) (Writer, error) {
	if len(s.Columns) > 0 {
		return nil, errHasColumns
	}
	return func(dst []byte, _ row.Row) ([]byte, error) { return dst, nil }, nil
}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
func (jsonFormat) ReportsDayFirst() {}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
func (delimited) ReportsDayFirst() {}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
func (kafka) ReportsDayFirst() {}
