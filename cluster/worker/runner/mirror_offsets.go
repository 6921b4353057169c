package runner

import (
	"context"
	"fmt"
	"maps"

	"github.com/millstream-io/millstream/topology/connect"
)

// mirrorOffsets implements mirror.Offsets. It keeps the rows that it has read, so a call reads only the new ones.
type mirrorOffsets struct {
	env  *taskEnv
	turn chan struct{} // guards the fields below; unlike a mutex, the wait for it ends with a context

	rows   *takeover                   // nil before the first read, and after an error
	stored map[string]connect.Position // immutable
}

func newMirrorOffsets(env *taskEnv) *mirrorOffsets {
	return &mirrorOffsets{env: env, turn: make(chan struct{}, 1)}
}

// Stored implements mirror.Offsets.
func (o *mirrorOffsets) Stored(ctx context.Context) (map[string]connect.Position, error) {
	select {
	case o.turn <- struct{}{}:
		defer func() { <-o.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := o.readOn(ctx); err != nil {
		o.rows, o.stored = nil, nil
		return nil, fmt.Errorf("read the mirror's source offsets: %w", err)
	}
	return o.stored, nil
}

func (o *mirrorOffsets) readOn(ctx context.Context) error {
	topic, exists := o.env.Port.Table().Topic(PositionsTopic(o.env.name))
	if !exists {
		o.rows, o.stored = nil, nil
		return nil
	}
	at, err := o.env.look(ctx, topic, 0)
	if err != nil {
		return err
	}
	if isSameLog := o.rows != nil && o.rows.positions.ID == topic.ID && o.rows.next <= at.End; !isSameLog {
		o.rows, o.stored = newTakeover(o.env, topic, nil), nil
	}
	before := o.rows.next
	if _, err := o.rows.readRows(ctx, at.End); err != nil {
		return err
	}
	if o.rows.next != before {
		o.stored = maps.Clone(o.rows.book.Positions)
	}
	return o.rows.readable()
}
