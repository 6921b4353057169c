package postgres

// A logged truncation explains the new files of its table, so the comparison of catalogs passes over whatever else its transaction has
// done to them. That is checked at its commit:
//
//	after TRUNCATE t; INSERT …                     the sign
//	TRUNCATE partition                             the log has rows of the partition, and its file is empty
//	TRUNCATE partition; INSERT …                   the log describes the partition again before an insert, and has more rows than the table
//	SET UNLOGGED; any writes; SET LOGGED           rows are older than their file's catalog entry, or the file is empty

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// reloadWait bounds the wait for a commit to be visible, and for the locks of later transactions.
const reloadWait = 10 * time.Second

const lockNotAvailable = "55P03"

var errNotReadable = errors.New("the table is locked, or its commit is not visible yet")

// reload is what the current transaction has logged for a table since it truncated it.
type reload struct {
	name     capture.Name
	filled   map[uint32]bool // by leaf
	refilled bool            // a filled leaf was described again, as after TRUNCATE or ANALYZE
	rows     int64           // inserts minus deletes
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
		r.rows++
	case r != nil && op == change.OpDelete:
		r.rows--
	}
}

func (s *stream) checkReloads(ctx context.Context) error {
	if len(s.reloads) == 0 {
		return nil
	}
	deadline := time.Now().Add(reloadWait)
	for oid, r := range s.reloads {
		delete(s.reloads, oid)
		why, err := s.d.reloadDoubt(ctx, r, formatOID(oid), s.xid, deadline)
		if why != "" {
			err = s.log.Gap(ctx, r.name, capture.Gap{Why: why, Removed: true})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reloadedLeaves selects nothing for a plain table that the publication lists by name, which cannot be unlogged.
const reloadedLeaves = `SELECT txid_current_snapshot(), c.oid::regclass, l.oid, CASE WHEN NOT l.xmin = $3::xid THEN 'later'
		WHEN l.oid IN (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock'
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())) THEN 'locked'
		WHEN pg_relation_size(l.oid) = 0 AND pg_relation_filenode(l.oid) = l.relfilenode THEN 'empty' ELSE 'filled' END,
		EXISTS (SELECT FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
			WHERE r.prrelid = c.oid AND p.pubname = $2 AND to_jsonb(r)->>'prqual' IS NOT NULL)
	FROM pg_class c JOIN pg_class l ON l.relkind = 'r' AND l.oid = ANY (` + withPartitions + `)
	WHERE c.oid = $1 AND NOT EXISTS (SELECT FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
		WHERE r.prrelid = l.oid AND c.relkind = 'r' AND p.pubname = $2)`

// reloadDoubt returns the reason for a gap, or "" if a reload is wholly logged. A table that cannot be read is in doubt.
func (d *database) reloadDoubt(ctx context.Context, r *reload, oid string, xid uint32, deadline time.Time) (string, error) {
	const doubt = "a transaction that truncated it may also have made unlogged changes"
	policy := backoff.Policy{Min: time.Millisecond, Max: time.Second}
	for attempt := 0; ; attempt++ {
		whole, err := d.isWhollyLogged(ctx, r, oid, xid)
		var refusal *pgconn.PgError
		switch {
		case err == nil && whole:
			return "", nil
		case errors.Is(err, errNotReadable), code(err) == lockNotAvailable:
			if time.Now().After(deadline) {
				return doubt, nil
			}
		case code(err) == insufficientPrivilege:
			return doubt + " (to check that, the connector's user needs GRANT SELECT (tableoid, xmin, xmax, cmin) ON " +
				qualified(r.name) + ")", nil
		case err == nil, errors.As(err, &refusal) && refusal.SeverityUnlocalized == "ERROR":
			return doubt, nil
		default: // the connection is lost, and the next attempt gets the transaction again
			return "", err
		}
		if err := policy.Wait(ctx, attempt); err != nil {
			return "", err
		}
	}
}

// isWhollyLogged leaves the files that a later transaction has altered to the comparison of catalogs.
func (d *database) isWhollyLogged(ctx context.Context, r *reload, oid string, xid uint32) (bool, error) {
	a, err := d.queryWithTimeouts(ctx, reloadedLeaves, oid, d.publication, formatOID(xid))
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
	switch filtered := a.yes(0, 4); {
	case !visible(a.text(0, 0), xid) || states["locked"]:
		return false, errNotReadable
	case !states["filled"]:
		return true, nil
	case r.refilled && filtered: // unpublished rows could make up for lost ones
		return false, nil
	}
	return d.hasLoggedRows(ctx, r, a.text(0, 1), xid)
}

// hasLoggedRows scans a table, which costs less than its rows have just cost in the log. A writer overwrites cmin, and sets xmax.
func (d *database) hasLoggedRows(ctx context.Context, r *reload, table string, xid uint32) (bool, error) {
	a, err := d.queryWithTimeouts(ctx, `SELECT count(*),
			bool_or(l.xmin = $1::xid AND l.xmax = 0 AND r.xmax = 0 AND r.cmin::text::int8 <= l.cmin::text::int8)
		FROM `+table+` r JOIN pg_class l ON l.oid = r.tableoid WHERE r.xmin = $1::xid`, formatOID(xid))
	rows, rewritten := a.number(0, 0), a.yes(0, 1)
	return !rewritten && (!r.refilled || rows == r.rows), err
}

// queryWithTimeouts is like query, but the server gives up before queryTimeout would close the shared connection.
func (d *database) queryWithTimeouts(ctx context.Context, sql string, args ...string) (rows resultSet, err error) {
	d.asking.Lock()
	defer d.asking.Unlock()
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var batch pgconn.Batch // one transaction
	batch.ExecParams("SELECT set_config('lock_timeout', '1s', true), set_config('statement_timeout', '90s', true)", nil, nil, nil, nil)
	batch.ExecParams(sql, parameters(args), nil, nil, nil)
	results := d.control.ExecBatch(ctx, &batch)
	for err == nil && results.NextResult() {
		rows, err = gather(results.ResultReader())
	}
	return rows, cmp.Or(results.Close(), err)
}
