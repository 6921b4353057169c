package unapplied

import "errors"

type marked struct{ error }

// Unwrap returns the error without the mark.
func (m marked) Unwrap() error { return m.error }

// Mark returns err with the mark, or nil for nil.
func Mark(err error) error {
	if err == nil {
		return nil
	}
	return marked{err}
}

// Is reports whether err, or an error that it wraps, has the mark.
func Is(err error) bool {
	_, ok := errors.AsType[marked](err)
	return ok
}
