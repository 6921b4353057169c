package pgcatalog

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// privilegeFunctions returns has_table_privilege and its like. Each takes names or OIDs, and optionally a user first. ACLs apply to
// topics, so everybody may use the database, its schemas and its functions.
func privilegeFunctions() (all []function) {
	for _, f := range []function{
		{"has_table_privilege has_any_column_privilege", "any text", "bool", hasTablePrivilege},
		{"has_column_privilege", "any any text", "bool", hasTablePrivilege},
		{"has_database_privilege has_schema_privilege has_function_privilege", "any text", "bool", constant(true)},
		{"pg_has_role", "any text", "bool", func(c *Catalog, a row.Row) any { return c.session.Superuser || c.isUser(a[0]) }},
	} {
		all = append(all, f, function{f.names, "any " + f.parameters, f.result, func(c *Catalog, args row.Row) any {
			if !c.isUser(args[0]) {
				return nil // the session may not see the ACLs of others
			}
			return f.eval(c, args[1:])
		}})
	}
	return all
}

// isUser reports whether a name or an OID is that of the session's user.
func (c *Catalog) isUser(v row.Value) bool {
	return v.Text == c.session.User || oid(v) == hashOID(c.session.User)
}

func hasTablePrivilege(c *Catalog, args row.Row) any {
	table := oid(args[0])
	if name := args[0].Text; name != "" {
		var err error
		if table, err = c.ParseReference(typesByName["regclass"].sql, name); err != nil {
			return err
		}
	}
	r := c.objects().byOID[table]
	if r == nil {
		return nil
	}
	for privilege := range strings.SplitSeq(strings.ToUpper(args[len(args)-1].Text), ",") {
		if privilege = strings.TrimSpace(privilege); privilege == "SELECT" && r.Readable || privilege == "INSERT" && r.Writable {
			return true
		}
	}
	return false
}

// defaultPrivileges has what everybody and the owner may do in PostgreSQL with a new object, by the letter of its kind.
var defaultPrivileges = map[string]struct{ public, owner string }{
	"c": {}, "r": {"", "arwdDxt"}, "s": {"", "rwU"}, "d": {"Tc", "CTc"}, "f": {"X", "X"}, "l": {"U", "U"}, "L": {"", "rw"},
	"n": {"", "UC"}, "p": {"", "sA"}, "t": {"", "C"}, "F": {"", "U"}, "S": {"", "U"}, "T": {"U", "U"},
}

// defaultACL is acldefault: what NULL stands for in a column such as pg_class.relacl.
func defaultACL(c *Catalog, args row.Row) any {
	privileges, ok := defaultPrivileges[args[0].Text]
	if !ok {
		return syntax.Codef("22023", syntax.Pos{}, "%.10q is no kind of object; a table is r, a schema n, and a function f", args[0].Text)
	}
	owner := cmp.Or(nameOf(c.objects().roles, oid(args[1])), strconv.FormatInt(args[1].Int(), 10))
	var items []string
	if privileges.public != "" {
		items = append(items, aclItem("", privileges.public, owner))
	}
	if privileges.owner != "" {
		items = append(items, aclItem(owner, privileges.owner, owner))
	}
	return items
}

var plainRole = regexp.MustCompile(`^\w*$`)

// aclItem is the text of an aclitem. The grantee "" is everybody.
func aclItem(grantee, privileges, grantor string) string {
	quoted := func(role string) string {
		if plainRole.MatchString(role) {
			return role
		}
		return `"` + strings.ReplaceAll(role, `"`, `""`) + `"`
	}
	return quoted(grantee) + "=" + privileges + "/" + quoted(grantor)
}
