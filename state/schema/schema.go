package schema

// ID is a schema ID. It identifies a schema across all subjects, and is in each record that was written with the schema. The
// first is 1.
type ID int32

// Number is the number of a version within its subject, from 1.
type Number int32

// Latest stands for the newest version of a subject.
const Latest Number = -1

// Type names the language of a schema.
type Type string

// The schema types. The default is Avro.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// The limits of a registry. Apply does not enforce them.
const (
	MaxSchemaBytes     = 1 << 20
	MaxSubjectBytes    = 1 << 10
	MaxVersions        = 100_000   // of all subjects, including soft-deleted versions
	MaxBytes           = 256 << 20 // of those versions
	MaxReferenced      = 1000      // versions that a schema references, directly or indirectly
	MaxReferencedBytes = 16 << 20
)

// Schema is a schema text with its references.
type Schema struct {
	Type       Type        `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Text       string      `json:"schema"`
}

// Reference maps a name in a schema to a version: a type in Avro, an import in Protobuf, a $ref in JSON Schema.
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
	Deleted bool `json:"deleted"` // soft-deleted: records with its ID can still be read
}

// Source is the text of a referenced schema, with the name that references it.
type Source struct {
	Name, Text string
}

// Language parses the schemas of one Type. It never accesses a file or a URL, whatever a text names.
type Language interface {
	// Parse parses a text. referenced is in dependency order.
	Parse(text string, referenced []Source) (Parsed, error)

	// Identity returns a value that is the same for two spellings of a schema, and differs for different schemas. It accepts any
	// text.
	Identity(text string) string
}

// Parsed is a valid schema.
type Parsed interface {
	// Text returns the stored form.
	Text() string

	// Misreads returns where and why this schema cannot read data written with another schema of the same Language, or nothing if
	// it can.
	Misreads(writer Parsed) []string
}

// size estimates the memory of a version.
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
