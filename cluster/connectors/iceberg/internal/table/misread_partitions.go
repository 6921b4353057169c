package table

// DuckDB 1.5 rounds a timestamp before 1970 up to its day or month, where the specification rounds down. With such a bound in a filter, it
// skips the partition that has the rows. A file's partition must be the specification's, so the table can only warn.

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

func (t *Table) warnOfEarlyTimes(added []written) {
	spec := t.partitioner.Spec
	var values cell.Value
	for i, p := range spec.Fields {
		_, source, _ := iceberg.Schema{Fields: t.fields}.Path(p.SourceID)
		if p.Transform != "day" && p.Transform != "month" || source.Type.Kind == iceberg.Date {
			continue
		}
		for _, f := range added {
			if values.Decode([]byte(f.partition.values)); f.isData && f.partition.spec == spec.ID && values.Part(i).Int < 0 {
				t.Ledger.Warn("early "+p.Name, fmt.Sprintf("has times before 1970 in %s(%.100s), which DuckDB 1.5 can miss if a query filters by "+
					"such a time: there, first run SET disabled_optimizers = 'filter_pushdown'; or choose partitions by year or hour, and build "+
					"it again", p.Transform, source.Name))
				break
			}
		}
	}
}
