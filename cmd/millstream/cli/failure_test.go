//go:build node || integration

package cli

import (
	"context"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: where time is over, people hear what kept a node from answering as they wished, if that is known. Method: errors as the
// client gives them, with and without one below.
func TestReasonBehindTimeout(t *testing.T) {
	t.Parallel()
	full := fault.New(fault.DiskFull, "the disk is full").WithHint("make room")
	over := func(err error) error { return fault.New(fault.RequestTimedOut, "not written in time: %w", err) }
	for _, c := range []struct {
		err      error
		why, try string
	}{
		{over(over(full)), full.Message, full.Hint},
		{fmt.Errorf("produce: %w", over(full)), full.Message, full.Hint},
		{over(context.DeadlineExceeded), "no answer within the time limit", "a longer --timeout, or look at the node's log"},
		{context.DeadlineExceeded, "no answer within the time limit", "a longer --timeout, or look at the node's log"},
		{full, full.Message, full.Hint},
	} {
		if f := refused("1 record was not accepted", c.err); f.why != c.why || f.try != c.try {
			t.Errorf("%v became why %q, try %q", c.err, f.why, f.try)
		}
	}
}
