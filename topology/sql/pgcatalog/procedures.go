package pgcatalog

import (
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql/expr"
)

// procedure is a row of pg_proc: one signature of a function. Its types are only text, since most functions are polymorphic.
type procedure struct {
	named
	schema                   uint32
	kind                     string
	arguments, result, about string
}

// builtInProcedures includes the input and output functions of types, by whose names drivers recognize arrays.
var builtInProcedures = sync.OnceValue(func() (all []procedure) {
	for _, d := range expr.List(nil) {
		all = append(all, proceduresOf(d, systemOID)...)
	}
	prefixes := []string{"array_"}
	for _, b := range baseTypes {
		prefixes = append(prefixes, b.io)
	}
	for _, prefix := range prefixes {
		for _, suffix := range []string{"in", "out", "recv", "send"} {
			all = append(all, procedure{named: named{hashOID(prefix + suffix), prefix + suffix}, schema: systemOID, kind: "f"})
		}
	}
	return slices.Clip(all)
})

// listProcedures puts user-defined functions into the schema public.
func listProcedures(udfs []expr.Function) []procedure {
	all := builtInProcedures()
	if len(udfs) == 0 {
		return all
	}
	for _, d := range expr.List(udfs) {
		for _, p := range proceduresOf(d, publicOID) {
			if !slices.ContainsFunc(all, func(known procedure) bool { return known.named == p.named }) {
				all = append(all, p)
			}
		}
	}
	return all
}

func proceduresOf(d expr.Description, schema uint32) (all []procedure) {
	for _, signature := range d.Signatures {
		p := procedure{named: named{hashOID(signature), strings.ToLower(d.Name)}, schema: schema, kind: "f", about: d.Description}
		p.arguments, p.result, _ = strings.Cut(strings.TrimPrefix(signature, d.Name+"("), ") → ")
		if d.Aggregate {
			p.kind = "a"
		}
		all = append(all, p)
	}
	return all
}

// procedure returns the zero value for an unknown OID.
func (c *Catalog) procedure(oid uint32) procedure {
	for _, p := range c.procedures() {
		if p.oid == oid {
			return p
		}
	}
	return procedure{}
}

func (c *Catalog) pgProc() (rows []fields) {
	for _, p := range c.procedures() {
		rows = append(rows, fields{
			"oid": p.oid, "proname": p.name, "pronamespace": p.schema, "proowner": hashOID(c.session.User), "prolang": internalOID,
			"prokind": p.kind, "provolatile": "v", "proparallel": "s", "prosrc": p.name, "prorettype": c.findType(p.result),
			"pronargs": len(strings.FieldsFunc(p.arguments, func(r rune) bool { return r == ',' })),
		})
	}
	return rows
}
