package pgcatalog

// No statement can make a user-defined function, a captured table or an actor type: they come with a program or a connector. So the
// catalog lists them as members of extensions with built-in OIDs, which pg_dump leaves out of its script.

import "slices"

var extensions = []named{{extensionOID, "millstream_functions"}, {externalOID, "millstream_external_tables"}}

// pgExtension lists the extensions that have members.
func (c *Catalog) pgExtension() (rows []fields) {
	members := c.extensionMembers()
	for _, e := range extensions {
		if slices.ContainsFunc(members, func(m fields) bool { return m["refobjid"] == any(e.oid) }) {
			rows = append(rows, fields{
				"oid": e.oid, "extname": e.name, "extowner": hashOID(c.session.User), "extnamespace": publicOID, "extversion": "1",
			})
		}
	}
	return rows
}

// extensionMembers returns their rows of pg_depend. The schema of an external table is a member unless a user has created it.
func (c *Catalog) extensionMembers() (rows []fields) {
	add := func(extension, catalog, oid uint32) {
		rows = append(rows, fields{"classid": catalog, "objid": oid, "refclassid": pgExtensionOID, "refobjid": extension, "deptype": "e"})
	}
	for _, p := range c.procedures() {
		if p.schema == publicOID {
			add(extensionOID, pgProcOID, p.oid)
		}
	}
	settled := map[string]bool{publicSchema: true}
	for _, created := range c.session.Schemas {
		settled[created.Name] = true
	}
	for _, r := range c.classes(Table) {
		if !r.Details.External {
			continue
		}
		if add(externalOID, pgClassOID, r.oid); !settled[r.schema] {
			settled[r.schema] = true
			add(externalOID, pgNamespaceOID, oidOf(c.objects().schemas, r.schema))
		}
	}
	return rows
}
