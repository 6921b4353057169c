package mysql

// The changes of an XA transaction are logged when it is prepared. A rollback is therefore a gap, and so is the commit of one that was
// prepared before a snapshot. After a restart, the time and the tables of a prepared transaction are unknown. So that this seldom matters,
// the stream asks the server for the prepared ones after a snapshot, and tells the Log when those have ended.

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

const (
	// maxPrepared bounds the XA transactions that are remembered.
	maxPrepared = 10_000
	// commitLag is how long the log and the storage engine are taken to disagree about a transaction.
	commitLag = time.Second
)

// prepared is an XA transaction. The zero value is an unknown one.
type prepared struct {
	at     uint64
	tables map[capture.Name]bool
}

func (p prepared) mayChange(n capture.Name) bool { return p.tables == nil || p.tables[n] }

// preparedWatch waits for the XA transactions that may span a snapshot.
type preparedWatch struct {
	due  time.Time       // when to ask for them; zero: there are none
	open map[string]bool // nil before that
	end  uint64          // all others have ended before this position
}

// ViewsMissPrepared implements capture.PreparedLogger. On MySQL, a view's lock waits for the prepared transactions.
func (d *database) ViewsMissPrepared() bool { return d.mariadb }

func (s *stream) beginXA() {
	if s.d.prepared == nil || s.d.followed != s.point.At {
		s.d.prepared = map[string]prepared{}
	}
	for n := range s.log.Tables {
		if s.log.ViewAt(n) > 0 {
			s.watch.due = s.d.task.Now().Add(commitLag)
		}
	}
}

func (s *stream) xa(ctx context.Context, verb, sql string) error {
	all := tokens(sql)
	id, _ := strings.CutSuffix(strings.ToLower(strings.Join(all[min(2, len(all)):], "")), "onephase")
	if verb == "END" && len(s.d.prepared) < maxPrepared {
		s.d.prepared[id] = prepared{s.point.At, maps.Clone(s.taken)}
	}
	if verb != "COMMIT" && verb != "ROLLBACK" {
		return nil
	}
	p := s.d.prepared[id]
	delete(s.d.prepared, id)
	if delete(s.watch.open, id); verb == "ROLLBACK" {
		return s.rolledBack(ctx, p.tables)
	}
	g := capture.Gap{Why: "its snapshot may lack an XA transaction that was prepared before it", Removed: true}
	return s.gapWhere(ctx, g, func(n capture.Name) bool { return p.at < s.log.ViewAt(n) && p.mayChange(n) })
}

// recoverXA lists the prepared transactions of the whole server, by the IDs that they have in the log.
func (d *database) recoverXA() (ids []string, _ error) {
	a, err := d.control.ask("XA RECOVER")
	for i := range a {
		id := a.text(i, 3)
		global := min(len(id), max(0, int(a.number(i, 1))))
		ids = append(ids, fmt.Sprintf("x'%x',x'%x',%s", id[:global], id[global:], a.text(i, 0)))
	}
	return ids, err
}

// watchPrepared runs between transactions.
func (s *stream) watchPrepared(ctx context.Context) error {
	w := &s.watch
	if w.due.IsZero() || s.d.task.Now().Before(w.due) {
		return nil
	}
	if w.open == nil {
		ids, err := s.d.recoverXA()
		if code(err) != 0 { // the server refuses it, so each unknown commit stays a gap
			w.due = time.Time{}
			return nil
		} else if err != nil {
			return fmt.Errorf("list the prepared XA transactions: %w", err)
		}
		w.open = map[string]bool{}
		for _, id := range ids {
			w.open[id] = true
		}
		if w.end, err = s.d.End(ctx, true); err != nil {
			return err
		}
	}
	if len(w.open) > 0 || s.point.At < w.end {
		return nil
	}
	w.due = time.Time{}
	return s.log.PreparedEnded(ctx)
}
