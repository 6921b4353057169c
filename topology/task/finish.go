package task

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Finish signals the end of input to a task of a bounded run: the task flushes its pending results, and records that in its
// commit metadata. A task that is not running yet ignores it. It may be sent repeatedly.
type Finish struct{}

func (Finish) input() {}

// finishing is a task's progress towards the end of a bounded run.
type finishing struct {
	told    bool
	turned  bool            // the schedules had their final call in an earlier task attempt
	at      []record.Offset // the offsets at which everything was flushed; nil: not yet
	outside bool            // the committed offsets belong to a later run, so the task does nothing
}

// bound sets the run's bounds on an input that has its first offset, and schedules their commit. Bounds committed by an earlier
// attempt in the same run take precedence, whatever the end offset is now.
func (c *Core) bound(in *inputPartition, p Position) {
	run, was := c.cfg.common.Run, decodeRunNote(p.Note)
	in.noted = was.String() + in.noted
	switch {
	case run == nil:
		in.dirty = in.dirty || was.number > 0 // a later run must not mistake the metadata for its own
		return
	case was.number > run.number || was.number == run.number && was.bounds != run.bounds:
		c.finishing.outside, in.there, in.dirty = true, false, false
		return
	}
	same := was.number == run.number
	in.dirty, in.to = in.dirty || !same, noBound
	if same && was.ended {
		c.finishing.told, c.finishing.turned = true, true
	}
	in.bounded = in.source.Bounds != nil
	if !in.bounded {
		return
	}
	if in.position > p.End { // the topic was recreated, or has lost its end
		c.reportReset(p.Topic, in.position, p.Start)
		in.position, in.dirty = p.Start, true
	}
	if same {
		in.to = was.to
	} else {
		span := run.spans[place{p.Topic, c.cfg.ID.Partition}] // empty for a partition that is newer than the run
		in.to = span.To
		if span.From > p.Start { // otherwise an offset before the log start is reported when its fetch fails
			in.position = max(in.position, span.From)
		}
	}
	in.within(p.End)
}

// within limits the bound to the end of a recreated topic.
func (in *inputPartition) within(end record.Offset) {
	if in.bounded && in.to > end {
		in.to, in.dirty = end, true
	}
}

// reached reports whether the run has read all that it is to read of the input.
func (in *inputPartition) reached() bool { return in.bounded && in.position >= in.to }

// short reports whether the bound is still ahead.
func (in *inputPartition) short() bool { return in.bounded && in.position < in.to }

// reach advances to the bound when no record is left before it.
func (in *inputPartition) reach() {
	if in.drop(); in.short() {
		in.passed(in.to)
	}
}

// finish flushes pending results. In a cycle of sub-topologies, more records may arrive afterwards; it then flushes again.
func (c *Core) finish() error {
	inst, ok := c.inst.(plan.Finishing)
	for did := ok; !c.finished(); {
		if !c.quiet() || slices.ContainsFunc(c.inputs, (*inputPartition).short) || did && !c.room() {
			return nil
		}
		if !did {
			break
		}
		c.begin()
		var err error
		did, err = inst.Finish(!c.finishing.turned)
		if err := c.undone(err); err != nil {
			return err
		}
	}
	if !c.finished() {
		c.finishing.at, c.commits.due = c.positions(), c.now
		for _, in := range c.inputs {
			in.dirty = in.there
		}
	}
	return nil
}

// finished reports whether everything is flushed, and no record has arrived since.
func (c *Core) finished() bool {
	return c.finishing.at != nil && slices.Equal(c.finishing.at, c.positions())
}

func (c *Core) positions() (all []record.Offset) {
	for _, in := range c.inputs {
		all = append(all, in.position)
	}
	return all
}

// noteRun returns the run's part of an input's commit metadata.
func (c *Core) noteRun(s *snapshot, in *inputPartition) string {
	run := c.cfg.common.Run
	if run == nil {
		return ""
	}
	return runNote{number: run.number, bounds: run.bounds, to: in.to, ended: s.last}.String()
}
