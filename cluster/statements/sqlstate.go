package statements

import (
	"errors"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
)

// The SQLSTATEs that the engine assigns.
const (
	tooComplex         = "54001"
	notSupported       = "0A000"
	negativeLimit      = "2201W"
	hasDependents      = "2BP01"
	noPermission       = "42501"
	wrongKind          = "42809"
	undefinedTable     = "42P01"
	undefinedParameter = "42P02"
	duplicateTable     = "42P07"
	duplicateColumn    = "42701"
	undefinedColumn    = "42703"
	undefinedSchema    = "3F000"
	duplicateSchema    = "42P06"
	reservedName       = "42939"
	invalidName        = "42602"
	invalidDefinition  = "42P16"
)

// stated is an error with a SQLSTATE.
type stated struct {
	error
	state string
}

func (s stated) Unwrap() error { return s.error }

// withState returns nil for a nil error.
func withState(state string, err error) error {
	if err == nil {
		return nil
	}
	return stated{err, state}
}

// sqlState returns "" if the error has no more precise SQLSTATE than its fault code gives.
func sqlState(err error) string {
	s, ok := errors.AsType[stated](err)
	switch code := fault.CodeOf(err); {
	case code.Denied():
		return noPermission
	case errors.Is(err, querymemory.ErrFull):
		return querymemory.SQLState
	case ok:
		return s.state
	case code == fault.UnknownTopicOrPartition:
		return undefinedTable
	}
	return ""
}
