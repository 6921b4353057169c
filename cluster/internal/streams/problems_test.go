package streams

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: health names a stream that does not say how its schedules are, and uses a response that is there. Method: each response, after
// the time is up.
func TestUnansweredChecks(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for response, want := range map[any]string{
		nil: "schedules of stream s is unknown: it has not responded", fault.New(fault.RequestTimedOut, "busy"): "is unknown: busy",
		fault.New(fault.NotLeader, "moved"): "[]", stream.ScheduleStatus{}: "[]", stream.ScheduleStatus{Throttled: true}: "over 1 MiB/s",
	} {
		c := check{"s", "schedules", scheduleProblems, make(chan any, 1)}
		if response != nil {
			c.response <- response
		}
		if got := fmt.Sprint(c.await(ctx)); !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", response, got, want)
		}
	}
}
