package debezium

import (
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// OnInfinite sets the function that is asked before an infinite date or timestamp is read. Its error makes the record unreadable, as it
// is for release 0.3.0. Call it before Reader.
func (f *Format) OnInfinite(allowed func() error) { f.infinite = allowed }

func (f *Format) checkInfinite(columns []row.Column, slots []int, r row.Row) error {
	for i, slot := range slots {
		if slot >= 0 && f.infinite != nil && micros.HasInfinity(&columns[i].Type, r[slot]) {
			if err := f.infinite(); err != nil {
				return format.Misfit(columns[i].Name, columns[i].Type, err)
			}
		}
	}
	return nil
}
