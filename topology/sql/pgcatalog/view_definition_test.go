package pgcatalog

import (
	"strings"
	"testing"
)

// Goal: without public on the search path, a definition names the schema of every table, and of nothing else. Method: queries in which
// brackets enclose what must be added.
func TestDefinitionsNameSchemas(t *testing.T) {
	for _, marked := range []string{
		`SELECT 'é', clicks.at, (SELECT 1 FROM «public.»"Order Lines") FROM «public.»CLICKS, public.recent JOIN «"E U".»sales ON true`,
		`WITH clicks AS (SELECT * FROM «public.»clicks), b AS (SELECT * FROM clicks) SELECT * FROM clicks, b, «public.»daily`,
		`WITH RECURSIVE clicks AS (SELECT 1 UNION SELECT * FROM clicks) SELECT * FROM clicks`,
		`SELECT * FROM (WITH daily AS (SELECT 1) SELECT * FROM daily) d, «public.»daily`,
		`SELECT 1 WHERE EXISTS (SELECT 1 FROM «public.»daily) UNION (VALUES ((SELECT 1 FROM «public.»daily)))`,
		`SELECT 1 LIMIT (SELECT 1 FROM «public.»daily)`,
		`SELECT sum(1) OVER w, count(*) OVER w FROM «public.»daily WINDOW w AS (ORDER BY (SELECT 1 FROM «public.»recent))`,
		`SELECT * FROM unnest(ARRAY(SELECT 1 FROM «public.»daily)) JOIN TUMBLE(«public.»clicks, at, INTERVAL '1 hour') ON 1 IN (SELECT 1)`,
		`CREATE TABLE v AS SELECT day FROM clicks GROUP BY day`,
	} {
		qualified := strings.NewReplacer("«", "", "»", "").Replace(marked)
		written := strings.NewReplacer("«public.»", "", `«"E U".»`, "").Replace(marked)
		relations := func() []Relation {
			return append(shop(), Relation{Name: "sales", Schema: "E U", Kind: Table}, Relation{Name: "v", Kind: View, Definition: written})
		}
		for path, want := range map[string]string{"": qualified, "x, public": qualified, "y, public": written, `"$user", public`: written} {
			session := Session{Settings: map[string]string{"search_path": path}, Schemas: []Schema{{Name: "x"}}}
			rows, err := query(New(session, relations), "SELECT pg_get_viewdef('public.v')")
			if err != nil || rows[0][0] != " "+want+";" {
				t.Errorf("with search_path %q: %q, %v\nwant %s", path, rows, err, want)
			}
		}
	}
}
