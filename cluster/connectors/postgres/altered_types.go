package postgres

// Some changes give a column's values another text without a rewrite: timestamp to timestamptz, cidr to inet, a renamed label, or a new
// attribute of a composite type.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// More keys of capture.Facts.
const (
	factType       = "type "       // plus a column's name: the OID and the modifier of its type
	factLoggedType = "\x00"        // between such a key and another value, which the log has had since
	factAttributes = "attributes " // plus the OID of a composite type: which of its attributes exist
)

// typeFacts descends into arrays, domains, composite types, ranges and multiranges. Users' types have OIDs from 16384.
const typeFacts = `
UNION ALL SELECT nspname, relname, '` + factType + `' || a.attname::text, concat(a.atttypid, ' ', a.atttypmod) FROM t
	JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
UNION ALL (WITH RECURSIVE used (nspname, relname, oid) AS (
		SELECT nspname, relname, a.atttypid FROM t JOIN pg_attribute a ON a.attrelid = t.oid AND a.atttypid >= 16384
		UNION SELECT nspname, relname, part FROM used JOIN pg_type y USING (oid), unnest(ARRAY[y.typelem, y.typbasetype]
			|| ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid)
			|| ARRAY(SELECT rngsubtype FROM pg_range r WHERE y.typtype IN ('r', 'm')
				AND y.oid IN (rngtypid, (to_jsonb(r)->>'rngmultitypid')::oid))) part WHERE part >= 16384)
	SELECT nspname, relname, f.key || e.oid, f.value FROM used JOIN pg_enum e ON e.enumtypid = used.oid,
		LATERAL (VALUES ('` + factLabel + `', e.enumlabel::text), ('` + factEnum + `', e.xmin::text)) f (key, value)
	UNION ALL SELECT nspname, relname, '` + factAttributes + `' || oid,
		ARRAY(SELECT NOT attisdropped FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0 ORDER BY attnum)::text
		FROM used JOIN pg_type y USING (oid) WHERE y.typtype = 'c')`

// noteTypes records the types that records are written with. The catalog may never show them.
func (s *stream) noteTypes(ctx context.Context, r relation) error {
	var facts capture.Facts
	for n, f := range s.log.Tables {
		if n == r.name {
			facts = f
		}
	}
	for _, c := range r.columns {
		if key, kind := factType+c.name, fmt.Sprint(c.kind, c.modifier); facts[key] != kind {
			if err := s.log.Note(ctx, r.name, key+factLoggedType+kind); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareTypes finds the columns that earlier records have in another encoding.
func (d *database) compareTypes(ctx context.Context, r capture.Recorded, was, is capture.Facts, rewritten bool) (g capture.Gap, _ error) {
	for _, noted := range slices.Sorted(maps.Keys(was)) {
		key, from, logged := strings.Cut(noted, factLoggedType)
		if !logged {
			from = was[key]
		}
		column, ok := strings.CutPrefix(key, factType)
		if !ok || is[key] == "" || is[key] == from {
			continue
		}
		var types [2]*pgType
		var columns [2]capture.Column
		for i, fact := range []string{from, is[key]} {
			var oid, modifier int64
			_, _ = fmt.Sscan(fact, &oid, &modifier) // the server has written it
			t, err := d.typeOf(ctx, oid, 0)
			if err != nil {
				return g, err
			}
			types[i], columns[i] = t, t.column(modifier)
		}
		a, b := types[0], types[1]
		if sameText := a.oid == b.oid || a.isText() && b.isText(); !sameText || !r.SameEncoding(column, columns[0], columns[1]) {
			why := fmt.Sprintf("column %q has another type than in earlier records", column)
			g = g.Plus(r.Gap(column, capture.Gap{Why: why, Removed: !rewritten || !a.isNumber() || !b.isNumber()}))
		}
	}
	return g, nil
}

func (t *pgType) isText() bool {
	return t.name == "text" || t.oid == typeVarchar || t.oid == typeChar || strings.HasSuffix("."+t.name, ".citext")
}

func (t *pgType) isNumber() bool {
	return slices.Contains([]int64{typeInt2, typeInt4, typeInt8, typeNumeric, typeFloat4, typeFloat8}, t.oid)
}
