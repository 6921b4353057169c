package connect

// SnapshotReporter is a Source that reads whole tables before it follows their changes.
type SnapshotReporter interface {
	// SnapshotProgress lists the tables of this attempt's latest snapshot, in the order in which they are read. It does no I/O, and
	// the caller owns the result.
	SnapshotProgress() []TableProgress
}

// The states of a table in a snapshot.
const (
	TableWaiting = "waiting"
	TableReading = "reading"
	TableDone    = "done"
)

// TableProgress is how far a snapshot has read a table.
type TableProgress struct {
	Table         string `json:"table"`
	State         string `json:"state"`
	Rows          int64  `json:"rows"`
	EstimatedRows int64  `json:"estimated_rows,omitempty"` // from the database's statistics; 0: unknown
	Resumed       bool   `json:"resumed,omitempty"`        // an earlier attempt has read further rows, which Rows does not count
}
