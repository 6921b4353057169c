package pgcatalog

import (
	"cmp"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Kind is the kind of a relation, as in pg_class.relkind.
type Kind string

// The kinds of relations. A stream is a Table without a key.
const (
	Table            Kind = "r"
	View             Kind = "v"
	MaterializedView Kind = "m"
	index            Kind = "i"
)

// Relation is a stream, a table or a view that the user may describe.
type Relation struct {
	Name    string
	Kind    Kind
	Owner   string // "": the session's user
	Columns []row.Column
	// Key has the indexes of a Table's primary key in Columns. It is ignored for views, whose keys may be NULL.
	Key                []int
	Definition         string   // the query of a view
	Reads              []string // the relations that this query names
	Readable, Writable bool     // by the session's user

	Schema    string // "": public
	Qualified bool   // its bare name means another relation, or none

	// Options are its pg_class.reloptions, as name=value, which pg_dump writes into WITH.
	//
	// Unstable: it is for the engine.
	Options []string
	// Details are its comments and constraints.
	//
	// Unstable: it is for the engine.
	Details Details
}

// Session is what a query can learn about its connection. The zero value is useful.
type Session struct {
	User, Database string // both default to millstream
	Superuser      bool
	ProcessID      int32
	// Settings has the values that differ from the defaults, by lower-case name. It is read-only.
	Settings map[string]string
	Zone     *time.Location // the setting TimeZone; nil: UTC
	// Set changes a setting for set_config, and returns the new value. nil: settings cannot be changed.
	Set  func(name, value string, local bool) (string, error)
	UDFs []expr.Function

	// Schemas are those that users have created, and public if its comment was changed. Others exist while they have relations.
	//
	// Unstable: it is for the engine.
	Schemas []Schema
}

// Catalog is the catalog as one statement sees it. It is safe for concurrent use.
type Catalog struct {
	session    Session
	path       func() []syntax.Name
	objects    func() *objects
	procedures func() []procedure
}

// New returns the catalog of a session. relations is called at most once.
func New(s Session, relations func() []Relation) *Catalog {
	s.User, s.Database = cmp.Or(s.User, "millstream"), cmp.Or(s.Database, "millstream")
	c := &Catalog{session: s}
	c.path = sync.OnceValue(func() []syntax.Name {
		path, _ := c.session.SearchPath()
		return path
	})
	c.objects = sync.OnceValue(func() *objects {
		o := newObjects(c.session, relations())
		o.markVisible(c.path())
		return o
	})
	c.procedures = sync.OnceValue(func() []procedure { return listProcedures(c.session.UDFs) })
	return c
}

// The schemas.
const (
	systemSchema   = "pg_catalog"
	publicSchema   = "public"
	standardSchema = "information_schema"
)

// OIDs that PostgreSQL fixes, or that clients expect below firstUserOID.
const (
	heapOID       = 2
	databaseOID   = 5
	systemOID     = 11
	internalOID   = 12 // the language
	btreeOID      = 403
	tablespaceOID = 1663
	publicOID     = 2200
	standardOID   = 13000
	extensionOID  = 13001
	firstUserOID  = 16384
)

// named is an object that has only an OID and a name.
type named struct {
	oid  uint32
	name string
}

var schemas = []named{{systemOID, systemSchema}, {publicOID, publicSchema}, {standardOID, standardSchema}}

// The OIDs of a relation's parts follow its own.
const (
	indexOffset = 1 + iota
	constraintOffset
	ruleOffset
	oidsPerName
)

// hashOID stays below 2^31, because some drivers keep OIDs in signed integers.
func hashOID(name string) uint32 {
	return firstUserOID + crc32.ChecksumIEEE([]byte(name))%(1<<28)*oidsPerName
}

// class is a row of pg_class.
type class struct {
	Relation
	oid    uint32
	schema string
	table  *class // of an index

	visible bool // its name alone finds it in this session
}

// objects holds all that depends on the list of relations.
type objects struct {
	classes []*class
	byOID   map[uint32]*class
	roles   []named // the session's user, then the owners of relations
	schemas []named
	checks  []check
}

func newObjects(s Session, relations []Relation) *objects {
	user := s.User
	o := &objects{byOID: map[uint32]*class{}, roles: []named{{hashOID(user), user}}, schemas: slices.Clone(schemas)}
	for _, created := range s.Schemas {
		if oidOf(o.schemas, created.Name) == 0 {
			o.schemas = append(o.schemas, named{hashOID(created.Name), created.Name})
		}
		o.addRole(cmp.Or(created.Owner, user))
	}
	for _, t := range tables() {
		r := Relation{Name: t.name, Kind: Table, Columns: t.columns[:t.declared], Readable: true}
		o.add(&class{Relation: r, oid: t.oid, schema: t.schema})
	}
	for _, r := range slices.SortedFunc(slices.Values(relations), func(a, b Relation) int { return cmp.Compare(a.Name, b.Name) }) {
		if r.Kind != Table {
			r.Key = nil
		}
		c := &class{Relation: r, oid: hashOID(r.Name), schema: cmp.Or(r.Schema, publicSchema)}
		if c.schema != publicSchema {
			c.oid = hashOID(c.schema + "." + r.Name)
		}
		if oidOf(o.schemas, c.schema) == 0 {
			o.schemas = append(o.schemas, named{hashOID(c.schema), c.schema})
		}
		for o.byOID[c.oid] != nil {
			c.oid += oidsPerName
		}
		o.add(c)
		o.addChecks(c)
		if len(r.Key) > 0 {
			o.add(c.primaryKey())
		}
	}
	return o
}

func (o *objects) add(c *class) {
	c.Owner = cmp.Or(c.Owner, o.roles[0].name)
	o.classes, o.byOID[c.oid] = append(o.classes, c), c
	o.addRole(c.Owner)
}

func (o *objects) addRole(name string) {
	if oidOf(o.roles, name) == 0 {
		o.roles = append(o.roles, named{hashOID(name), name})
	}
}

func (c *class) builtIn() bool { return c.schema == systemSchema || c.schema == standardSchema }

func (c *class) primaryKey() *class {
	key := Relation{Name: cmp.Or(c.Details.KeyName, c.Name+"_pkey"), Kind: index, Owner: c.Owner, Qualified: c.Qualified}
	for _, at := range c.Key {
		key.Columns = append(key.Columns, c.Columns[at])
	}
	return &class{Relation: key, oid: c.oid + indexOffset, schema: c.schema, table: c}
}

// classes lists the relations of some kinds.
func (c *Catalog) classes(kinds ...Kind) (found []*class) {
	for _, r := range c.objects().classes {
		if slices.Contains(kinds, r.Kind) {
			found = append(found, r)
		}
	}
	return found
}

// oidOf returns 0 for an unknown name.
func oidOf(all []named, name string) uint32 {
	for _, n := range all {
		if n.name == name {
			return n.oid
		}
	}
	return 0
}

// nameOf returns "" for an unknown OID.
func nameOf(all []named, oid uint32) string {
	for _, n := range all {
		if n.oid == oid {
			return n.name
		}
	}
	return ""
}
