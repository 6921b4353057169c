package controller

import "github.com/millstream-io/millstream/proto/fault"

// Refusal turns what the runtime and the metadata log say of somebody who is over, is not there yet or begins again
// into fault.NotController, which clients know how to follow. All other errors, and nil, stay as they are.
func Refusal(err error) error {
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.LeaderNotAvailable, fault.FencedLeaderEpoch, fault.UnknownLeaderEpoch:
		return fault.New(fault.NotController, "the controller has changed or is starting").WithHint("try again in a moment")
	}
	return err
}
