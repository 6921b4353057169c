package postgres

// A logged truncation explains the new files of its table, so the comparison of catalogs passes over whatever else its transaction has
// done to them. That is checked at its commit:
//
//	after TRUNCATE t; INSERT …                     the sign
//	TRUNCATE partition                             the log has rows of the partition, and its file is empty
//	TRUNCATE partition; INSERT …                   the log describes the partition again before an insert
//	SET UNLOGGED; any writes; SET LOGGED           rows are older than their file's catalog entry, or the file is empty

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// reloadWait bounds the wait for a commit to be visible, and for the locks of later transactions.
const reloadWait = 10 * time.Second

// reload is what the current transaction has logged for a table since it truncated it.
type reload struct {
	name     capture.Name
	filled   map[uint32]bool // by leaf
	refilled bool
}

// noteReload takes the relation that was described just before a change, or 0.
func (s *stream) noteReload(n capture.Name, oid, described uint32, op string) {
	switch r := s.reloads[oid]; {
	case op == change.OpTruncate:
		s.reloads[oid] = &reload{name: n, filled: map[uint32]bool{}}
	case r != nil && op == change.OpCreate:
		leaf := cmp.Or(described, oid)
		r.refilled = r.refilled || leaf != oid && r.filled[leaf]
		r.filled[leaf] = true
	}
}

func (s *stream) checkReloads(ctx context.Context) error {
	if len(s.reloads) == 0 {
		return nil
	}
	deadline := time.Now().Add(reloadWait)
	for oid, r := range s.reloads {
		delete(s.reloads, oid)
		whole, err := s.d.isWhollyLogged(ctx, r, formatOID(oid), s.xid, deadline)
		if err == nil && !whole {
			err = s.log.Gap(ctx, r.name, capture.Gap{Why: "a transaction that truncated it may also have made unlogged changes", Removed: true})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reloadedLeaves selects nothing for a plain table that the publication lists by name, which cannot be unlogged.
const reloadedLeaves = `SELECT txid_current_snapshot(), c.oid::regclass, l.oid, CASE WHEN NOT l.xmin = $3::xid THEN 'later'
		WHEN l.oid IN (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock') THEN 'locked'
		WHEN pg_relation_size(l.oid) = 0 AND pg_relation_filenode(l.oid) = l.relfilenode THEN 'empty' ELSE 'filled' END
	FROM pg_class c JOIN pg_class l ON l.relkind = 'r' AND l.oid = ANY (` + withPartitions + `)
	WHERE c.oid = $1 AND NOT EXISTS (SELECT FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
		WHERE r.prrelid = l.oid AND c.relkind = 'r' AND p.pubname = $2)`

// isWhollyLogged leaves the files that a later transaction has altered to the comparison of catalogs.
func (d *database) isWhollyLogged(ctx context.Context, r *reload, oid string, xid uint32, deadline time.Time) (bool, error) {
	policy := backoff.Policy{Min: time.Millisecond, Max: time.Second}
	for attempt := 0; ; attempt++ {
		a, err := d.query(ctx, reloadedLeaves, oid, d.publication, formatOID(xid))
		if err != nil || len(a) == 0 {
			return true, err
		}
		states := map[string]bool{}
		for i := range a {
			state := a.text(i, 3)
			if state == "empty" && r.filled[uint32(a.number(i, 2))] {
				return false, nil
			}
			states[state] = true
		}
		switch readable := visible(a.text(0, 0), xid) && !states["locked"]; {
		case readable && !states["filled"]:
			return true, nil
		case readable && !r.refilled:
			return d.hasNoRewrittenRow(ctx, a.text(0, 1), xid)
		case readable, time.Now().After(deadline):
			return false, nil
		}
		if err := policy.Wait(ctx, attempt); err != nil {
			return false, err
		}
	}
}

// hasNoRewrittenRow scans a table, which costs less than its rows have just cost in the log. A writer overwrites cmin, and sets xmax.
func (d *database) hasNoRewrittenRow(ctx context.Context, table string, xid uint32) (bool, error) {
	a, err := d.query(ctx, `SELECT FROM `+table+` r JOIN pg_class l ON l.oid = r.tableoid WHERE l.xmin = $1::xid AND l.xmax = 0
		AND r.xmin = $1::xid AND r.xmax = 0 AND r.cmin::text::int8 <= l.cmin::text::int8 LIMIT 1`, formatOID(xid))
	return err == nil && len(a) == 0, ctx.Err() // a table that cannot be read is in doubt
}
