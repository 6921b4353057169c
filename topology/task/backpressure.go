package task

import "slices"

// Cause is why a task can take no record.
type Cause uint8

// The causes of backpressure. Package cluster/app explains them.
const (
	NoBackpressure Cause = iota
	ByOutput
	ByCommit
	ByCalls
	ByRetry
	ByTable
	ByAlignment
	ByGrowth
)

// Backpressure is what a task waits for after a Step, unless that is only new input.
type Backpressure struct {
	Cause Cause
	Topic string // of the output or the input; may be empty
}

func (c *Core) backpressure() Backpressure {
	switch {
	case c.phase != phaseRunning || c.paused:
		return Backpressure{}
	case c.out.full() || c.out.asking:
		return Backpressure{ByOutput, c.out.slowestTopic()}
	case c.full():
		return Backpressure{Cause: ByCommit}
	case c.callsFull():
		return Backpressure{Cause: ByCalls}
	case c.now.Before(c.time.again):
		return Backpressure{Cause: ByRetry}
	case c.now.Before(c.globals.again):
		return Backpressure{Cause: ByTable}
	}
	for _, in := range c.inputs {
		switch {
		case in.hasHead && c.now.Before(in.again):
			return Backpressure{ByRetry, in.source.Topic}
		case in.hasHead && in.waiting:
			return Backpressure{ByTable, in.source.Topic}
		case c.tooFarAhead(in):
			return Backpressure{ByAlignment, in.source.Topic}
		case in.order.isHeld && in.position < in.end:
			return Backpressure{ByGrowth, in.source.Topic}
		}
	}
	return Backpressure{}
}

// slowestTopic names the output that is still being looked up, or else the one with the oldest batch in flight.
func (o *outbox) slowestTopic() (name string) {
	if i := slices.IndexFunc(o.order, func(t *outTopic) bool { return len(t.held) > 0 }); i >= 0 {
		return o.order[i].name
	}
	oldest := o.seq
	for seq, p := range o.flying {
		if seq <= oldest {
			oldest, name = seq, p.topic
		}
	}
	return name
}
