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
)

const mayHaveGoneBack = "the database has restarted or changed, and its log does not prove that it has kept all that was read"

// dismissAndVerify keeps that order, because a pending --dismiss was not meant for the doubts that this task attempt raises.
func (s *source) dismissAndVerify(ctx context.Context) (incarnation string, err error) {
	if err := s.dismiss(ctx); err != nil {
		return "", err
	}
	return s.verifyLog(ctx)
}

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
			// The comparison could not tell the dismissed differences from those of a restore.
			p.Tolerated = false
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

// doubtWarning is for the connector's status, and for readers.
func (s *source) doubtWarning(n Name, p *progress) string {
	switch _, there := s.ids[n]; {
	case there && p.Doubted:
		return s.unsettledWarning(n, p)
	case there && p.UncheckedMs != 0:
		command := s.command(n.String())
		remedy := "run " + command + " --truncate"
		if !s.truncates() {
			remedy = "empty its copies, and then run " + command
		}
		return fmt.Sprintf("table %q may differ from its topic: %s, and a comparison cannot tell (%s); if the database was restored or has "+
			"failed over, %s; otherwise run %s --dismiss", n, mayHaveGoneBack, p.Compared.Detail, remedy, command)
	}
	return ""
}
