package postgres

// VACUUM FULL and CLUSTER give a table a new file, as TRUNCATE and ALTER TABLE do. But only they keep the transaction IDs of its rows.
// So a new file is harmless if it has a row from before the previous read of the catalog, or if the table has been empty since then.

import (
	"context"
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// The keys of capture.Catalog.Evidence.
const (
	evidenceHorizon = "horizon" // all transactions with lower IDs had ended
	evidenceEmpty   = "empty "  // plus the OID of a leaf that has never had a row; the log names a leaf before its first
)

// evidenceRows leaves out locked tables, for which pg_relation_size would wait.
const evidenceRows = `
UNION ALL SELECT nspname, relname, '` + evidenceHorizon + `', (txid_snapshot_xmin(txid_current_snapshot()) % 4294967296)::text FROM t
UNION ALL SELECT c.nspname, c.relname, '` + evidenceEmpty + `' || l.oid, CASE WHEN pg_stat_get_tuples_inserted(l.oid) > 0
		OR l.oid IN (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock') THEN NULL
		WHEN pg_relation_size(l.oid) = 0 AND pg_relation_filenode(l.oid) = l.relfilenode THEN 'yes' END
	FROM t c JOIN pg_class l ON l.relkind = 'r' AND l.relpages = 0 AND l.oid = ANY (` + withPartitions + `)`

// keptRows reports whether the new files of some leaves are proven harmless.
func (d *database) keptRows(ctx context.Context, was capture.Facts, leaves ...string) bool {
	for _, oid := range leaves {
		a, err := d.query(ctx, "SELECT oid::regclass FROM pg_class WHERE oid = $1", oid)
		if err != nil || len(a) == 0 {
			return false
		}
		horizon, err := strconv.ParseUint(was[evidenceHorizon], 10, 32)
		older := fmt.Sprintf("age('%d'::xid) BETWEEN 0 AND age(xmin)::int8 - 1", horizon)
		empty := was[evidenceEmpty+oid] != "" && !d.hasRow(ctx, a.text(0, 0), "true", true)
		if !empty && (err != nil || !d.hasRow(ctx, a.text(0, 0), older, false)) {
			return false
		}
	}
	return true
}
