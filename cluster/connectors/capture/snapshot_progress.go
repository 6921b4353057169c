package capture

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/connect"
)

// tableScan counts the rows of one table in a snapshot. The source's goroutine writes it while the runner reads it.
type tableScan struct {
	name      Name
	estimated int64
	resumed   bool

	rows          atomic.Int64
	started, done atomic.Bool
}

// publishScans replaces the progress of the previous snapshot.
func (s *source) publishScans(names []Name) []*tableScan {
	scans := make([]*tableScan, len(names))
	for i, n := range names {
		scans[i] = &tableScan{name: n}
		if p := s.tables.of(n); p.table != nil {
			scans[i].estimated, scans[i].resumed = p.table.EstimatedRows, p.cursor != nil
		}
	}
	s.scans.Store(&scans)
	return scans
}

// SnapshotProgress implements connect.SnapshotReporter.
func (s *source) SnapshotProgress() []connect.TableProgress {
	scans := s.scans.Load()
	if scans == nil {
		return nil
	}
	all := make([]connect.TableProgress, len(*scans))
	for i, t := range *scans {
		state := connect.TableWaiting
		if t.done.Load() {
			state = connect.TableDone
		} else if t.started.Load() {
			state = connect.TableReading
		}
		all[i] = connect.TableProgress{Table: t.name.String(), State: state, Rows: t.rows.Load(), EstimatedRows: t.estimated, Resumed: t.resumed}
	}
	return all
}
