package nats

// A durable consumer is copied with its settings, and begins at its ack floor. It follows its original until it delivers a message here.
// Before it is first copied, a source offset marks it as the mirror's, so that only such consumers are deleted with their originals.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/topology/connect"
)

// consumerMark begins the source partition consumer/STREAM/CONSUMER, whose Note is the ID of the topic.
const consumerMark = "consumer/"

// consumerCopies is what one task attempt or one promotion knows of a stream's consumers.
type consumerCopies struct {
	*streamCopy
	store func(context.Context, ...connect.Position) error
	// marked has the consumers that the mirror has copied, with what it last wrote; "" if that is not known.
	marked map[string]string
	// snapshots has the results of findSnapshotEnd for some of them.
	snapshots map[string]snapshot
}

func (c *streamCopy) consumerCopies(store func(context.Context, ...connect.Position) error) *consumerCopies {
	all := &consumerCopies{streamCopy: c, store: store, marked: map[string]string{}, snapshots: map[string]snapshot{}}
	for _, p := range c.copied[c.topic.Name] {
		if p.Note == c.topic.ID.String() {
			all.marked[p.Where[strings.LastIndexByte(p.Where, '/')+1:]] = ""
		}
	}
	return all
}

func (c *consumerCopies) mark(name string, gone bool) connect.Position {
	return connect.Position{Where: consumerMark + c.topic.Name + "/" + name, Note: c.topic.ID.String(), Gone: gone}
}

// consumerReport is the result of copying the consumers of a stream.
type consumerReport struct {
	copied   []originalConsumer
	failures []string // about those that are not here as they should be
	warnings []string // about those that are used here
}

// copyAll brings all consumers up to date.
func (c *consumerCopies) copyAll(ctx context.Context) (r consumerReport, _ error) {
	all, err := c.source.consumers(ctx, c.topic.Name)
	if err != nil {
		return r, err
	}
	here, err := c.target.Streams.Consumers(ctx, c.topic)
	if err = cmp.Or(err, c.look(ctx, false)); err != nil {
		return r, err
	}
	wanted, marks := map[string]bool{}, []connect.Position(nil)
	for _, o := range all {
		wanted[o.Name] = o.durable() && c.hasConsumer(o.Name)
		if _, isMarked := c.marked[o.Name]; wanted[o.Name] && !isMarked && !here[o.Name].InUse {
			marks = append(marks, c.mark(o.Name, false))
		}
	}
	for name := range c.marked { // first, since a new consumer of a work queue may take over their subjects
		if _, exists := here[name]; !wanted[name] && exists && !here[name].InUse {
			err = cmp.Or(err, c.target.Streams.DeleteConsumer(ctx, c.topic, name))
		}
		if !wanted[name] {
			marks = append(marks, c.mark(name, true))
		}
	}
	if len(marks) > 0 && err == nil {
		err = c.store(ctx, marks...)
	}
	if err != nil {
		return r, err
	}
	for _, p := range marks {
		if name := p.Where[strings.LastIndexByte(p.Where, '/')+1:]; p.Gone {
			delete(c.marked, name)
			delete(c.snapshots, name)
		} else {
			c.marked[name] = ""
		}
	}
	for _, o := range all {
		if wanted[o.Name] {
			err = cmp.Or(err, c.copyOne(ctx, o, here, &r))
		}
	}
	return r, err
}

func (c *consumerCopies) copyOne(ctx context.Context, o originalConsumer, all map[string]mirror.Consumer, r *consumerReport) error {
	here, exists := all[o.Name]
	written, isMarked := c.marked[o.Name]
	subject, next := fmt.Sprintf("consumer %s of stream %s", o.Name, c.topic.Name), min(o.next(), c.end)
	if err := c.findSnapshotEnd(ctx, &o); err != nil {
		return err
	}
	floor := next
	if c.skipsTo(&o) > 0 { // choosing its messages reads them all, so it follows its original only at the promotion, or after removals
		floor = 0
	}
	state, err := fmt.Sprint(floor, c.skipsTo(&o), string(o.RawConfig)), o.unreadable
	switch {
	case here.InUse:
		err = mirror.ErrGroupInUse
	case err == nil && (!exists || written != state || here.Delivered < floor):
		err = c.target.Streams.CopyConsumer(ctx, c.topic, o.config, next, c.skipsTo(&o))
	}
	remedy := "; to have it copied again, delete it here"
	if c.original.config.Retention == jsapi.WorkQueuePolicy {
		remedy = "; what it acknowledges is removed from the copy, so stop its clients and run `millstream topic delete " + c.topic.Name +
			"` to copy both anew"
	}
	switch {
	case err == nil:
		c.marked[o.Name], r.copied = state, append(r.copied, o)
	case errors.Is(err, mirror.ErrNotMirrored) || ctx.Err() != nil:
		return err
	case !errors.Is(err, mirror.ErrGroupInUse):
		r.failures = append(r.failures, fmt.Sprintf("%s is not copied: %v; change that, or leave it out with --exclude-groups", subject, err))
	case !isMarked:
		r.warnings = append(r.warnings, subject+" was used here before it was copied, so it may have skipped or repeated messages"+remedy)
	default:
		r.warnings = append(r.warnings, fmt.Sprintf("%s has delivered up to sequence %d here, so it no longer follows the source, where "+
			"it is at %d%s", subject, here.Delivered, o.next(), remedy))
	}
	return nil
}
