package worker

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/millstream-io/millstream/proto/definition"
)

func (w *Worker) editStored(ctx context.Context, name string, edit func(*stored)) error {
	return w.store(ctx, func(c *catalog) (*defined, error) {
		next := *c.byName[name]
		edit(&next.stored)
		return &next, nil
	})
}

// Untrack stores a sink as release 0.3.0 does.
func Untrack(ctx context.Context, w *Worker, name string) error {
	return w.editStored(ctx, name, func(s *stored) { s.Tracked, s.Copied = false, nil })
}

// LeaveRoom pads a definition, so that only some bytes are free.
func LeaveRoom(ctx context.Context, w *Worker, name string, free int) error {
	return w.editStored(ctx, name, func(s *stored) {
		s.Guarantee = ""
		body, _ := json.Marshal(s)
		s.Guarantee = strings.Repeat("x", definition.MaxBytes-len(body)-free)
	})
}
