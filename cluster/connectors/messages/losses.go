package messages

import (
	"maps"
	"slices"
	"time"
)

const (
	// LossTime is how long the warning about a past event lasts.
	LossTime = time.Hour
	// maxLosses is more than a status shows.
	maxLosses = 2000
)

// Losses holds warnings about past events, for a connect.Warner. The zero value is empty. It is not safe for concurrent use.
type Losses struct {
	Keep      func(subject, warning string) // of a history.Reporter; may be nil
	bySubject map[string]loss
}

type loss struct {
	warning string
	at      time.Time
}

// Add sets or replaces the warning of a subject.
func (l *Losses) Add(now time.Time, subject, warning string) {
	if l.bySubject == nil {
		l.bySubject = map[string]loss{}
	}
	if _, known := l.bySubject[subject]; known || len(l.bySubject) < maxLosses {
		l.bySubject[subject] = loss{warning, now}
		if l.Keep != nil {
			l.Keep(subject, warning)
		}
	}
}

// Warnings returns the warnings of the last LossTime, sorted. The caller owns the slice.
func (l *Losses) Warnings(now time.Time) (warnings []string) {
	maps.DeleteFunc(l.bySubject, func(_ string, one loss) bool { return now.Sub(one.at) >= LossTime })
	for _, one := range l.bySubject {
		warnings = append(warnings, one.warning)
	}
	slices.Sort(warnings)
	return warnings
}
