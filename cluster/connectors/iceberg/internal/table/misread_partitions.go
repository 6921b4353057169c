package table

// For some bounds in a filter, DuckDB computes another partition than the specification does, and skips the one that has the rows:
//   - 1.5 rounds a timestamp before 1970 up to its day or month, and not down.
//   - 2.0 truncates only the lower 64 bits of a decimal.
//
// A file's partition must be the specification's, so the table can only warn.

import (
	"fmt"
	"strings"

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

func (t *Table) warnOfWideDecimals() {
	const digitsIn64Bits = 18
	for _, p := range t.partitioner.Spec.Fields {
		_, source, _ := iceberg.Schema{Fields: t.fields}.Path(p.SourceID)
		if strings.HasPrefix(p.Transform, "truncate") && source.Type.Kind == iceberg.Decimal && source.Type.Precision > digitsIn64Bits {
			t.Ledger.Warn("wide "+p.Name, fmt.Sprintf("is partitioned by truncate(%.100s), where DuckDB 2.0 can miss rows if a query filters by a "+
				"number of more than %d digits: there, first run SET disabled_optimizers = 'filter_pushdown'; or choose partitions by bucket, "+
				"and build it again", source.Name, digitsIn64Bits))
		}
	}
}
