package capture

// MariaDB logs the changes of an XA transaction when it is prepared, and a view has them only once it is committed. So a snapshot misses
// the transactions that span it. A table keeps its view's position, across restarts, until all of those have ended.

import (
	"context"
)

// PreparedLogger is a Database whose views may lack changes that precede them in the log.
type PreparedLogger interface {
	ViewsMissPrepared() bool
}

// unknownView is the syncState.ViewAt of an earlier release's snapshot.
const unknownView = 1

func (s *source) viewsMissPrepared() bool {
	db, ok := s.db.(PreparedLogger)
	return ok && db.ViewsMissPrepared()
}

func (s *source) noteView(ctx context.Context, n Name, at uint64) error {
	if !s.viewsMissPrepared() || at <= s.tables[n].ViewAt {
		return nil
	}
	s.tables[n].ViewAt = at
	return s.save(ctx, n)
}

// ViewAt returns the position of a table's last snapshot, or 0 if no open transaction is older.
func (l *Log) ViewAt(n Name) uint64 { return l.s.tables[n].ViewAt }

// PreparedEnded reports that all transactions have ended that were prepared before this call of Follow.
func (l *Log) PreparedEnded(ctx context.Context) error {
	for n, p := range l.s.tables {
		if p.ViewAt == 0 {
			continue
		}
		p.ViewAt = 0
		if err := l.s.save(ctx, n); err != nil {
			return err
		}
	}
	return nil
}
