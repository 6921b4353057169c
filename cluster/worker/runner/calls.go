package runner

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/topology/connect"
)

// Run blocks for one life. It returns nil after ctx has ended, within StopTime, and when a source has finished (Status.Finished). After
// an error with connect.ErrFatal in its chain another life is of no use; after any other it is.
func Run(ctx context.Context, l Life) error { return errors.ErrUnsupported }

// ReadPositions tells how far a connector has come. It reads Port, Plugin and Task.
func ReadPositions(ctx context.Context, l Life) (Positions, error) {
	return Positions{}, errors.ErrUnsupported
}

// AlterPositions sets those that are named, of a connector that is stopped. It reads Port, Plugin, Task and Retired.
func AlterPositions(ctx context.Context, l Life, to Positions) error { return errors.ErrUnsupported }

// DeletePositions forgets all of a connector that is stopped or deleted. The caller calls Plugin.Forget. It reads what AlterPositions does.
func DeletePositions(ctx context.Context, l Life) error { return errors.ErrUnsupported }

// Preview reads the first n records and writes nothing. When ctx ends it returns those that it has. It reads no producer and no epoch.
func Preview(ctx context.Context, l Life, n int) ([]Previewed, error) {
	return nil, errors.ErrUnsupported
}

// Deliver writes records of a webhook, and returns when they or their dead letters are durable. It reads no producer and no epoch. Calls
// at the same time may share a Progress, but neither Transform nor converters.
func Deliver(ctx context.Context, l Life, records []connect.Record) error {
	return errors.ErrUnsupported
}
