package manifest

import (
	"fmt"
	"strings"
)

// The Avro schemas of format version 2. Readers match their fields by field-id.

func required(name string, id int, avroType string) string {
	return fmt.Sprintf(`{"name":%q,"type":%s,"field-id":%d}`, name, avroType, id)
}

func optional(name string, id int, avroType string) string {
	return fmt.Sprintf(`{"name":%q,"type":["null",%s],"default":null,"field-id":%d}`, name, avroType, id)
}

func record(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func array(elementID int, avroType string) string {
	return fmt.Sprintf(`{"type":"array","items":%s,"element-id":%d}`, avroType, elementID)
}

// byColumn is a map from field IDs, which Avro can only hold as an array. The ID of its values follows that of its keys.
func byColumn(keyID int, avroType string) string {
	pair := record(fmt.Sprintf("k%d_v%d", keyID, keyID+1), required("key", keyID, intType), required("value", keyID+1, avroType))
	return fmt.Sprintf(`{"type":"array","logicalType":"map","items":%s}`, pair)
}

const (
	booleanType = `"boolean"`
	intType     = `"int"`
	longType    = `"long"`
	stringType  = `"string"`
	bytesType   = `"bytes"`
)

var listSchema = record("manifest_file",
	required("manifest_path", 500, stringType), required("manifest_length", 501, longType), required("partition_spec_id", 502, intType),
	required("content", 517, intType), required("sequence_number", 515, longType), required("min_sequence_number", 516, longType),
	required("added_snapshot_id", 503, longType),
	required("added_files_count", 504, intType), required("existing_files_count", 505, intType), required("deleted_files_count", 506, intType),
	required("added_rows_count", 512, longType), required("existing_rows_count", 513, longType), required("deleted_rows_count", 514, longType),
	optional("partitions", 507, array(508, record("r508",
		required("contains_null", 509, booleanType), optional("contains_nan", 518, booleanType),
		optional("lower_bound", 510, bytesType), optional("upper_bound", 511, bytesType)))),
	optional("key_metadata", 519, bytesType))

func entrySchema(partition string) string {
	return record("manifest_entry",
		required("status", 0, intType), optional("snapshot_id", 1, longType),
		optional("sequence_number", 3, longType), optional("file_sequence_number", 4, longType),
		required("data_file", 2, record("r2",
			required("content", 134, intType), required("file_path", 100, stringType), required("file_format", 101, stringType),
			required("partition", 102, partition), required("record_count", 103, longType), required("file_size_in_bytes", 104, longType),
			optional("column_sizes", 108, byColumn(117, longType)), optional("value_counts", 109, byColumn(119, longType)),
			optional("null_value_counts", 110, byColumn(121, longType)), optional("nan_value_counts", 137, byColumn(138, longType)),
			optional("lower_bounds", 125, byColumn(126, bytesType)), optional("upper_bounds", 128, byColumn(129, bytesType)),
			optional("key_metadata", 131, bytesType), optional("split_offsets", 132, array(133, longType)),
			optional("equality_ids", 135, array(136, intType)), optional("sort_order_id", 140, intType),
			optional("referenced_data_file", 143, stringType))))
}
