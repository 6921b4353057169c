package mirror

// Verification is the result of comparing mirrored topics with their originals.
type Verification struct {
	Topics []VerifiedTopic `json:"topics"`
}

// Verdict is the result of a comparison.
type Verdict string

// The verdicts.
const (
	Equal        Verdict = "equal"
	Differs      Verdict = "differs"
	Incomparable Verdict = "cannot be compared"
)

// VerifiedTopic is the comparison of one topic.
type VerifiedTopic struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	Records int64   `json:"records"` // that were compared
	Behind  int64   `json:"behind"`  // offsets that were not copied yet, and so were not compared
	// Expired counts the offsets that retention has deleted in only one cluster, and so were not compared.
	Expired int64    `json:"expired,omitempty"`
	Details []string `json:"details,omitempty"` // each names a partition and an offset, and reveals no record
	// SchemaDoubts means that Details name records whose schema IDs are wrong or unchecked, whatever the Verdict.
	SchemaDoubts bool `json:"schema_doubts,omitempty"`
}

// Promote asks for topics to become writable.
type Promote struct {
	Topics  []string `json:"topics,omitempty"`  // none stands for all
	Force   bool     `json:"force,omitempty"`   // also without the other cluster, or with records missing
	Reverse bool     `json:"reverse,omitempty"` // copy new records to the other cluster from then on
	WaitMs  int64    `json:"wait_ms,omitempty"` // how long to wait for the copy to catch up; 0: 30 s
	// EndReverse promotes nothing, but ends the copying to the other cluster, so that clients can move back. Without Force it fails
	// unless that cluster has all records and all groups' offsets.
	EndReverse bool `json:"end_reverse,omitempty"`
}

// Promoted is the result of a promotion.
type Promoted struct {
	Topics   []PromotedTopic `json:"topics"`
	Warnings []string        `json:"warnings,omitempty"`
}

// PromotedTopic is a topic that is writable now.
type PromotedTopic struct {
	Name    string  `json:"name"`
	Cut     []int64 `json:"cut"` // the end offset of each partition at the promotion
	Already bool    `json:"already,omitempty"`
	Forced  bool    `json:"forced,omitempty"`
	Reverse bool    `json:"reverse,omitempty"`
	// End has the end offsets here when the way back has ended, if they could be read.
	End []int64 `json:"end,omitempty"`
	// LagRecords is the last known lag of a forced promotion, from the time LagKnownMs. It is -1 if none is known.
	LagRecords int64 `json:"lag_records"`
	LagKnownMs int64 `json:"lag_known_ms,omitempty"`
}
