package audit

// Topic is where the events are. Only members write it.
const Topic = "__audit"

// Kind says what has happened.
type Kind string

// The kinds.
const (
	Login       Kind = "login"
	LoginFailed Kind = "login_failed"
	Denied      Kind = "denied"
	Changed     Kind = "changed" // or tried by somebody who may: then Error says why not
	Dropped     Kind = "dropped" // events are missing here
)

// Event is one record of the audit. Empty fields are left out.
type Event struct {
	Kind      Kind   `json:"event"`
	User      string `json:"user,omitempty"` // of a failed login: only a name that exists, since people type passwords there
	Door      string `json:"door,omitempty"`
	Remote    string `json:"remote,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Method    string `json:"method,omitempty"`    // of a login
	Operation string `json:"operation,omitempty"` // what was denied, "write"; or the change, "create topic"
	Resource  string `json:"resource,omitempty"`  // its kind: "topic", or "user", "rule", "quota", "application", "member"
	Name      string `json:"name,omitempty"`      // of the resource
	Detail    string `json:"detail,omitempty"`    // the settings or the rule of a change; the reason of a refusal
	Error     string `json:"error,omitempty"`
}
