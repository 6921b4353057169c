package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// The keys of capture.Facts, and what their values are.
const (
	factTable     = "oid"       // the table's OID
	factLeaf      = "leaf "     // plus the OID of a partition, or of an unpartitioned table: its file
	factColumn    = "column "   // plus its number: the transaction that last altered it, and its name
	factLabel     = "label "    // plus the OID of an enum label: the label
	factTruncated = "truncated" // plus the transaction ID of a truncation that the log has had since; release 0.3.0 reads it without one

	factLastColumn  = "last"         // the highest number of a column, including dropped ones
	factAlteredBy   = "altered "     // plus the OID of a leaf: the transaction that last changed its file or another property
	factUnpublished = "unpublished " // plus an operation that the publication leaves out: that operation
)

// The keys of the rows of allFacts that belong to a capture.Definition. Their values are names of columns, or a reason.
const (
	rowPublished = "published"
	rowKey       = "key"
	rowUnlogged  = "unlogged"
	rowPartial   = "partial"
	rowUnique    = "unique" // as a JSON array
)

// withPartitions selects the OIDs of the table c and all its partitions. pg_partition_tree would lock them, and wait for a
// truncation.
const withPartitions = `ARRAY(WITH RECURSIVE tree(oid) AS (SELECT c.oid
	UNION ALL SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid WHERE c.relkind = 'p') SELECT oid FROM tree)`

// allFacts selects schema, name, key and value.
const allFacts = `WITH t AS MATERIALIZED (SELECT c.oid, c.relkind, n.nspname, c.relname, c.relreplident, c.relnatts,
	` + withAncestors + ` AS ancestors,
	nullif(to_jsonb(p)->'attnames', 'null') AS columns, to_jsonb(p)->>'rowfilter' IS NOT NULL AS filtered FROM pg_class c
	JOIN pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_publication_tables p ON p.pubname = $1 AND p.schemaname = n.nspname AND p.tablename = c.relname)
SELECT nspname, relname, '` + factTable + `', oid::text FROM t` + unloggedFacts + `
UNION ALL SELECT nspname, relname, '` + factLastColumn + `', relnatts::text FROM t
UNION ALL SELECT c.nspname, c.relname, '` + factLeaf + `' || l.oid, l.relfilenode::text FROM t c JOIN pg_class l ON l.relkind = 'r'
	AND l.oid = ANY (` + withPartitions + `)
UNION ALL SELECT c.nspname, c.relname, '` + factAlteredBy + `' || l.oid, l.xmin::text FROM t c JOIN pg_class l ON l.relkind = 'r'
	AND l.oid = ANY (` + withPartitions + `)
UNION ALL SELECT t.nspname, t.relname, '` + factColumn + `' || a.attnum, a.xmin::text || ' ' || a.attname FROM t
	JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
UNION ALL SELECT t.nspname, t.relname, '` + rowPublished + `', a.attname::text FROM t JOIN pg_attribute a ON a.attrelid = t.oid
	AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' AND coalesce(t.columns ? a.attname::text, true)
UNION ALL SELECT l.nspname, l.relname, '` + rowKey + `', a.attname::text FROM t l JOIN pg_index i ON ` + keyIndex + `
	JOIN pg_attribute a ON a.attrelid = l.oid AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])
UNION ALL SELECT t.nspname, t.relname, '` + rowUnique + `', json_agg(a.attname)::text FROM t JOIN pg_index i ON i.indrelid = t.oid
	AND i.indisunique AND i.indimmediate AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL
	JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])
	GROUP BY 1, 2, i.indexrelid HAVING bool_and(a.attnotnull)
UNION ALL SELECT '', '', '', pg_current_wal_lsn()::text`

// Inspect runs one statement.
func (d *database) Inspect(ctx context.Context, tables []capture.Name) (*capture.Catalog, error) {
	a, err := d.query(ctx, d.factsQuery(), d.publication)
	if err != nil {
		return nil, fmt.Errorf("read the catalog: %w", err)
	}
	c := &capture.Catalog{Tables: map[capture.Name]capture.Facts{}, Definitions: map[capture.Name]*capture.Definition{}}
	c.Evidence = map[capture.Name]capture.Facts{}
	c.Incidental = func(key string) bool { return strings.HasPrefix(key, factAlteredBy) } // even a GRANT changes it
	for _, n := range tables {
		c.Tables[n], c.Definitions[n], c.Evidence[n] = capture.Facts{}, &capture.Definition{}, capture.Facts{}
	}
	for i := range a {
		n, key, value := capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}, a.text(i, 2), a.text(i, 3)
		switch definition := c.Definitions[n]; {
		case key == "":
			c.At, err = parseLSN(value)
		case definition == nil:
		case key == evidenceHorizon, strings.HasPrefix(key, evidenceEmpty):
			if value != "" {
				c.Evidence[n][key] = value
			}
		case key == rowPublished:
			definition.Columns = append(definition.Columns, value)
		case key == rowUnlogged:
			definition.Unlogged = append(definition.Unlogged, value)
		case key == rowPartial:
			definition.Partial = append(definition.Partial, value)
		case key == rowUnique:
			var columns []string
			_ = json.Unmarshal([]byte(value), &columns) // the server has written it
			definition.Unique = append(definition.Unique, columns)
		case key == rowKey:
			definition.Key = append(definition.Key, value)
		default:
			c.Tables[n][key] = value
		}
	}
	maps.DeleteFunc(c.Tables, func(_ capture.Name, f capture.Facts) bool { return len(f) == 0 })
	return c, err
}

// Compare inspects rows if the catalog alone cannot show that a change is harmless.
func (d *database) Compare(ctx context.Context, n capture.Name, was, is capture.Facts) (g capture.Gap, err error) {
	if was[factTable] != is[factTable] {
		return g, nil // another table has the name, and gets a snapshot
	}
	var leaves []string
	changed, kept := 0, 0 // ALTER TABLE rewrites all partitions
	for _, key := range slices.Sorted(maps.Keys(is)) {
		if oid, ok := strings.CutPrefix(key, factLeaf); ok {
			if leaves = append(leaves, oid); was[key] == is[key] {
				kept++
			} else if was[key] != "" {
				changed++
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(was)) {
		switch {
		case strings.HasPrefix(key, factLeaf) && is[key] == "":
			g = g.Plus(capture.Gap{Why: "a partition was detached or dropped", Removed: true})
		case strings.HasPrefix(key, factUnpublished) && is[key] == "" && !d.settings.Skips(was[key]):
			g = g.Plus(capture.Gap{Why: "its publication has left out some operations for a while", Removed: true})
		case strings.HasPrefix(key, factLabel) && is[key] != "" && is[key] != was[key]:
			g = g.Plus(capture.Gap{Why: "a label of an enum was renamed", Removed: true})
		}
	}
	r, rewritten := d.settings.Recorded(n), changed > 0 && kept == 0
	ofColumns, errColumns := d.compareColumns(ctx, r, was, is, leaves, rewritten)
	ofTypes, errTypes := d.compareTypes(ctx, r, was, is, rewritten)
	ofFile, errFile := d.compareFile(ctx, was, is)
	ofLeaves, errLeaves := d.compareLeaves(ctx, was, is, leaves)
	g = g.Plus(ofColumns).Plus(ofTypes).Plus(ofFile).Plus(ofLeaves).Plus(compareVersions(was, is))
	return g, cmp.Or(errColumns, errTypes, errFile, errLeaves)
}

func (d *database) compareColumns(ctx context.Context, r capture.Recorded, was, is capture.Facts, leaves []string, rewritten bool) (
	g capture.Gap, _ error) {
	vacuumed := sync.OnceValue(func() bool { return d.keptRows(ctx, was, leaves...) }) // that alters a column with an added default
	names := map[string]bool{}
	for key, fact := range was {
		_, name, _ := strings.Cut(fact, " ")
		names[name] = names[name] || strings.HasPrefix(key, factColumn)
	}
	for _, key := range slices.Sorted(maps.Keys(is)) {
		_, name, _ := strings.Cut(is[key], " ")
		_, former, _ := strings.Cut(was[key], " ")
		why := ""
		switch {
		case !strings.HasPrefix(key, factColumn), is[key] == was[key], !r.Has(name):
		case was[key] == "" && names[name]:
			why = "column %q was replaced by another of its name"
		case was[key] != "" && former != name:
			g = g.Plus(r.Gap(name, capture.Rename(former, name)))
		case was[key] != "" && rewritten && !vacuumed():
			why = "column %q was rewritten by ALTER TABLE, which may have changed its values"
		case was[key] == "" && !rewritten && followsUnseenColumn(was, is, key):
			why = "column %q may have replaced another of its name"
		case was[key] == "":
			a, err := d.query(ctx, "SELECT FROM pg_attribute WHERE attrelid = ANY ($1::oid[]) AND attname = $2 AND atthasmissing",
				array(leaves), name)
			if err != nil {
				return capture.Gap{}, err
			} else if len(a) > 0 {
				why = "column %q was added with a default"
			} else if rewritten { // a rewrite stores the default in the rows, and leaves no sign of it
				why = "column %q was added with a default, or before a rewrite of the table"
			}
		}
		if why != "" {
			g = g.Plus(r.Gap(name, capture.Gap{Why: fmt.Sprintf(why, name)}))
		}
	}
	return g, nil
}

// leafFacts selects a partition's name, the transaction and command that attached it, and whether the user may read it.
const leafFacts = `SELECT c.oid::regclass, i.xmin, i.cmin, has_table_privilege(c.oid, 'SELECT')
	AND has_schema_privilege(c.relnamespace, 'USAGE') FROM pg_class c JOIN pg_inherits i ON i.inhrelid = c.oid WHERE c.oid = $1`

// compareLeaves finds partitions that were attached with rows, and partitions that were truncated individually.
func (d *database) compareLeaves(ctx context.Context, was, is capture.Facts, leaves []string) (g capture.Gap, err error) {
	for _, oid := range leaves {
		before, now := was[factLeaf+oid], is[factLeaf+oid]
		if before == now || oid == is[factTable] || before != "" && d.keptRows(ctx, was, oid) {
			continue
		}
		a, err := d.query(ctx, leafFacts, oid)
		if err != nil || len(a) == 0 { // it is gone again, which the next comparison finds
			return g, err
		}
		name := a.text(0, 0)
		if before == "" {
			older := fmt.Sprintf("age(xmin) > age('%d'::xid) OR xmin = '%[1]d'::xid AND cmin::text::int8 < %d", a.number(0, 1), a.number(0, 2))
			if !a.yes(0, 3) || d.hasRow(ctx, name, older, true) {
				g = g.Plus(capture.Gap{Why: fmt.Sprintf("partition %s was attached, perhaps with rows", name)})
				continue
			}
		}
		// A new table's file has the table's number. Any other must be from a truncation of the whole table, which the log has had.
		if !truncatedInLog(was, is, oid) && (before != "" || now != oid) {
			g = g.Plus(capture.Gap{Why: fmt.Sprintf("partition %s was truncated or rewritten", name), Removed: true})
		}
	}
	return g, nil
}

func array(oids []string) string { return "{" + strings.Join(oids, ",") + "}" }

// hasRow checks the first rows of a table, which include its oldest. For a table that cannot be read it returns inDoubt.
func (d *database) hasRow(ctx context.Context, table, condition string, inDoubt bool) bool {
	a, err := d.query(ctx, "SELECT FROM (SELECT xmin, cmin FROM ONLY "+table+" LIMIT 1000000) r WHERE "+condition+" LIMIT 1")
	return err != nil && inDoubt || len(a) > 0
}

// Parents reads the foreign keys.
func (d *database) Parents(ctx context.Context) (map[capture.Name][]capture.Name, error) {
	a, err := d.query(ctx, `SELECT cn.nspname, c.relname, pn.nspname, p.relname FROM pg_constraint k
		JOIN pg_class c ON c.oid = k.conrelid JOIN pg_namespace cn ON cn.oid = c.relnamespace
		JOIN pg_class p ON p.oid = k.confrelid JOIN pg_namespace pn ON pn.oid = p.relnamespace WHERE k.contype = 'f' ORDER BY 3, 4`)
	parents := map[capture.Name][]capture.Name{}
	for i := range a {
		child := capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}
		parents[child] = append(parents[child], capture.Name{Space: a.text(i, 2), Table: a.text(i, 3)})
	}
	return parents, err
}
