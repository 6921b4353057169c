package pgcatalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Functions returns the functions that read the catalog or the session, for expr.Scope.
func (c *Catalog) Functions() []expr.Function {
	all := make([]expr.Function, 0, len(signatures())+len(setFunctions))
	for _, s := range signatures() {
		eval := s.eval
		s.Eval = func(args row.Row) (row.Value, error) {
			result := eval(c, args)
			err, _ := result.(error)
			return valueOf(result), err
		}
		all = append(all, expr.Typed(s.Signature))
	}
	return append(all, setFunctions...)
}

// evaluator returns a value for valueOf, or an error.
type evaluator func(c *Catalog, args row.Row) any

// function declares functions with one signature. Names and types are separated by spaces; optional parameters end in "?".
type function struct {
	names, parameters, result string
	eval                      evaluator
}

var functions = []function{
	{"version", "", "text", constant("PostgreSQL " + serverVersion)},
	{"current_user session_user current_role user", "", "name", func(c *Catalog, _ row.Row) any { return c.session.User }},
	{"current_database current_catalog", "", "name", func(c *Catalog, _ row.Row) any { return c.session.Database }},
	{"current_schema", "", "name", currentSchema},
	{"current_schemas", "bool", "_name", currentSchemas},
	{"current_setting", "text bool?", "text", currentSetting},
	{"set_config", "text text bool", "text", setConfig},
	{"pg_backend_pid", "", "int4", func(c *Catalog, _ row.Row) any { return int(c.session.ProcessID) }},
	{"pg_client_encoding getdatabaseencoding", "", "name", constant("UTF8")},
	{"pg_encoding_to_char", "int4", "name", encodingName},
	{"pg_get_userbyid", "oid", "name", userName},

	{"format_type", "oid int4", "text", formatType},
	{"pg_table_is_visible", "oid", "bool", ofClass(func(r *class, _ row.Row) any { return r.visible })},
	{"pg_type_is_visible pg_function_is_visible pg_collation_is_visible pg_opclass_is_visible", "oid", "bool", constant(true)},
	{"pg_get_viewdef", "regclass bool?", "text", func(c *Catalog, a row.Row) any { return c.viewDefinition(c.objects().byOID[oid(a[0])]) }},
	{"pg_get_indexdef", "oid int4? bool?", "text", ofClass(indexDefinition)},
	{"pg_get_constraintdef", "oid bool?", "text", constraintDefinition},
	{"pg_get_function_result", "oid", "text", func(c *Catalog, a row.Row) any { return orNull(c.procedure(oid(a[0])).result) }},
	{"pg_get_function_arguments pg_get_function_identity_arguments", "oid", "text",
		func(c *Catalog, a row.Row) any { return c.procedure(oid(a[0])).arguments }},
	{"obj_description", "oid text?", "text", objectDescription},
	{"col_description", "oid int4", "text", ofClass(columnDescription)},
	{"pg_get_expr", "text oid bool?", "text", func(_ *Catalog, a row.Row) any { return a[0].Text }}, // the catalog has expressions as text
	{"acldefault", "char oid", "_aclitem", defaultACL},

	// There are no comments on shared objects, sequences, triggers, partitions, publications, temporary schemas, locks or standbys.
	{"shobj_description", "oid text", "text", constant(nil)},
	{"pg_get_serial_sequence", "text text", "text", constant(nil)},
	{"pg_get_triggerdef pg_get_ruledef", "oid bool?", "text", constant(nil)},
	{"pg_get_partkeydef pg_get_statisticsobjdef_columns pg_get_function_sqlbody pg_get_functiondef", "oid", "text", constant(nil)},
	{"pg_relation_is_publishable pg_is_other_temp_schema", "oid", "bool", constant(false)},
	{"pg_my_temp_schema", "", "oid", constant(0)},
	{"pg_advisory_unlock_all", "", "text", constant("")},
	{"pg_is_in_recovery", "", "bool", constant(false)},
	{"pg_tablespace_location", "oid", "text", constant("")},

	// Sizes are unknown: the partitions are on many nodes.
	{"pg_table_size pg_relation_size pg_total_relation_size pg_indexes_size pg_database_size pg_tablespace_size", "any", "int8",
		constant(nil)},
}

// setFunctions need no Catalog.
var setFunctions = []expr.Function{
	setOf("pg_get_keywords", nil, "word:text catcode:char barelabel:bool catdesc:text baredesc:text", keywordRows),
	setOf("pg_available_extensions", nil, "name:name default_version:text comment:text", noRows),
	setOf("pg_partition_ancestors", []row.Type{typesByName["regclass"].sql}, "relid:regclass", noRows),
	setOf("pg_options_to_table", []row.Type{typesByName["_text"].sql}, "option_name:text option_value:text", optionRows),
}

func setOf(name string, parameters []row.Type, columns string, rows func(row.Row) ([]row.Row, error)) expr.Function {
	s := expr.Signature{Name: name, Parameters: parameters, Rows: rows}
	for column := range strings.FieldsSeq(columns) {
		s.Columns = append(s.Columns, parseColumn(column))
	}
	return expr.Typed(s)
}

func noRows(row.Row) ([]row.Row, error) { return nil, nil }

func optionRows(args row.Row) (rows []row.Row, _ error) {
	for _, option := range args[0].Parts() {
		if !option.Set {
			return nil, syntax.Codef("22004", syntax.Pos{}, "an option is NULL; write each as name=value")
		}
		name, value, hasValue := strings.Cut(option.Text, "=")
		rows = append(rows, row.Row{row.FromText(name), {Set: hasValue, Text: value}})
	}
	return rows, nil
}

type signature struct {
	expr.Signature
	eval evaluator
}

var signatures = sync.OnceValue(func() (all []signature) {
	for _, f := range slices.Concat(functions, referenceFunctions(), privilegeFunctions()) {
		s := expr.Signature{Optional: strings.Count(f.parameters, "?"), Result: typesByName[f.result].sql}
		s.CalledOnNull = f.names == "format_type"
		for name := range strings.FieldsSeq(strings.ReplaceAll(f.parameters, "?", "")) {
			var t row.Type
			if name != "any" {
				t = typesByName[name].sql
			}
			s.Parameters = append(s.Parameters, t)
		}
		for s.Name = range strings.FieldsSeq(f.names) {
			all = append(all, signature{s, f.eval})
		}
	}
	return all
})

// referenceFunctions returns to_regclass and its like, and the functions that expr calls for casts from and to text.
func referenceFunctions() (all []function) {
	for _, name := range slices.Sorted(maps.Keys(references)) {
		t := typesByName[name].sql
		all = append(all,
			function{"to_" + name, "text", name, func(c *Catalog, a row.Row) any { return orNull(references[name].find(c, a[0].Text)) }},
			function{name + "in", "text", name, func(c *Catalog, a row.Row) any { return orError(c.ParseReference(t, a[0].Text)) }},
			function{name + "out", "oid", "text", func(c *Catalog, a row.Row) any { return c.FormatReference(t, oid(a[0])) }})
	}
	return all
}

func orError(result any, err error) any {
	if err != nil {
		return err
	}
	return result
}

func oid(v row.Value) uint32 { return uint32(v.Num) }

// optional returns NULL for an argument that was left out.
func optional(args row.Row, at int) row.Value {
	if at < len(args) {
		return args[at]
	}
	return row.Value{}
}

func constant(v any) evaluator { return func(*Catalog, row.Row) any { return v } }

// ofClass is NULL unless the first argument is the OID of a relation.
func ofClass(f func(r *class, args row.Row) any) evaluator {
	return func(c *Catalog, args row.Row) any {
		if r := c.objects().byOID[oid(args[0])]; r != nil {
			return f(r, args)
		}
		return nil
	}
}

func currentSetting(c *Catalog, args row.Row) any {
	s, err := FindSetting(args[0].Text)
	switch {
	case err == nil:
		return s.In(c.session.Settings)
	case optional(args, 1).True():
		return nil
	}
	return err
}

func setConfig(c *Catalog, args row.Row) any {
	if c.session.Set == nil {
		return syntax.Codef("0A000", syntax.Pos{}, "set_config needs a connection to the PostgreSQL listener")
	}
	return orError(c.session.Set(args[0].Text, args[1].Text, args[2].True()))
}

func encodingName(_ *Catalog, args row.Row) any {
	if args[0].Int() == utf8Encoding {
		return "UTF8"
	}
	return ""
}

func userName(c *Catalog, args row.Row) any {
	return cmp.Or(nameOf(c.objects().roles, oid(args[0])), fmt.Sprintf("unknown (OID=%d)", oid(args[0])))
}

func formatType(_ *Catalog, args row.Row) any {
	switch p := typesByOID[oid(args[0])]; {
	case !args[0].Set:
		return nil
	case oid(args[0]) == 0:
		return "-"
	case p == nil:
		return "???"
	default:
		return p.format(args[1].Int())
	}
}

func indexDefinition(r *class, args row.Row) any {
	switch column := optional(args, 1).Int(); {
	case r.Kind != index:
		return nil
	case column == 0:
		return r.indexDefinition(optional(args, 2).True())
	case column > 0 && column <= int64(len(r.Columns)):
		return quote(r.Columns[column-1].Name)
	}
	return ""
}

func constraintDefinition(c *Catalog, args row.Row) any {
	if key := c.objects().byOID[oid(args[0])-constraintOffset+indexOffset]; key != nil && key.Kind == index {
		return "PRIMARY KEY " + columnList(key.Columns)
	}
	for _, k := range c.objects().checks {
		if k.oid == oid(args[0]) {
			return "CHECK " + k.clause()
		}
	}
	return nil
}
