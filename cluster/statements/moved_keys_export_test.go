package statements

import (
	"context"
	"errors"
	"time"
)

// AsDuringUpgrade runs statements on DuringUpgrade(e).
func AsDuringUpgrade(ctx context.Context, e *Engine, text string) error {
	_, err := DuringUpgrade(e).Execute(ctx, Request{Text: text})
	return err
}

// DuringUpgrade returns an engine that plans as release 0.3.0 does, and runs no queries itself.
func DuringUpgrade(e *Engine) *Engine {
	ports := e.ports
	ports.KnowDatabaseTypes = func() error { return errors.New("an upgrade is under way") }
	earlier := &Engine{
		config: e.config, ports: ports, formats: e.formats, sessions: e.sessions, indexes: e.indexes, reconciler: e.reconciler, ctx: e.ctx,
		listings: e.listings, staleReports: e.staleReports, writer: e.writer,
	}
	earlier.compiled.Store(e.compiled.Load())
	return earlier
}

// DelayKeyWatch makes the last check for moved keys an hour old.
func DelayKeyWatch(e *Engine) {
	for _, h := range e.compiled.Load().hosted {
		h.keysCheckedAt.Store(new(time.Now().Add(-time.Hour)))
	}
}
