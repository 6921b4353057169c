package mysql

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
)

// Inspect returns the type of each column, by name. Every other change of a table is a statement in the log.
func (d *database) Inspect(ctx context.Context, tables []capture.Name) (*capture.Catalog, error) {
	c := &capture.Catalog{Tables: map[capture.Name]capture.Facts{}, Definitions: map[capture.Name]*capture.Definition{}}
	var spaces []string
	for _, n := range tables {
		c.Tables[n], spaces = capture.Facts{}, append(spaces, literal("utf8", []byte(n.Space)))
		c.Definitions[n] = &capture.Definition{Cascades: cascadesTo(n, d.keys)}
	}
	if spaces == nil {
		return c, nil
	}
	selected := "table_schema IN (" + strings.Join(slices.Compact(slices.Sorted(slices.Values(spaces))), ", ") + ")"
	a, err := d.control.ask("SELECT table_schema, table_name, column_name, column_type, column_key, collation_name, " + computedBy +
		", extra FROM information_schema.columns WHERE " + selected + " ORDER BY ordinal_position")
	for i := range a {
		n, column := capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}, a.text(i, 2)
		if t := c.Definitions[n]; t != nil {
			c.Tables[n][column], t.Columns, t.Collations = a.text(i, 3), append(t.Columns, column), append(t.Collations, a.text(i, 5))
			if c.Tables[n][factComputed] = "known"; a.text(i, 6) != "" {
				c.Tables[n][column+factComputed] = a.text(i, 6)
			}
			if a.text(i, 4) == "PRI" {
				t.Key = append(t.Key, column)
			}
		}
	}
	for i := range a {
		if n := (capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}); c.Definitions[n] != nil && strings.Contains(a.text(i, 7), "VIRTUAL") {
			d.checkVirtual(c, n, a.text(i, 2))
		}
	}
	if err == nil && d.task.Config["message.key.columns"] != "" {
		err = d.addUniqueKeys(c, selected)
	}
	if err == nil && d.mariadb {
		err = d.addJSONChecks(c, selected)
	}
	if err == nil {
		err = d.addBinaryDefaults(c, selected)
	}
	if err == nil {
		err = d.checkLogFilters(c)
	}
	if err == nil {
		c.At, err = d.End(ctx, true)
	}
	maps.DeleteFunc(c.Tables, func(_ capture.Name, f capture.Facts) bool { return len(f) == 0 })
	return c, err
}

func (d *database) addUniqueKeys(c *capture.Catalog, selected string) error {
	a, err := d.control.ask("SELECT table_schema, table_name, group_concat(column_name) FROM information_schema.statistics WHERE " + selected +
		" AND non_unique = 0 GROUP BY table_schema, table_name, index_name HAVING max(nullable = 'YES' OR column_name IS NULL) = 0")
	for i := range a {
		if t := c.Definitions[capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}]; t != nil {
			t.Unique = append(t.Unique, strings.Split(a.text(i, 2), ",")) // a comma in a name causes a needless warning
		}
	}
	return err
}

// Compare finds the changes of a type that round or convert values.
func (d *database) Compare(_ context.Context, n capture.Name, was, is capture.Facts) (g capture.Gap, _ error) {
	r := d.settings.Recorded(n)
	if was[factFiltered] != "" && is[factFiltered] == "" {
		g = capture.Gap{Why: "the log has left out its database for a while", Removed: true}
	}
	for _, column := range slices.Sorted(maps.Keys(is)) {
		if !strings.HasSuffix(column, factComputed) {
			g = g.Plus(r.Gap(column, columnGap(column, was, is).Plus(encodingGap(r, column, was, is))))
		}
	}
	return g, nil
}

var (
	typeParts = regexp.MustCompile(`^(\w+)(?:\((?:\d+,)?(\d+)\))?`)
	integers  = regexp.MustCompile(`^(tiny|small|medium|big)?int$`)
	texts     = regexp.MustCompile(`^(varchar|(tiny|medium|long)?text)$`)
	blobs     = regexp.MustCompile(`^(varbinary|(tiny|medium|long)?blob)$`)
)

// keepsValues reports whether a change of type preserves values. A strict server rejects truncating a value, but rounds it.
func keepsValues(from, to string) bool {
	a, b := typeParts.FindStringSubmatch(from), typeParts.FindStringSubmatch(to)
	if a == nil || b == nil {
		return false
	}
	digits := func(parts []string) int {
		n, _ := strconv.Atoi(parts[2]) // none: 0
		return n
	}
	switch {
	case integers.MatchString(a[1]):
		return integers.MatchString(b[1]) || b[1] == "decimal"
	case texts.MatchString(a[1]), a[1] == "char":
		return texts.MatchString(b[1]) || a[1] == b[1]
	case blobs.MatchString(a[1]):
		return blobs.MatchString(b[1])
	case a[1] == "enum": // values are converted by their labels
		labels := enumLabels(to)
		return !slices.ContainsFunc(enumLabels(from), func(label string) bool { return !slices.Contains(labels, label) })
	case a[1] == "set": // labels are added at the end
		return strings.HasPrefix(to, strings.TrimSuffix(from, ")"))
	}
	return a[1] == b[1] && digits(b) >= digits(a) && slices.Contains([]string{"decimal", "datetime", "timestamp", "time"}, a[1])
}

// foreignKey is one column of a foreign key, with its actions on the child's rows.
type foreignKey struct {
	child, parent      capture.Name
	column             string // of the parent
	onDelete, onUpdate string // "": nothing
}

// foreignKeys returns no actions for a server that logs the rows that they change, as MySQL does from 9.6 on.
func (d *database) foreignKeys() (all []foreignKey, err error) {
	a, err := d.control.ask(`SELECT k.table_schema, k.table_name, k.referenced_table_schema, k.referenced_table_name, k.referenced_column_name,
		r.delete_rule, r.update_rule FROM information_schema.key_column_usage k LEFT JOIN information_schema.referential_constraints r
		ON r.constraint_schema = k.constraint_schema AND r.constraint_name = k.constraint_name AND r.table_name = k.table_name
		WHERE k.referenced_table_name IS NOT NULL ORDER BY 1, 2, 3, 4`)
	action := func(rule string) string {
		if rule == "RESTRICT" || rule == "NO ACTION" || d.variables["innodb_native_foreign_keys"] == "OFF" {
			return ""
		}
		return rule
	}
	for i := range a {
		k := foreignKey{
			capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}, capture.Name{Space: a.text(i, 2), Table: a.text(i, 3)}, a.text(i, 4),
			action(a.text(i, 5)), action(a.text(i, 6)),
		}
		if a.text(i, 5) == "" { // MariaDB shows the rules only to a user who may do more than read the table
			rules, err := d.rulesOf(k.child, k.parent)
			if err != nil {
				return nil, err
			}
			k.onDelete, k.onUpdate = rules["DELETE"], rules["UPDATE"]
		}
		all = append(all, k)
	}
	return all, err
}

var actions = regexp.MustCompile(` ON (DELETE|UPDATE) (CASCADE|SET NULL)`)

// rulesOf reads the actions of a child's foreign keys to a parent from the child's definition.
func (d *database) rulesOf(child, parent capture.Name) (map[string]string, error) {
	a, err := d.control.ask("SHOW CREATE TABLE " + qualified(child))
	if code(err) != 0 { // it is gone, or the user may read only some columns
		return nil, nil
	}
	rules := map[string]string{}
	for line := range strings.Lines(a.text(0, 1)) {
		if _, rest, ok := strings.Cut(line, " REFERENCES "); ok && strings.Contains(rest, quote(parent.Table)+" (") {
			for _, m := range actions.FindAllStringSubmatch(rest, -1) {
				rules[m[1]] = m[2]
			}
		}
	}
	return rules, err
}

// Parents uses the foreign keys that Tables has read.
func (d *database) Parents(context.Context) (map[capture.Name][]capture.Name, error) {
	parents := map[capture.Name][]capture.Name{}
	for _, k := range d.keys {
		parents[k.child] = append(parents[k.child], k.parent)
	}
	return parents, nil
}

// advise warns about foreign keys that change captured tables without appearing in the log.
func advise(ctx context.Context, t connect.Task) (problems []connect.Problem) {
	d := newDatabase(t)
	defer d.Close()
	err := d.Connect(ctx, nil)
	if err == nil {
		d.keys, err = d.foreignKeys()
	}
	if err != nil {
		return connect.Problemf("database.user", "the foreign keys cannot be read: %v", err)
	}
	for _, k := range d.keys {
		if d.takes(k.child) && k.onDelete+k.onUpdate != "" {
			problems = append(problems, connect.Problemf("table.include.list", "%q has a foreign key to %q that cascades, and the log "+
				"lacks the rows which that changes: the status will name the table when it happens", k.child, k.parent)...)
		}
	}
	return slices.Compact(problems)
}
