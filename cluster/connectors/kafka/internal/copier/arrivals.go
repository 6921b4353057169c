package copier

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxSightings = 16
	// closeWatch is the longest pause between two sightings of a partition that is fetched without a break.
	closeWatch = 2 * time.Second
)

// arrivals knows since when the other cluster has had the offsets that are not copied. Producers choose timestamps freely, so it relies on
// its own clock where it can.
type arrivals struct {
	complete  time.Time  // all that the other cluster had then is copied; zero: never
	sightings []sighting // ascending, all beyond the copy's end
}

// sighting is the first time at which the other cluster was seen to reach an end offset.
type sighting struct {
	end record.Offset
	at  time.Time
}

func (a *arrivals) see(now time.Time, sourceEnd, end record.Offset) {
	n := len(a.sightings)
	switch {
	case sourceEnd <= end:
		a.complete, a.sightings = now, a.sightings[:0]
	case n > 0 && sourceEnd <= a.sightings[n-1].end:
	case n < maxSightings:
		a.sightings = append(a.sightings, sighting{sourceEnd, now})
	default:
		a.sightings = append(a.thinned(), sighting{sourceEnd, now})
	}
}

// thinned drops the sighting whose neighbours are closest in time.
func (a *arrivals) thinned() []sighting {
	s, densest := a.sightings, 1
	for i := 2; i < len(s)-1; i++ {
		if s[i+1].at.Sub(s[i-1].at) < s[densest+1].at.Sub(s[densest-1].at) {
			densest = i
		}
	}
	return slices.Delete(s, densest, densest+1)
}

func (a *arrivals) reach(end record.Offset) {
	n := 0
	for ; n < len(a.sightings) && a.sightings[n].end <= end; n++ {
		a.complete = a.sightings[n].at
	}
	a.sightings = slices.Delete(a.sightings, 0, n)
}

// knownSince returns a time at which the offsets below end existed, or zero.
func (a *arrivals) knownSince(end record.Offset) time.Time {
	for _, s := range a.sightings {
		if s.end >= end {
			return s.at
		}
	}
	return time.Time{}
}

// oldest estimates when the oldest offset that is not copied arrived, and returns zero if there is none. If nobody was watching then, it
// takes the timestamp of the last copied record, within what is known.
func (a *arrivals) oldest(copiedMs int64) time.Time {
	if len(a.sightings) == 0 {
		return time.Time{}
	}
	latest, guess := a.sightings[0].at, a.complete
	if copiedMs > 0 && copiedMs > millis(a.complete) {
		guess = time.UnixMilli(copiedMs)
	}
	if guess.IsZero() || guess.After(latest) || latest.Sub(a.complete) <= closeWatch {
		return latest
	}
	return guess
}

// millis and timeOf convert the times of a mirror.Checkpoint, where 0 is unknown.
func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
