package stored

import (
	"context"
	"errors"
	"log"
	"time"
)

// Await polls until check returns nil. When ctx ends first, its error includes the last one before that.
func Await(ctx context.Context, check func() error) error {
	var last error
	for slow := time.Tick(20 * time.Second); ; {
		err := check()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(last, err)
		}
		last = err
		select {
		case <-slow:
			log.Println("still waiting:", err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
