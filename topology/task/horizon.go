package task

import "math"

// Horizon has the task stop in front of the first record whose time is later than UntilMs, until another Horizon comes. It is for a
// shell that knows of older records which are still on their way to the task.
type Horizon struct{ UntilMs int64 }

// NoHorizon holds back no record. A task begins with it.
const NoHorizon int64 = math.MaxInt64

func (Horizon) input() {}
