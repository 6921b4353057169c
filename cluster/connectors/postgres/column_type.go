package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
)

// columnTypes selects a row for each pair of a column's name and its base type. The columns for locales differ between versions, so
// they are read from JSON. A type without a collation gets the database's, which applies to its text.
const columnTypes = `SELECT t.typname, t.typtype = 'b',
		(SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid),
		coalesce(c.j->>'colllocale', c.j->>'colliculocale', c.j->>'collcollate'), c.j->>'collctype', c.j->>'collisdeterministic' = 'false',
		coalesce(d.j->>'datlocale', d.j->>'daticulocale'), d.j->>'datcollate', d.j->>'datctype', getdatabaseencoding(), t.typtype = 'c'
	FROM ROWS FROM (json_array_elements_text($2::json), unnest($3::oid[])) WITH ORDINALITY k (name, base, place)
	CROSS JOIN (SELECT to_jsonb(d) FROM pg_database d WHERE datname = current_database()) d (j)
	LEFT JOIN pg_type t ON t.oid = k.base LEFT JOIN pg_attribute a ON a.attrelid = $1 AND a.attname = k.name
	LEFT JOIN LATERAL (SELECT to_jsonb(c) FROM pg_collation c WHERE c.oid = a.attcollation AND c.collprovider <> 'd') c (j) ON true
	ORDER BY k.place`

// monetaryScale selects the default locale for money, and whether it has two decimals. The last column restores the session's locale.
const monetaryScale = `SELECT set_config(name, reset_val, true), scale(length(name)::money::numeric) = 2, set_config(name, 'C', true)
	FROM pg_settings WHERE name = 'lc_monetary'`

// addColumnTypes sets the Type of each column of the table with an OID.
func (v *view) addColumnTypes(ctx context.Context, t *table, oid string) error {
	names, bases := []string{}, []string{}
	for i, kind := range t.types {
		for kind.element != nil {
			kind = kind.element
		}
		names, bases = append(names, t.Columns[i].Name), append(bases, strconv.FormatInt(kind.oid, 10))
	}
	list, _ := json.Marshal(names) // text cannot fail
	a, err := ask(ctx, v.conn, columnTypes, oid, string(list), "{"+strings.Join(bases, ",")+"}")
	if err != nil {
		return err
	}
	for i := range min(len(a), len(t.Columns)) {
		c := change.ColumnType{
			Name: a.text(i, 0), Nondeterministic: a.yes(i, 5), Encoding: a.text(i, 9), Composite: a.yes(i, 10),
			Collation: cmp.Or(a.text(i, 3), a.text(i, 6), a.text(i, 7)), Letters: cmp.Or(a.text(i, 6), a.text(i, 8)),
		}
		if c.Name != "citext" { // which takes its lower case from the database
			c.Letters = cmp.Or(a.text(i, 4), a.text(i, 3), c.Letters)
		}
		if err := json.Unmarshal([]byte(cmp.Or(a.text(i, 2), "null")), &c.Labels); err != nil {
			return fmt.Errorf("read the labels of %s: %w", c.Name, err)
		}
		if !a.yes(i, 1) && c.Labels == nil { // a user's composite type may have the name of a built-in one
			c.Name = strings.TrimSuffix(t.types[i].name, "[]")
		}
		if c.Name == "money" {
			locale, err := ask(ctx, v.conn, monetaryScale)
			if err != nil {
				return err
			}
			if !locale.yes(0, 1) {
				c.Setting = "lc_monetary=" + locale.text(0, 0)
			}
		}
		t.Columns[i].Type = c
	}
	return nil
}
