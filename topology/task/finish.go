package task

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Finish tells a task of a bounded run that its input is over: it gives out what waits, and notes that with its positions. One that does
// not run yet takes no notice. It may come any number of times.
type Finish struct{}

func (Finish) input() {}

// finishing is how far a task of a bounded run is with its end.
type finishing struct {
	told    bool
	turned  bool            // the schedules have had their last turn in an earlier life
	at      []record.Offset // the positions at which nothing waited any more; nil: there are none
	outside bool            // the positions are those of a later run: it does nothing
}

// bound takes the bounds of the run for an input that has its first position, and has them committed. What an earlier life of the
// same run has noted counts, whatever the end is by now.
func (c *Core) bound(in *inputPartition, p Position) {
	run, was := c.cfg.common.Run, decodeRunNote(p.Note)
	in.noted = was.String() + in.noted
	switch {
	case run == nil:
		in.dirty = in.dirty || was.number > 0 // no later run may take the note for its own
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
	if in.bounded = in.source.Bounds != nil; !in.bounded {
		return
	}
	if in.position > p.End { // the topic is another one now
		in.position, in.dirty = p.Start, true
	}
	if same {
		in.to = was.to
	} else {
		span := run.spans[place{p.Topic, c.cfg.ID.Partition}] // nothing of a partition that is newer than the run
		if in.to = span.To; span.From > p.Start {             // else a position before the start is told of, when its fetch is refused
			in.position = max(in.position, span.From)
		}
	}
	in.within(p.End)
}

// within keeps the bound from lying beyond the end of a topic that was made anew.
func (in *inputPartition) within(end record.Offset) {
	if in.bounded && in.to > end {
		in.to, in.dirty = end, true
	}
}

// reached reports whether the run has read all that it is to read of the input.
func (in *inputPartition) reached() bool { return in.bounded && in.position >= in.to }

// short reports whether the bound is still ahead.
func (in *inputPartition) short() bool { return in.bounded && in.position < in.to }

// reach goes to the bound, in front of which no record is left.
func (in *inputPartition) reach() {
	if in.drop(); in.short() {
		in.passed(in.to)
	}
}

// finish gives out what waits. In a circle of sub-topologies records may come afterwards: then it does so again.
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

// finished reports whether nothing waits, and no record has come since.
func (c *Core) finished() bool {
	return c.finishing.at != nil && slices.Equal(c.finishing.at, c.positions())
}

func (c *Core) positions() (all []record.Offset) {
	for _, in := range c.inputs {
		all = append(all, in.position)
	}
	return all
}

// noteRun is what is stored of the run with the position of an input.
func (c *Core) noteRun(s *snapshot, in *inputPartition) string {
	run := c.cfg.common.Run
	if run == nil {
		return ""
	}
	return runNote{number: run.number, bounds: run.bounds, to: in.to, ended: s.last}.String()
}
