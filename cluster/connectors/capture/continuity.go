package capture

// A server can go back to an earlier state only while it is down, or by a failover. So a task attempt asks two questions:
//
//	is it the server process that was last read?    yes: go on
//	does its log prove all that the topics have?    yes: go on; it contradicts them: fail; else: compare each table now, and warn meanwhile
//
// Invariant: the server's incarnation is stored only after the doubts that it has raised are durable.

import (
	"context"
	"fmt"
	"time"
)

// uncheckedWarningTime is how long the status names a doubted table that cannot be compared. Most restarts of a server lose nothing, and
// no comparison would ever end that warning.
const uncheckedWarningTime = time.Hour

const mayHaveGoneBack = "the database has restarted or changed, and its log does not prove that it has kept all that was read"

// verifyLog checks the stored LastRead, and returns the server's incarnation. saveOpened stores its doubts.
func (s *source) verifyLog(ctx context.Context) (incarnation string, err error) {
	db, ok := s.db.(Verifier)
	if !ok {
		return "", nil
	}
	if incarnation, err = db.Incarnation(ctx); err != nil {
		return "", fmt.Errorf("ask when the server has started: %w", err)
	}
	proven := false
	if last := s.earlier.last; last != nil {
		if proven, err = db.Verify(ctx, *last, s.at.At[0]); err != nil {
			return "", err
		}
	}
	if incarnation != s.earlier.incarnation && (!proven || s.earlier.beyond) && s.comparer != nil {
		s.doubtTables()
	}
	return incarnation, nil
}

func (s *source) doubtTables() {
	for n := range s.ids {
		if p := s.tables[n]; p != nil && p.covers() && !p.Unverified { // the comparison after an upgrade is stricter
			p.Doubted, p.unsaved, s.flushDeadline = true, true, s.task.Now().Add(flushPatience)
		}
	}
}

// newlyDoubted reports whether this task attempt has yet to compare a doubted table.
func (p *progress) newlyDoubted() bool { return p.Doubted && p.unsettledRounds == 0 }

// endDoubt belongs to a comparison that has ended without a transient failure.
func (p *progress) endDoubt(checked bool) {
	if checked {
		p.UncheckedMs = 0
	} else if p.Doubted {
		p.UncheckedMs = p.Compared.EndedMs
	}
	p.Doubted = false
}

// doubtWarning is for the connector's status. A zero time means that it does not expire.
func (s *source) doubtWarning(n Name, p *progress) (text string, until time.Time) {
	switch _, there := s.ids[n]; {
	case there && p.Doubted:
		return s.unsettledWarning(n, p), time.Time{}
	case there && p.UncheckedMs != 0:
		return fmt.Sprintf("table %q cannot be compared with its topic, but %s: if it was restored or has failed over, run %s --truncate "+
				"(--dismiss only clears this warning)", n, mayHaveGoneBack, s.command(n.String())),
			time.UnixMilli(p.UncheckedMs).Add(uncheckedWarningTime)
	}
	return "", time.Time{}
}
