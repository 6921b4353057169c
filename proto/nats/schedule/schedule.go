package schedule

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/mapping"
	"github.com/millstream-io/millstream/proto/record"
)

// The errors of Parse.
var (
	ErrPattern = errors.New("message schedules pattern is invalid")
	ErrZone    = errors.New("message schedules time zone is invalid")
	ErrTTL     = errors.New("message schedules invalid per-message TTL")
	ErrRollup  = errors.New("message schedules invalid rollup")
	ErrTarget  = errors.New("message schedules target is invalid")
	ErrSource  = errors.New("message schedules source is invalid")
)

// ErrTransformedTarget is for a schedule whose stream cannot store its messages.
var ErrTransformedTarget = errors.New(ErrTarget.Error() +
	": the stream transforms it to the schedule's own subject, an advisory, or an invalid or too long subject")

// Schedule says when to write which message.
type Schedule struct {
	Target string // the subject of the messages
	Source string // if this subject has messages, its newest is copied instead of the schedule's own content
	TTL    string // of the messages; may be empty
	Rollup bool   // each message replaces the earlier ones of the target

	at    time.Time
	every time.Duration
	cron  cron.Schedule
}

var cronParser = cron.NewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

// Parse reads the schedule of a message with a subject. zones is like time.LoadLocation.
func Parse(subject string, headers []record.Header, zones func(name string) (*time.Location, error)) (*Schedule, error) {
	value := func(name string) string { return string(nats.HeaderValue(headers, name)) }
	s := &Schedule{
		Target: value(nats.HeaderScheduleTarget), Source: value(nats.HeaderScheduleSource), TTL: value(nats.HeaderScheduleTTL),
		Rollup: value(nats.HeaderScheduleRollup) != "",
	}
	var zone *time.Location
	if name := value(nats.HeaderScheduleZone); name != "" {
		var err error
		if zone, err = zones(name); err != nil || name == "Local" { // the nodes' local zones may differ
			return nil, ErrZone
		}
	}
	ttl, isDuration := nats.ParseTTL(s.TTL)
	switch {
	case !s.parsePattern(value(nats.HeaderSchedule), zone):
		return nil, ErrPattern
	case s.TTL != "" && !strings.EqualFold(s.TTL, "never") && (!isDuration || ttl > 0 && ttl < time.Second):
		return nil, ErrTTL
	case s.Rollup && value(nats.HeaderScheduleRollup) != "sub":
		return nil, ErrRollup
	case !nats.ValidSubject(s.Target) || len(s.Target) > nats.MaxLineBytes || s.Target == subject || nats.IsAdvisory([]byte(s.Target)):
		return nil, ErrTarget
	case s.Source != "" && (!nats.ValidSubject(s.Source) || s.Source == subject || s.Source == s.Target):
		return nil, ErrSource
	}
	return s, nil
}

// ErrNoRollup is an error of ParseStored.
var ErrNoRollup = errors.New("the schedule lacks the header " + nats.HeaderRollup + ": sub")

// ParseStored is Parse for a record, which must also replace the earlier schedule of its subject.
func ParseStored(subject string, headers []record.Header, zones func(name string) (*time.Location, error)) (*Schedule, error) {
	if string(nats.HeaderValue(headers, nats.HeaderRollup)) != "sub" {
		return nil, ErrNoRollup
	}
	return Parse(subject, headers, zones)
}

func (s *Schedule) parsePattern(pattern string, zone *time.Location) bool {
	var err error
	if text, ok := strings.CutPrefix(pattern, "@at "); ok {
		s.at, err = time.Parse(time.RFC3339, text)
		return err == nil && zone == nil
	}
	if text, ok := strings.CutPrefix(pattern, "@every "); ok {
		s.every, err = time.ParseDuration(text)
		return err == nil && s.every >= time.Second && zone == nil
	}
	if strings.Contains(pattern, "=") { // the library would load a zone named in the pattern
		return false
	}
	parsed, err := cronParser.Parse(pattern)
	spec, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok || min(spec.Second, spec.Minute, spec.Hour, spec.Dom, spec.Month, spec.Dow) == 0 {
		return false
	}
	s.cron, spec.Location = spec, time.UTC
	if zone != nil {
		spec.Location = zone
	}
	return true
}

// earliestCron is later than the last day that a zone has skipped, which the cron library cannot pass. Records from other protocols
// may have any timestamp.
var earliestCron = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// First returns when a schedule that was stored at a time is first due; false for never.
func (s *Schedule) First(stored time.Time) (time.Time, bool) {
	switch {
	case s.every > 0:
		return stored.Round(time.Second).Add(s.every), true
	case s.cron == nil:
		return s.at, true
	case stored.Before(earliestCron):
		stored = earliestCron
	}
	next := s.cron.Next(stored)
	return next, !next.IsZero()
}

// Next returns when a schedule is due again after it has fired; false for never. Times that have passed by now are skipped.
func (s *Schedule) Next(due, now time.Time) (time.Time, bool) {
	if s.every == 0 && s.cron == nil {
		return time.Time{}, false
	}
	next, ok := s.First(due)
	if ok && next.Before(now) {
		return s.First(now)
	}
	return next, ok
}

// TargetAfter returns where a stream with a transform, which may be nil, stores the messages of the schedule on a subject.
func (s *Schedule) TargetAfter(transform *mapping.Mapping, subject string, random func(n int) int) (string, error) {
	target, writable := transform.Redirect(s.Target, random)
	if !writable || target == subject {
		return "", ErrTransformedTarget
	}
	return target, nil
}

// After returns when a schedule is due that has fired at each of its times from due to through; false for never.
func (s *Schedule) After(due, through time.Time) (time.Time, bool) {
	if s.every > 0 {
		return through.Add(s.every - through.Sub(due)%s.every), true
	}
	return s.Next(through, through)
}
