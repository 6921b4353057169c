package site

import (
	"fmt"
	"runtime/debug"

	"golang.org/x/sync/errgroup"
)

// Each calls do for 0 to count-1, at most limit at once, and waits for all. A panic is repeated on the caller's goroutine, where it ends
// only the task attempt or the request.
func Each(count, limit int, do func(i int)) {
	var running errgroup.Group
	running.SetLimit(limit)
	for i := range count {
		running.Go(func() (err error) {
			defer func() {
				if reason := recover(); reason != nil {
					err = fmt.Errorf("%v\n%s", reason, debug.Stack())
				}
			}()
			do(i)
			return nil
		})
	}
	mustNotHavePanicked(running.Wait())
}

// Both is Each for two different functions.
func Both(first, second func()) {
	both := []func(){first, second}
	Each(len(both), len(both), func(i int) { both[i]() })
}
