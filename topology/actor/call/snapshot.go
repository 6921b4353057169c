package call

import (
	"encoding/json"
	"time"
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
	Name string    `json:"name"`
	Due  time.Time `json:"due"`
}

// MarshalJSON writes a JSON state as "state", and any other as "state_base64".
func (s Snapshot) MarshalJSON() ([]byte, error) {
	shown := struct {
		ID     string          `json:"id"`
		Found  bool            `json:"found"`
		JSON   json.RawMessage `json:"state,omitzero"`
		Binary []byte          `json:"state_base64,omitzero"`
		Timers []Timer         `json:"timers"`
	}{ID: s.ID, Found: s.State != nil, Binary: s.State, Timers: append([]Timer{}, s.Timers...)}
	if utf8.Valid(s.State) && json.Valid(s.State) {
		shown.JSON, shown.Binary = s.State, nil
	}
	return json.Marshal(shown)
}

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
	Actors []Snapshot `json:"actors"`
	Next   string     `json:"cursor"` // empty after the last page
}
