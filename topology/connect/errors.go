package connect

import (
	"errors"
	"fmt"
)

// ErrNotLetIn is the error of Plugin.Receive for a request without the right secret.
var ErrNotLetIn = errors.New("the request has not the secret of this webhook")

// Marks in the chain of an error.
var (
	ErrFatal = errors.New("it will not pass by itself")
	ErrUnfit = errors.New("a record of the batch is refused")
)

type marked struct{ err, mark error }

func (m marked) Error() string   { return m.err.Error() }
func (m marked) Unwrap() []error { return []error{m.err, m.mark} }

// Fatal marks an error that only other settings or positions can mend: the task is FAILED until it is restarted. What somebody may
// mend on the other side, such as a password or a missing table, is not fatal.
func Fatal(err error) error { return marked{err, ErrFatal} }

// Unfit marks the error of a Write that is refused for the data of a record, without knowing which. The batch is written again in
// halves, with the same Sink, until that record is alone. So nothing of it must have been written, or writing it again does no harm.
func Unfit(err error) error { return marked{err, ErrUnfit} }

// Early is the error of a Write that has written nothing, since a constraint refuses these records until others are written: a row
// whose parent is in another partition, for example. It is not empty. It counts as made by Unfit where they cannot wait.
type Early []Refusal

// Error tells of the first.
func (e Early) Error() string { return e[0].Err.Error() }

// Is makes it one of Unfit.
func (e Early) Is(target error) bool { return target == ErrUnfit }

// Refused is the error of a Write that has written all records but these. It is not empty.
type Refused []Refusal

// Refusal is one record that the other side will never take.
type Refusal struct {
	Index int // in the batch
	Err   error
}

// Error tells of the first.
func (r Refused) Error() string { return fmt.Sprintf("%d refused: %v", len(r), r[0].Err) }

// Problem is a fault of settings.
type Problem struct {
	Key     string // the setting to look at
	Message string // what, why, and what to try
}

// Problemf makes a list of one Problem.
func Problemf(key, format string, args ...any) []Problem {
	return []Problem{{key, fmt.Sprintf(format, args...)}}
}

// Error names the setting.
func (p Problem) Error() string { return p.Key + ": " + p.Message }
