package controller

import "github.com/millstream-io/millstream/proto/fault"

// Refusal maps the errors of a controller that has stopped, has not started yet or is restarting to fault.NotController, which
// clients retry. All other errors, and nil, are returned unchanged.
func Refusal(err error) error {
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.LeaderNotAvailable, fault.FencedLeaderEpoch, fault.UnknownLeaderEpoch:
		return fault.New(fault.NotController, "the controller has changed or is starting").
			WithHint("try again in a moment; if it lasts, check that a majority of the nodes runs")
	}
	return err
}
