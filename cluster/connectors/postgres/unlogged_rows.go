package postgres

import (
	"context"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// unloggedFacts is the part of allFacts about what a SELECT returns and the log leaves out.
const unloggedFacts = `
UNION ALL SELECT nspname, relname, '` + rowPartial + `', 'its publication has a row filter; remove the filter' FROM t WHERE filtered
UNION ALL SELECT nspname, relname, '` + rowPartial + `', 'other tables inherit from it, and are captured separately; use partitions'
	FROM t WHERE relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = t.oid)
UNION ALL SELECT nspname, relname, '` + rowPartial + `', 'a partition is unlogged or foreign; make it a logged table' FROM t c
	WHERE relkind = 'p' AND EXISTS (SELECT FROM pg_class l WHERE l.oid = ANY (` + withPartitions + `)
		AND (l.relkind = 'f' OR l.relkind = 'r' AND l.relpersistence <> 'p'))
UNION ALL SELECT t.nspname, t.relname, '` + rowUnlogged + `', a.attname::text FROM t JOIN pg_attribute a ON a.attrelid = t.oid
	AND a.attnum > 0 AND NOT a.attisdropped AND (a.attgenerated <> '' OR NOT t.columns ? a.attname::text)
UNION ALL SELECT t.nspname, t.relname, '` + factUnpublished + `' || o.op, o.op FROM t, pg_publication p,
	LATERAL (VALUES ('c', pubinsert), ('u', pubupdate), ('d', pubdelete), ('t', pubtruncate)) o (op, published)
	WHERE p.pubname = $1 AND NOT o.published`

// followsUnseenColumn reports whether a column before the one with this key was both added and dropped between two reads of the catalog.
func followsUnseenColumn(was, is capture.Facts, key string) bool {
	last, err := strconv.Atoi(was[factLastColumn]) // release 0.3.0 has not stored it
	number, _ := strconv.Atoi(strings.TrimPrefix(key, factColumn))
	for i := last + 1; err == nil && i < number; i++ {
		if is[factColumn+strconv.Itoa(i)] == "" {
			return true
		}
	}
	return false
}

// compareFile finds an unpartitioned table that was unlogged between two reads of the catalog. The server allows that unless a
// publication lists the table by name. So a new file is a gap unless it is from a logged truncation, or is proven harmless.
func (d *database) compareFile(ctx context.Context, was, is capture.Facts) (capture.Gap, error) {
	oid := is[factTable]
	if was[factLeaf+oid] == is[factLeaf+oid] || truncatedInLog(was, is, oid) {
		return capture.Gap{}, nil
	}
	a, err := d.query(ctx, `SELECT FROM pg_class c WHERE c.oid = $1 AND NOT EXISTS (SELECT FROM pg_publication_rel r
		JOIN pg_publication p ON p.oid = r.prpubid WHERE r.prrelid = c.oid AND p.pubname = $2)`, oid, d.publication)
	if err != nil || len(a) == 0 || d.keptRows(ctx, was, oid) {
		return capture.Gap{}, err
	}
	return capture.Gap{Why: "it was rewritten, and may have been unlogged", Removed: true}, nil
}

// truncatedInLog reports whether the log has had a truncation by the transaction that last altered a leaf.
func truncatedInLog(was, is capture.Facts, oid string) bool {
	_, logged := was[factTruncated+is[factAlteredBy+oid]]
	return logged
}
