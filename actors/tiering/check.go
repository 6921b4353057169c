package tiering

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Check asks the store for this process's object now, because the regular probe notices an outage of an idle store only after half a
// minute. done runs exactly once, within timeout. Its error is nil if the store has answered, and also if this node has not used the store
// yet: its report says why then.
func (s *Service) Check(timeout time.Duration, done func(error)) {
	name := s.Report().Probe
	if name == "" {
		done(nil)
		return
	}
	var once sync.Once
	unanswered := fault.New(fault.StorageError, "the object store %s has not responded within %s", s.p.Objects.URL(""), timeout)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	finish := func(err error) {
		once.Do(func() {
			cancel()
			done(err)
		})
	}
	context.AfterFunc(ctx, func() { finish(unanswered) }) // the workers may all be waiting for the store
	err := s.upkeep.Submit(func() {
		if ctx.Err() != nil {
			return
		}
		if _, err := s.p.Objects.Stat(ctx, probesDir(s.p.Table())+name); ctx.Err() == nil {
			finish(err)
		}
	})
	if err != nil {
		finish(nil) // the node is closing, which says nothing about the store
	}
}
