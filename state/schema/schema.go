package schema

// ID names a schema in all subjects, and stands in each record that was written with it. The first is 1.
type ID int32

// Number counts the versions of a subject, from 1.
type Number int32

// Latest stands for the newest version of a subject.
const Latest Number = -1

// Type names the language of a schema.
type Type string

// The types. Where none is written it is Avro.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// The limits of a registry. Rows are applied whatever their size and number.
const (
	MaxSchemaBytes     = 1 << 20
	MaxSubjectBytes    = 1 << 10
	MaxVersions        = 100_000   // of all subjects, with those that are soft-deleted
	MaxBytes           = 256 << 20 // of those versions
	MaxReferenced      = 1000      // versions that a schema needs, directly or through others
	MaxReferencedBytes = 16 << 20
)

// Schema is a text with what it refers to.
type Schema struct {
	Type       Type        `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Text       string      `json:"schema"`
}

// Reference says which version is meant by a name in a schema: a type in Avro, an import in Protobuf, a $ref in JSON Schema.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Number  Number `json:"version"`
}

// Version is a schema under a subject. Its References are read-only.
type Version struct {
	Subject string `json:"subject"`
	Number  Number `json:"version"`
	ID      ID     `json:"id"`
	Schema  `yaml:",inline"`
	Deleted bool `json:"deleted"` // softly: records that have its id can still be read
}

// Source is a text that is referred to, under the name by which it is.
type Source struct {
	Name, Text string
}

// Language reads the schemas of one Type. It reaches no file and no address, whatever a text names.
type Language interface {
	// Parse reads a text. In referenced each stands behind those that it needs.
	Parse(text string, referenced []Source) (Parsed, error)

	// Identity is the same for two spellings of a schema, and differs for two schemas. It takes any text.
	Identity(text string) string
}

// Parsed is a valid schema.
type Parsed interface {
	// Text is how it is stored.
	Text() string

	// Misreads tells where and why it cannot read what was written with a schema of the same Language; nothing if it can.
	Misreads(writer Parsed) []string
}

// size is about what a version takes of the memory.
func (v *Version) size() int {
	n := len(v.Subject) + len(v.Text)
	for _, ref := range v.References {
		n += len(ref.Name) + len(ref.Subject)
	}
	return n
}

func (s Schema) language() Type {
	if s.Type == "" {
		return Avro
	}
	return s.Type
}
