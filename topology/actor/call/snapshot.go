package call

import (
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// Snapshot is what is committed for one actor. The caller owns it.
type Snapshot struct {
	ID     string
	State  []byte // nil: it has none
	Timers []Timer
}

// Timer is a timer that has not fired yet.
type Timer struct {
	Name  string `json:"name"`
	DueMs int64  `json:"due_ms"` // Unix milliseconds
}

// SnapshotJSON is a Snapshot in the HTTP and NATS APIs.
type SnapshotJSON struct {
	ID     string          `json:"id"`
	Found  bool            `json:"found"`
	State  json.RawMessage `json:"state,omitzero"`
	Base64 []byte          `json:"state_base64,omitzero"`
	Timers []Timer         `json:"timers"`
}

// JSON embeds a state that is JSON, unless base64 is set. Any other state is in base64.
func (s Snapshot) JSON(base64 bool) SnapshotJSON {
	shown := SnapshotJSON{ID: s.ID, Found: s.State != nil, Base64: s.State, Timers: append([]Timer{}, s.Timers...)}
	if !base64 && utf8.Valid(s.State) && json.Valid(s.State) {
		shown.State, shown.Base64 = s.State, nil
	}
	return shown
}

// MarshalJSON implements json.Marshaler.
func (s Snapshot) MarshalJSON() ([]byte, error) { return json.Marshal(s.JSON(false)) }

// Status says whether an application handles messages.
type Status string

// The statuses. Only a running application takes calls.
const (
	Running Status = "running"
	Paused  Status = "paused"
	Waiting Status = "waiting" // for a worker
	Stopped Status = "stopped"
)

// Type describes an actor type.
type Type struct {
	App        string `json:"app"`
	Name       string `json:"type"`
	Partitions int    `json:"partitions"`
	Status     Status `json:"status"`
	Job        bool   `json:"job"` // the application runs as a standalone job

	// Blocked is how many actors are known to be blocked. Those of tasks that start or cannot commit are not counted, and those of a job
	// only by a node.
	Blocked int `json:"blocked,omitempty"`

	// Methods is empty for a type without methods, and for one whose application has not told them.
	Methods Methods `json:"methods,omitempty"`
}

// Methods is the sorted names of a type's methods, separated by commas, which keeps a Type comparable. In JSON it is an array.
type Methods string

// Names returns the names.
func (m Methods) Names() []string {
	return strings.FieldsFunc(string(m), func(r rune) bool { return r == ',' })
}

// MarshalJSON implements json.Marshaler.
func (m Methods) MarshalJSON() ([]byte, error) { return json.Marshal(m.Names()) }

// UnmarshalJSON implements json.Unmarshaler.
func (m *Methods) UnmarshalJSON(text []byte) error {
	var names []string
	err := json.Unmarshal(text, &names)
	*m = Methods(strings.Join(names, ","))
	return err
}

// The number of actors in a Page.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// Scan requests one page of the actors of a type.
type Scan struct {
	App, Type string
	Prefix    string // of the ids
	Cursor    string // Next of the previous page; empty for the first
	Limit     int    // 0: DefaultLimit
}

// Page has actors in the order of their partitions, and by id within each. It may have fewer than the limit, even if more follow.
type Page struct {
	Actors []Snapshot
	Next   string // empty after the last page
}
