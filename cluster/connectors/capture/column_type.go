package capture

import "github.com/millstream-io/millstream/topology/connect/data"

// withColumnType returns the schema of a shaped column, marked with the type that the original has in its database. A masked column is
// plain text.
func (s *Settings) withColumnType(original, shaped Column) *data.Schema {
	t := original.Type
	if t.Name == "" || shaped.masked && shaped.Schema.Type == data.TypeString {
		return shaped.Schema
	}
	for original.Element != nil {
		original = *original.Element
	}
	switch decimals, binary := s.Config["decimal.handling.mode"], s.Config["binary.handling.mode"]; {
	case original.Numeric && (decimals == "string" || decimals == "double"):
		t.Setting = "decimal.handling.mode=" + decimals
	case original.Schema.Type == data.TypeBytes && original.Schema.Name == "" && binary != "bytes":
		t.Setting = "binary.handling.mode=" + binary
	}
	t.Length = original.Length
	return t.Mark(shaped.Schema)
}
