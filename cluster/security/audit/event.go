package audit

// Topic holds the events. Only nodes write to it.
const Topic = "__audit"

// Kind says what has happened.
type Kind string

// The kinds.
const (
	Login       Kind = "login"
	LoginFailed Kind = "login_failed"
	Denied      Kind = "denied"
	Changed     Kind = "changed" // or attempted by an authorized caller: then Error says why it failed
	Dropped     Kind = "dropped" // events are missing here
)

// Event is one record of the audit log. Empty fields are left out.
type Event struct {
	Kind      Kind   `json:"event"`
	User      string `json:"user,omitempty"` // on a failure only a name that exists, because people type passwords there
	Door      string `json:"door,omitempty"`
	Remote    string `json:"remote,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Method    string `json:"method,omitempty"`    // of an authentication
	Operation string `json:"operation,omitempty"` // what was denied, "write"; or the change, "create topic"
	Resource  string `json:"resource,omitempty"`  // its kind: "topic", or "user", "rule", "quota", "application", "member"
	Name      string `json:"name,omitempty"`      // of the resource
	Detail    string `json:"detail,omitempty"`    // the settings or the ACL of a change; the reason for a denial
	Error     string `json:"error,omitempty"`
}
