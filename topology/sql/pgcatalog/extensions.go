package pgcatalog

// No statement can make a user-defined function, a captured table or an actor type: they come with a program or a connector. So the
// catalog lists them as members of extensions with built-in OIDs, which pg_dump leaves out of its script.
//
// The tables are also the extension's configuration tables, so that a dump has their rows. A warning would not do, since pg_dump shows
// those of the server only with --verbose.

import "slices"

var extensions = []named{{extensionOID, "millstream_functions"}, {externalOID, "millstream_external_tables"}}

// pgExtension lists the extensions that have members.
func (c *Catalog) pgExtension() (rows []fields) {
	members := c.extensionMembers()
	for _, e := range extensions {
		if slices.ContainsFunc(members, func(m fields) bool { return m["refobjid"] == any(e.oid) }) {
			f := fields{"oid": e.oid, "extname": e.name, "extowner": hashOID(c.session.User), "extnamespace": publicOID, "extversion": "1"}
			if e.oid == externalOID {
				var tables []any
				for _, r := range c.externalTables() {
					tables = append(tables, r.oid)
				}
				f["extconfig"], f["extcondition"] = tables, make([]string, len(tables))
			}
			rows = append(rows, f)
		}
	}
	return rows
}

func (c *Catalog) externalTables() []*class {
	return slices.DeleteFunc(c.classes(Table), func(r *class) bool { return !r.Details.External })
}

// extensionMembers returns their rows of pg_depend.
func (c *Catalog) extensionMembers() (rows []fields) {
	add := func(extension, catalog, oid uint32) {
		rows = append(rows, fields{"classid": catalog, "objid": oid, "refclassid": pgExtensionOID, "refobjid": extension, "deptype": "e"})
	}
	for _, p := range c.procedures() {
		if p.schema == publicOID {
			add(extensionOID, pgProcOID, p.oid)
		}
	}
	for _, r := range c.externalTables() {
		add(externalOID, pgClassOID, r.oid)
	}
	return rows
}
