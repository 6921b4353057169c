package backup

import "fmt"

// Partial says what a backup lacks.
type Partial struct {
	Missing []Missing `json:"missing"` // ordered by topic and partition
}

// Missing is the records with the offsets [From, To) of one partition.
type Missing struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"` // -1 if the partition's end is unknown; then all its records are missing
	Reason    Reason `json:"reason"`
	Detail    string `json:"detail,omitempty"` // the error, which names a damaged object
}

// Reason is why records are missing.
type Reason string

// The reasons why records are missing.
const (
	Excluded    Reason = "excluded"    // the topic was left out on request
	Unavailable Reason = "unavailable" // the partition had no leader, or its topic was withheld
	Damaged     Reason = "damaged"     // its log or one of its objects could not be read
	Undecided   Reason = "undecided"   // of a restore: the marker of their transaction may be among damaged offsets
)

// String returns a line such as "clicks/0: offsets 0 to 99 (excluded)".
func (m Missing) String() string {
	what, why := fmt.Sprintf("offsets %d to %d", m.From, m.To-1), string(m.Reason)
	if m.To <= m.From {
		what = "all records"
	}
	if m.Detail != "" {
		why += ": " + m.Detail
	}
	return fmt.Sprintf("%s/%d: %s (%s)", m.Topic, m.Partition, what, why)
}
