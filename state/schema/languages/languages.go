package languages

import (
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/state/schema/jsonschema"
	"github.com/millstream-io/millstream/state/schema/protobuf"
)

// All returns Avro, Protobuf and JSON Schema. The caller owns the map.
func All() map[schema.Type]schema.Language {
	return map[schema.Type]schema.Language{
		schema.Avro: avro.Language{}, schema.Protobuf: protobuf.Language{}, schema.JSON: jsonschema.Language{},
	}
}
