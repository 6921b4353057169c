package rest

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// object is a JSON object.
type object map[string]any

// createRequest is the specification's CreateTableRequest.
func createRequest(name iceberg.Name, d iceberg.Draft) object {
	properties := map[string]string{}
	maps.Copy(properties, d.Properties)
	properties["format-version"] = "2"
	return object{
		"name": name.Table, "schema": iceberg.Schema{Fields: d.Fields}, "properties": properties, "stage-create": false,
		"partition-spec": iceberg.Spec{Fields: append([]iceberg.PartitionField{}, d.Partitions...)},
	}
}

// commitRequest is the specification's CommitTableRequest.
func commitRequest(base *iceberg.Table, c iceberg.Change) object {
	var current *int64 // null: the branch must not exist
	if base.CurrentSnapshotID != 0 {
		current = &base.CurrentSnapshotID
	}
	requirements := []object{
		{"type": "assert-table-uuid", "uuid": base.UUID},
		{"type": "assert-ref-snapshot-id", "ref": iceberg.MainBranch, "snapshot-id": current},
		{"type": "assert-current-schema-id", "current-schema-id": base.CurrentSchemaID},
		{"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.LastColumnID},
	}
	for _, name := range slices.Sorted(maps.Keys(base.Refs)) {
		if len(c.Expired) > 0 && name != iceberg.MainBranch { // it could be moved to a snapshot that expires
			requirements = append(requirements, object{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": base.Refs[name].SnapshotID})
		}
	}
	return object{
		"identifier":   object{"namespace": strings.Split(base.Name.Namespace, "."), "name": base.Name.Table},
		"requirements": requirements, "updates": updates(base.Metadata, c),
	}
}

func updates(base *iceberg.Metadata, c iceberg.Change) []object {
	all := []object{}
	if s := c.Schema; s != nil {
		same := func(old iceberg.Schema) bool {
			return reflect.DeepEqual(old.Fields, s.Fields) && slices.Equal(old.Identifiers, s.Identifiers)
		}
		id := -1 // the schema just added
		// A catalog does not add a schema twice, so the snapshot must name the earlier one.
		if i := slices.IndexFunc(base.Schemas, same); i >= 0 {
			if id = base.Schemas[i].ID; c.Snapshot != nil {
				c.Snapshot = new(*c.Snapshot)
				c.Snapshot.SchemaID = &base.Schemas[i].ID
			}
		} else {
			all = append(all, object{"action": "add-schema", "schema": s, "last-column-id": max(base.LastColumnID, iceberg.LastID(s.Fields))})
		}
		all = append(all, object{"action": "set-current-schema", "schema-id": id})
	}
	if s := c.Snapshot; s != nil {
		all = append(all, object{"action": "add-snapshot", "snapshot": s},
			object{"action": "set-snapshot-ref", "ref-name": iceberg.MainBranch, "type": "branch", "snapshot-id": s.ID})
	}
	if len(c.Properties) > 0 {
		all = append(all, object{"action": "set-properties", "updates": c.Properties})
	}
	for _, id := range c.Expired { // catalogs on older releases of Apache's library take one in each update
		all = append(all, object{"action": "remove-snapshots", "snapshot-ids": []int64{id}})
	}
	return all
}
