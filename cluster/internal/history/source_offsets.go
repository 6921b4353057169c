package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// ErrNoOffsets is the result of connect.Plugin.CheckOffset for settings with which a source ignores its offsets.
var ErrNoOffsets = errors.New("with these settings the source has no position to go back to: leave its offsets as they are")

// ErrOnlyStored is wrapped by a result of connect.Plugin.CheckOffset that accepts the offset. Its text goes into the response.
var ErrOnlyStored = errors.New("that does not move the source, since the external system keeps the position")

// CheckCounted is connect.Plugin.CheckOffset for a source that resumes from Note, and whose At only counts.
func CheckCounted(was, to connect.Position, instead string) error {
	if to.At != was.At && (to.Note == was.Note || to.Note == "" && to.At != connect.Mark{}) {
		return errors.New(`"at" only counts records, and the position is in "note": ` + instead)
	}
	return nil
}

// CheckRemote is connect.Plugin.CheckOffset for a source whose external system keeps the position. Offsets may be copied to a new
// connector.
func CheckRemote(was connect.Position, instead string) error {
	if was.Where == "" {
		return fmt.Errorf("%w: to go back, %s", ErrOnlyStored, instead)
	}
	return errors.New("the external system keeps the position: leave the offset as it is, and " + instead)
}

// Tail reads the last records of each partition that a source may have written, and calls see for those of that source. The headers are
// valid during the call.
type Tail func(ctx context.Context, see func(connect.Position, []record.Header)) error

// TailReader is a source whose records say more about its position than its offsets do.
type TailReader interface {
	// SetTail is called before Open, and the Tail may be used until that returns.
	SetTail(Tail)
}
