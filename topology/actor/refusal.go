package actor

import "fmt"

// Refusal is a handler's decision not to accept a message. The message has no effect, whoever waits for its reply gets the reason, and
// the error policy is not asked.
type Refusal struct{ Reason string }

// Refuse returns a *Refusal whose reason is formatted as by fmt.Sprintf. A handler returns it, wrapped or not.
func Refuse(format string, args ...any) error { return &Refusal{Reason: fmt.Sprintf(format, args...)} }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }
