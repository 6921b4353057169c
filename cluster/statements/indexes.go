package statements

import (
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/sql"
)

// newIndexes gives the indexes of all tables the disk space of one query.
func (e *Engine) newIndexes() *scan.Indexes {
	tables := func() (all []sql.Source) {
		c, _ := e.catalog()
		for _, s := range c.sources {
			if s.Table {
				all = append(all, s.Source)
			}
		}
		return all
	}
	return &scan.Indexes{
		States: e.ports.States, Port: e.ports.Port, Who: engineCaller, Tables: tables,
		MaxBytes: e.config.Limits.StateBytes, Logger: e.ports.Logger, Placement: e.placement, Fence: e.ports.Fence,
	}
}
