package jetstream

// The checks of increments and schedules that do not depend on what the stream holds.

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
)

// The errors of counters and schedules.
var (
	errNoCounters       = &apiError{400, 10168, "message counters is disabled"}
	errNoIncrement      = &apiError{400, 10169, "message counter increment is missing"}
	errCounterPayload   = &apiError{400, 10170, "message counter has payload"}
	errInvalidIncrement = &apiError{400, 10171, "message counter increment is invalid"}
	errBrokenCounter    = &apiError{400, 10172,
		`message counter is broken: the last message of the subject is not like {"val":"1"}; write such a record, or purge the subject`}
	errNoSchedules      = &apiError{400, 10188, "message schedules is disabled"}
	errInvalidScheduler = &apiError{400, 10212, "message schedules invalid scheduler"}
)

var scheduleCodes = map[error]int{
	schedule.ErrPattern: 10189, schedule.ErrTarget: 10190, schedule.ErrTTL: 10191, schedule.ErrRollup: 10192, schedule.ErrSource: 10203,
	schedule.ErrZone: 10223,
}

func scheduleError(err error) *apiError { return &apiError{400, scheduleCodes[err], err.Error()} }

func (p *proposal) header(name string) []byte { return nats.HeaderValue(p.Record.Headers, name) }

func (p *proposal) checkIncrement(st *streamView) *apiError {
	increment := p.header(nats.HeaderIncrement)
	if len(increment) == 0 {
		if st.config.AllowCounter {
			return errNoIncrement
		}
		return nil
	}
	switch _, ok := nats.ParseIncrement(increment); {
	case !ok:
		return errInvalidIncrement
	case !st.config.AllowCounter:
		return errNoCounters
	case len(p.Record.Value) > 0:
		return errCounterPayload
	case p.conditional() || p.Subject != "" || len(p.header(nats.HeaderRollup))+len(p.header(headerExpectedStream)) > 0:
		return errInvalidIncrement
	case len(p.header(record.HeaderTTL)) > 0: // its expiry would bring back an older total
		return errInvalidIncrement.withText("%s: it cannot have %s", errInvalidIncrement.Description, record.HeaderTTL)
	}
	return nil
}

// checkSchedule makes a valid schedule a rollup of its subject, so that it replaces an earlier one.
func (p *proposal) checkSchedule(st *streamView) *apiError {
	pattern, next, scheduler := p.header(nats.HeaderSchedule), p.header(nats.HeaderScheduleNext), p.header(nats.HeaderScheduler)
	if len(pattern)+len(next)+len(scheduler) == 0 {
		return nil
	}
	subject := string(nats.AppendSubject(nil, st.prefix, p.Record.Key))
	endsAnother := string(next) == nats.SchedulePurge && nats.ValidSubject(scheduler) && string(scheduler) != subject
	switch {
	case !st.config.AllowSchedules:
		return errNoSchedules
	case len(next)+len(scheduler) > 0 && !endsAnother:
		return errInvalidScheduler
	case len(pattern) == 0:
		return nil
	}
	s, err := schedule.Parse(subject, p.Record.Headers, time.LoadLocation)
	if err != nil {
		return scheduleError(err)
	}
	rollup := string(p.header(nats.HeaderRollup))
	_, unwritable := s.TargetAfter(st.transform, subject, rand.IntN)
	switch _, fires := s.First(time.Now()); {
	case !fires:
		return scheduleError(schedule.ErrPattern)
	case s.TTL != "" && !st.config.AllowTTL:
		return errNoTTL
	case !st.stores(s.Target):
		return scheduleError(schedule.ErrTarget)
	case unwritable != nil:
		return scheduleError(schedule.ErrTarget).withText("%v", unwritable)
	case s.Source != "" && !st.stores(s.Source):
		return scheduleError(schedule.ErrSource)
	case rollup == "":
		p.Record.Headers = slices.DeleteFunc(p.Record.Headers, func(h record.Header) bool { return h.Key == nats.HeaderRollup })
		p.Record.Headers = append(p.Record.Headers, record.Header{Key: nats.HeaderRollup, Value: []byte("sub")})
	case rollup != "sub":
		return scheduleError(schedule.ErrRollup)
	}
	return checkTTL(st, cmp.Or(s.TTL, "0"))
}

// stores reports whether a subject is one of the stream's.
func (st *streamView) stores(subject string) bool {
	return slices.ContainsFunc(st.config.Subjects, func(filter string) bool { return nats.Match(filter, subject) })
}
