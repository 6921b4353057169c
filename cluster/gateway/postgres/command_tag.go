package postgres

import "github.com/millstream-io/millstream/topology/sql/syntax"

// writeTag returns the command tag of a statement that changes something, without a count of rows.
func writeTag(parsed syntax.Statement) string {
	switch st := parsed.(type) {
	case *syntax.Insert:
		return "INSERT"
	case *syntax.Modify:
		return choose(st.Verb == "TRUNCATE", "TRUNCATE TABLE", st.Verb)
	case *syntax.Create:
		return "CREATE " + sourceKeyword(st.Table)
	case *syntax.Drop:
		return "DROP " + sourceKeyword(st.Table)
	case *syntax.CreateView:
		return "CREATE " + viewKeyword(st.Materialized)
	case *syntax.DropView:
		return "DROP " + viewKeyword(st.Materialized)
	case *syntax.DropList:
		return "DROP " + st.Object
	case *syntax.SchemaCommand:
		return st.Verb + " SCHEMA"
	case *syntax.Alter:
		return "ALTER " + st.Object
	case *syntax.Comment:
		return "COMMENT"
	case *syntax.Refresh:
		return "REFRESH MATERIALIZED VIEW"
	case *syntax.Connector:
		return st.Verb + " CONNECTOR"
	case *syntax.Control:
		return st.Verb
	}
	return "OK"
}
