package pgcatalog

// utf8Encoding is PostgreSQL's number for UTF8.
const utf8Encoding = 6

func (c *Catalog) pgDatabase() []fields {
	return []fields{{
		"oid": databaseOID, "datname": c.session.Database, "datdba": hashOID(c.session.User), "encoding": utf8Encoding,
		"datlocprovider": "c", "datallowconn": true, "datconnlimit": -1, "dattablespace": tablespaceOID, "datcollate": "C", "datctype": "C",
	}}
}

func (c *Catalog) pgNamespace() (rows []fields) {
	for _, s := range c.objects().schemas {
		f := fields{"oid": s.oid, "nspname": s.name, "nspowner": hashOID(c.schema(s.name).Owner)}
		if s.oid == publicOID { // as in a new database of PostgreSQL; pg_dump would write any difference into its script
			f["nspacl"] = []string{aclItem(c.session.User, "UC", c.session.User), aclItem("", "U", c.session.User)}
		}
		rows = append(rows, f)
	}
	return rows
}

// publicDescription is the comment that the schema public has in a new database of PostgreSQL.
const publicDescription = "standard public schema"

func (c *Catalog) pgTablespace() []fields {
	return []fields{{"oid": tablespaceOID, "spcname": "pg_default", "spcowner": hashOID(c.session.User)}}
}

func (*Catalog) pgAM() []fields {
	return []fields{{"oid": heapOID, "amname": "heap", "amtype": "t"}, {"oid": btreeOID, "amname": "btree", "amtype": "i"}}
}

func (c *Catalog) pgLanguage() []fields {
	return []fields{{"oid": internalOID, "lanname": "internal", "lanowner": hashOID(c.session.User)}}
}

func (c *Catalog) pgCollation() (rows []fields) {
	for _, n := range []named{{defaultCollation, "default"}, {cCollation, "C"}} {
		rows = append(rows, fields{
			"oid": n.oid, "collname": n.name, "collnamespace": systemOID, "collowner": hashOID(c.session.User), "collprovider": "c",
			"collisdeterministic": true, "collencoding": -1, "collcollate": "C", "collctype": "C",
		})
	}
	return rows
}

func (c *Catalog) pgRoles() (rows []fields) {
	for _, r := range c.objects().roles {
		rows = append(rows, fields{
			"oid": r.oid, "rolname": r.name, "rolsuper": c.isSuperuser(r.name), "rolinherit": true, "rolcreaterole": false,
			"rolcreatedb": false, "rolcanlogin": true, "rolreplication": false, "rolconnlimit": -1, "rolbypassrls": false,
		})
	}
	return rows
}

func (c *Catalog) pgUser() (rows []fields) {
	for _, r := range c.objects().roles {
		rows = append(rows, fields{
			"usename": r.name, "usesysid": r.oid, "usecreatedb": false, "usesuper": c.isSuperuser(r.name), "userepl": false,
			"usebypassrls": false,
		})
	}
	return rows
}

// isSuperuser is NULL for other users, whose permissions the session may not see.
func (c *Catalog) isSuperuser(user string) any {
	if user != c.session.User {
		return nil
	}
	return c.session.Superuser
}
