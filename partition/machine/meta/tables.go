package meta

import "github.com/millstream-io/millstream/partition/placement"

// TableKind is the kind of the definitions that point to the Iceberg tables of the built-in catalog.
const TableKind = "iceberg-table"

// KnowTables rejects Iceberg tables while a node has a build that would restore their pointers into another cluster. Error:
// fault.UnsupportedVersion.
func KnowTables(t *placement.Table) error {
	return know(t, versionOfTables, "Iceberg tables work when every node has a build that knows them")
}
