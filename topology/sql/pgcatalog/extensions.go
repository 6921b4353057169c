package pgcatalog

// No statement can make a user-defined function: it comes with a program. So the catalog lists such functions as members of an extension
// with a built-in OID, which pg_dump leaves out of its script.

// pgExtension lists that extension if it has members.
func (c *Catalog) pgExtension() []fields {
	if len(c.extensionMembers()) == 0 {
		return nil
	}
	return []fields{{
		"oid": uint32(extensionOID), "extname": "millstream_functions", "extowner": hashOID(c.session.User), "extnamespace": publicOID,
		"extversion": "1",
	}}
}

// extensionMembers returns their rows of pg_depend.
func (c *Catalog) extensionMembers() (rows []fields) {
	for _, p := range c.procedures() {
		if p.schema == publicOID {
			rows = append(rows, fields{
				"classid": uint32(pgProcOID), "objid": p.oid, "refclassid": pgExtensionOID, "refobjid": uint32(extensionOID), "deptype": "e",
			})
		}
	}
	return rows
}
