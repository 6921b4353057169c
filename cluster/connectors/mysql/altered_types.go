package mysql

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// factJSON is the key of the constraints that make text columns JSON in MariaDB, after a space.
const factJSON = "\x00json" + factComputed

func (d *database) addJSONChecks(c *capture.Catalog, selected string) error {
	a, err := d.control.ask("SELECT constraint_schema, table_name, check_clause FROM information_schema.check_constraints WHERE " +
		strings.Replace(selected, "table_schema", "constraint_schema", 1) + " AND check_clause LIKE 'json_valid(%' ORDER BY 3")
	for _, facts := range c.Tables {
		if len(facts) > 0 {
			facts[factJSON] = " "
		}
	}
	for i := range a {
		if facts := c.Tables[capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}]; len(facts) > 0 {
			facts[factJSON] += a.text(i, 2)
		}
	}
	return err
}

// encodingGap finds a change of type after which records spell the same value differently. Outside the key, 1 and 1.00 are the same.
func encodingGap(r capture.Recorded, name string, was, is capture.Facts) capture.Gap {
	if was[name] == "" {
		return capture.Gap{}
	}
	a, b := encodedAs(was[name]), encodedAs(is[name])
	if check := "json_valid(" + quote(name) + ")"; was[factJSON] != "" {
		a.json, b.json = strings.Contains(was[factJSON], check), strings.Contains(is[factJSON], check)
	}
	_, wasNumber := a.number()
	_, isNumber := b.number()
	if wasNumber && isNumber && !r.InKey(name) || r.SameEncoding(name, a.captured(), b.captured()) {
		return capture.Gap{}
	}
	return capture.Gap{Why: fmt.Sprintf("column %q has another type than in earlier records", name), Removed: true}
}

// encodedAs returns a column whose values are spelled like those of a type in the catalog.
func encodedAs(columnType string) column {
	parts := typeParts.FindStringSubmatch(columnType)
	if parts == nil {
		return column{}
	}
	size, _ := strconv.Atoi(parts[2]) // none: 0
	switch kind := parts[1]; {
	case integers.MatchString(kind):
		return column{kind: "bigint", unsigned: kind == "bigint" && strings.Contains(columnType, "unsigned")}
	case texts.MatchString(kind), kind == "char":
		return column{kind: "text", charset: "utf8", length: size}
	default:
		return column{kind: kind, precision: size, scale: size, digits: size}
	}
}
