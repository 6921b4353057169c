package mirror

// Plan is the result of a dry run.
type Plan struct {
	SourceCluster string         `json:"source_cluster"`
	Topics        []PlannedTopic `json:"topics"`
	// Copied counts what else would be kept in step, with the keys of Progress.Copied.
	Copied   map[string]int64 `json:"copied,omitempty"`
	Findings []Finding        `json:"findings,omitempty"`
}

// PlannedTopic is a topic that would be mirrored.
type PlannedTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"`
	Bytes      int64  `json:"bytes"` // of one replica; -1 if the other cluster does not tell

	Validates bool `json:"-"` // it has schema id validation
}

// Finding is something that cannot be carried over as it is.
type Finding struct {
	Subject string `json:"subject"` // such as "topic orders" or "user alice"
	What    string `json:"what"`
	Remedy  string `json:"remedy,omitempty"`
	// Blocks means that records, offsets or schemas of the subject would not be copied. For SubjectSchemaIDs they are copied, but may be
	// decoded with a wrong schema.
	Blocks bool `json:"blocks,omitempty"`
}

// SubjectSchemaIDs is the Subject of the findings about sampled records.
const SubjectSchemaIDs = "schema ids"
