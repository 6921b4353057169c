package protobuf

import "strings"

// known has the files that clients import without a reference, beside those of google/protobuf. Only their shape on the wire is here.
var known = map[string]string{
	"confluent/type/decimal.proto": `message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/meta.proto": `import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"google/type/date.proto":      `message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/timeofday.proto": `message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
	"google/type/money.proto":     `message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google/type/latlng.proto":    `message LatLng { double latitude = 1; double longitude = 2; }`,
	"google/type/decimal.proto":   `message Decimal { string value = 1; }`,
}

// builtIn returns the text of a known file. Its package is its folder.
func builtIn(name string) (string, bool) {
	body, ok := known[name]
	if !ok {
		return "", false
	}
	folder := name[:strings.LastIndex(name, "/")]
	return `syntax = "proto3"; package ` + strings.ReplaceAll(folder, "/", ".") + "; " + body, true
}
