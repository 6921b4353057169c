package sqlstate

// Error is a reason with its SQLSTATE.
type Error struct{ Code, Reason string }

// Error returns the reason.
func (e *Error) Error() string { return e.Reason }

var codes = map[string]string{}

// Define registers a reason. Only initializers of package variables may call it.
func Define(code, reason string) *Error {
	codes[reason] = code
	return &Error{code, reason}
}

// Of returns the code of a reason, or "" if it was not defined.
func Of(reason string) string { return codes[reason] }
