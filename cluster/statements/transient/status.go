package transient

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// statusInterval is how often a push query asks for the status of its sources.
const statusInterval = time.Second

// maxLateWarnings bounds the warnings that are kept for the Ending.
const maxLateWarnings = 20

// statusWatch is what a push query has told its client about its sources.
type statusWatch struct {
	told []string
	due  time.Time
}

func (s *session) reject(warnings ...string) error {
	if s.Reject == nil {
		return nil
	}
	return s.Reject(warnings)
}

// watchStatus sends the warnings that are new. Rows without a method Warn get them in the Ending.
func (s *session) watchStatus(now time.Time) error {
	if s.Status == nil || !s.begun || !s.header.Push || now.Before(s.status.due) {
		return nil
	}
	current, err := s.Status()
	if err = cmp.Or(err, s.reject(s.tally.notes()...)); err != nil {
		return err
	}
	out, live := s.out.(interface{ Warn(string) error })
	if live { // a push query may never come to its Ending
		current = slices.Concat(current, s.tally.warnings)
	}
	for _, warning := range current {
		switch {
		case slices.Contains(s.status.told, warning):
		case live:
			if err := out.Warn(warning); err != nil {
				return err
			}
		case len(s.tally.warnings) < maxLateWarnings:
			s.tally.warn(strings.TrimPrefix(warning, "warning: "))
		}
	}
	s.status = statusWatch{current, time.Now().Add(statusInterval)}
	return nil
}
