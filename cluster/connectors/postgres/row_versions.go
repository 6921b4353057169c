package postgres

// A change of the catalog that is undone before the next read leaves the same values, but in new versions of their rows. So the facts
// include the OIDs and transaction IDs (xmin) of those rows. VACUUM keeps both, and adding or dropping one table of a publication
// touches neither the publication's row nor those of its other tables.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// More keys of capture.Facts. Their values are versions.
const (
	factPublication = "publication"
	factMember      = "member "   // plus the OID of an entry that puts the table into the publication
	factAttached    = "attached " // plus the OID of a partition
	factEnum        = "enum "     // plus the OID of a label
)

// firstWithSchemas is the first with pg_publication_namespace.
const firstWithSchemas = 150000

// withAncestors selects the OIDs of the table c and of those that it is a partition of.
const withAncestors = `ARRAY(SELECT c.oid UNION SELECT relid::oid FROM pg_partition_ancestors(c.oid))`

const versionFacts = `
UNION ALL SELECT nspname, relname, '` + factPublication + `', concat(p.oid, ' ', p.xmin) FROM t, pg_publication p WHERE pubname = $1
UNION ALL SELECT nspname, relname, '` + factMember + `' || r.oid, 'table' FROM t JOIN pg_publication_rel r
	ON r.prrelid = ANY (t.ancestors) JOIN pg_publication p ON p.oid = r.prpubid AND p.pubname = $1
UNION ALL SELECT nspname, relname, '` + factAttached + `' || i.inhrelid, i.xmin::text FROM t c JOIN pg_inherits i
	ON i.inhrelid = ANY (c.ancestors || ` + withPartitions + `) WHERE c.relkind = 'p' OR cardinality(c.ancestors) > 1` +
	typeFacts + evidenceRows

// schemaFacts reads pg_depend, whose row changes only when a table moves to another schema.
const schemaFacts = `
UNION ALL SELECT nspname, relname, concat('` + factMember + `', s.oid, ' ', d.objid), d.xmin::text FROM t JOIN pg_depend d
	ON d.classid = 'pg_class'::regclass AND d.objid = ANY (t.ancestors) AND d.refclassid = 'pg_namespace'::regclass
	JOIN pg_publication_namespace s ON s.pnnspid = d.refobjid JOIN pg_publication p ON p.oid = s.pnpubid AND p.pubname = $1`

func (d *database) factsQuery() string {
	if d.version < firstWithSchemas {
		return allFacts + versionFacts + " ORDER BY 4"
	}
	return allFacts + versionFacts + schemaFacts + " ORDER BY 4"
}

func compareVersions(was, is capture.Facts) (g capture.Gap) {
	listed, stayed := false, false
	for _, key := range slices.Sorted(maps.Keys(was)) {
		switch {
		case strings.HasPrefix(key, factMember):
			listed, stayed = true, stayed || is[key] == was[key]
		case is[key] == "" || is[key] == was[key]:
		case key == factPublication:
			g = g.Plus(capture.Gap{Why: "its publication was altered or replaced, and may have left out changes", Removed: true})
		case strings.HasPrefix(key, factAttached):
			g = g.Plus(capture.Gap{Why: "a partition was detached and attached again", Removed: true})
		case strings.HasPrefix(key, factEnum):
			g = g.Plus(capture.Gap{Why: "a label of an enum may have been renamed for a while", Removed: true})
		case strings.HasPrefix(key, factAttributes):
			g = g.Plus(capture.Gap{Why: "a composite type has other attributes", Removed: true})
		}
	}
	if listed && !stayed {
		return g.Plus(capture.Gap{Why: "it may have been outside its publication for a while", Removed: true})
	}
	return g
}

// checkColumnOrder finds columns that have swapped their names, which the catalog may never show.
func (s *stream) checkColumnOrder(ctx context.Context, r relation) error {
	numbers, last := map[string]int{}, 0
	for n, facts := range s.log.Tables {
		if n != r.name || facts[factTable] != formatOID(r.oid) {
			continue
		}
		for key, fact := range facts {
			if number, ok := strings.CutPrefix(key, factColumn); ok {
				_, name, _ := strings.Cut(fact, " ")
				numbers[name], _ = strconv.Atoi(number) // the server has written it
			}
		}
	}
	var g capture.Gap
	for i, c := range r.columns {
		number := numbers[c.name]
		if number > 0 && number < last {
			replaced := capture.Gap{Why: fmt.Sprintf("column %q was replaced by another of its name", c.name)}
			for _, other := range r.columns[:i+1] {
				if numbers[other.name] >= number { // either of the two may have moved
					g = g.Plus(s.d.settings.Recorded(r.name).Gap(other.name, replaced))
				}
			}
		}
		last = max(last, number)
	}
	return s.log.Gap(ctx, r.name, g)
}
