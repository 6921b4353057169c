package controller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: the caller of a stopped controller is sent to the next one, and every other error stays as it is. Method: a table.
func TestRefusal(t *testing.T) {
	for _, c := range []struct {
		err  error
		want fault.Code
	}{
		{nil, fault.None}, {errors.New("odd"), fault.Unknown},
		{fault.New(fault.NotLeader, "gone"), fault.NotController},
		{fmt.Errorf("wrapped: %w", fault.New(fault.LeaderNotAvailable, "crashed")), fault.NotController},
		{fault.New(fault.FencedLeaderEpoch, "late"), fault.NotController},
		{fault.New(fault.UnknownLeaderEpoch, "early"), fault.NotController},
		{fault.New(fault.TopicAlreadyExists, "t"), fault.TopicAlreadyExists},
		{fault.New(fault.RequestTimedOut, "slow"), fault.RequestTimedOut},
		{fault.New(fault.Closing, "closing"), fault.Closing},
	} {
		if err := Refusal(c.err); fault.CodeOf(err) != c.want || c.want != fault.NotController && err != c.err {
			t.Errorf("%v became %v, want %v", c.err, err, c.want)
		}
	}
}
