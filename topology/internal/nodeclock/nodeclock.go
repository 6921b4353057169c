package nodeclock

import "time"

// Runtime is the part of plan.Runtime that tells the median clock.
type Runtime interface{ Now() time.Time }

// Own is a Runtime whose node has a clock of its own. Any other has one clock for both purposes.
type Own interface {
	// OwnNow is the node's reading of the moment that Now tells.
	OwnNow() time.Time
}

// Now returns the time of the step on the node's own clock.
func Now(rt Runtime) time.Time {
	if own, ok := rt.(Own); ok {
		return own.OwnNow()
	}
	return rt.Now()
}

// At returns the node's own time at which the median clock will read t. It keeps the monotonic reading of the step.
func At(rt Runtime, t time.Time) time.Time {
	if own, ok := rt.(Own); ok {
		return own.OwnNow().Add(t.Sub(rt.Now()))
	}
	return t
}

// Median returns what the median clock reads at now, the node's own time of the step.
func Median(rt Runtime, now time.Time) time.Time {
	if _, ok := rt.(Own); ok {
		return rt.Now()
	}
	return now
}
