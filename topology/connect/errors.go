package connect

import (
	"errors"
	"fmt"
)

// ErrNotLetIn is the authentication error of Plugin.Receive: the request lacks the webhook's secret.
var ErrNotLetIn = errors.New("the request lacks the secret of this webhook")

// Sentinels that Fatal and Unfit add to the chain of an error, for errors.Is.
var (
	ErrFatal = errors.New("retrying will not help")
	ErrUnfit = errors.New("a record of the batch is rejected")
)

type marked struct{ err, mark error }

func (m marked) Error() string   { return m.err.Error() }
func (m marked) Unwrap() []error { return []error{m.err, m.mark} }

// Fatal marks an error that only a change of settings or offsets can fix. The task is FAILED until it is restarted. An error that
// someone can fix in the external system, such as a password or a missing table, is not fatal.
func Fatal(err error) error { return marked{err, ErrFatal} }

// Unfit marks the error of a Write that was rejected because of the data of an unknown record. The batch is then bisected and
// written again with the same Sink until that record is isolated. So the failed Write must have written nothing, or be
// idempotent.
func Unfit(err error) error { return marked{err, ErrUnfit} }

// Early is the error of a Write that wrote nothing because a constraint rejects the listed records until other records are
// written, such as a row whose parent is in another partition. It must not be empty. If the records cannot be deferred, it is
// treated like an error from Unfit.
type Early []Refusal

// Error returns the error of the first record.
func (e Early) Error() string { return e[0].Err.Error() }

// Is makes Early match ErrUnfit.
func (e Early) Is(target error) bool { return target == ErrUnfit }

// Refused is the error of a Write that wrote all records except the listed ones. It must not be empty.
type Refused []Refusal

// Refusal is a record that the external system rejects permanently, with the reason.
type Refusal struct {
	Index int // in the batch
	Err   error
}

// Error returns the number of records and the error of the first.
func (r Refused) Error() string { return fmt.Sprintf("%d refused: %v", len(r), r[0].Err) }

// Problem is a validation error in a connector's settings.
type Problem struct {
	Key     string // the setting to check
	Message string // what is wrong, why, and what to try
}

// Problemf returns a list with one Problem.
func Problemf(key, format string, args ...any) []Problem {
	return []Problem{{key, fmt.Sprintf(format, args...)}}
}

// Error returns the setting's name and the message.
func (p Problem) Error() string { return p.Key + ": " + p.Message }
