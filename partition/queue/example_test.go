package queue

import (
	"fmt"
	"time"
)

func Example() {
	now := time.Unix(0, 0)
	q := New(now, Config{AckWait: time.Minute}, recordsOf(2), Begin{})

	taken, _ := q.Take(now, Ask{Records: 2})
	_ = q.Settle(now, []Settlement{{Offset: taken[0].Offset, Outcome: Ack}})

	taken, _ = q.Take(q.NextTick(now), Ask{Records: 2})
	fmt.Printf("%+v\n", taken)
	// Output: [{Offset:1 Count:2 Sequence:3 Pending:0}]
}
