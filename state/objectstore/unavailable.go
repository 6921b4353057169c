package objectstore

import "errors"

// ErrUnavailable marks a transient failure that has outlasted a store's own retries: throttling, a server error, or no connection.
var ErrUnavailable = errors.New("is unavailable")

// Unavailable returns err with the same text and causes, and ErrUnavailable as a further cause.
func Unavailable(err error) error { return unavailable{err} }

type unavailable struct{ error }

func (u unavailable) Unwrap() error { return u.error }

func (unavailable) Is(target error) bool { return target == ErrUnavailable }
