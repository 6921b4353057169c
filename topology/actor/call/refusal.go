package call

import (
	"errors"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// refusedPrefix tells a refusal from a failure in every protocol.
const refusedPrefix = "refused: "

// Refused returns the error of a call that the handler has refused. Its code is fault.ActorFailed.
func Refused(reason error) error { return fault.New(fault.ActorFailed, refusedPrefix+"%w", reason) }

// RefusalReason returns the reason of an error that Refused has made, also on another machine.
func RefusalReason(err error) (reason string, ok bool) {
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == fault.ActorFailed && strings.HasPrefix(f.Message, refusedPrefix) {
		return f.Message[len(refusedPrefix):], true
	}
	return "", false
}
