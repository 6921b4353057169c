package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	maxCrashes  = 3 // crashes at one record before it is suspected
	maxSuspects = 3 // in a row: then the program is at fault, not the records
)

type sink struct {
	history.Branches
	task    connect.Task
	topic   string // "" if responses are not written
	process *process
	crashes int64
}

func (s *sink) Open(context.Context, []connect.Partition) (err error) {
	s.process, err = start(s.task)
	return err
}

// outcome is the result of the records of one Write.
type outcome struct {
	responses []connect.Record
	refused   connect.Refused
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var o outcome
	var suspected connect.Refused
	for next, crashes := 0, 0; next < len(records); {
		if s.process == nil {
			if err := s.Open(ctx, nil); err != nil {
				return err
			}
		}
		answered, err := s.exchange(ctx, records, next, &o)
		if next += answered; answered > 0 {
			o.refused, suspected, crashes = append(o.refused, suspected...), nil, 0
		}
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.crashes++
		s.task.Logger.Warn("a program has failed, and is restarted", "error", err)
		if crashes++; crashes == maxCrashes {
			suspected, next, crashes = append(suspected, connect.Refusal{Index: next, Err: err}), next+1, 0
			if len(suspected) > maxSuspects || next == len(records) && !s.works(ctx, records[:suspected[0].Index]) {
				return err
			}
		}
	}
	o.refused = append(o.refused, suspected...)
	if len(o.responses) > 0 {
		if err := s.task.Cluster.Emit(ctx, o.responses); err != nil {
			return fmt.Errorf("writing the program's responses: %w", err)
		}
	}
	if o.refused != nil {
		slices.SortFunc(o.refused, func(a, b connect.Refusal) int { return a.Index - b.Index })
		return o.refused
	}
	return nil
}

// works replays the last successful record to a new program. It is for suspects at the end of a batch, where no later record can
// show that they are at fault.
func (s *sink) works(ctx context.Context, answered []connect.Record) bool {
	if len(answered) == 0 || s.Open(ctx, nil) != nil {
		return false
	}
	_, err := s.exchange(ctx, answered, len(answered)-1, new(outcome))
	return err == nil
}

// exchange sends the program the records from an index on, and returns how many it has responded to. After an error the program
// has ended.
func (s *sink) exchange(ctx context.Context, records []connect.Record, from int, o *outcome) (answered int, err error) {
	p, timeout := s.process, s.task.Config.Duration("timeout.ms")
	var text []byte
	for i := from; i < len(records); i++ {
		r := records[i]
		r.Digest = messages.IncludedDigest(s.task.Config, &r)
		text = appendRecord(text, &r, s.Suffix(r.Place))
	}
	p.work.Go(func() { _, _ = p.in.Write(text) }) // a write error shows in the responses
	var wait time.Duration
	before := *o
	for err == nil && from+answered < len(records) {
		select {
		case lines, more := <-p.lines:
			if !more {
				wait, err = grace, errors.New("it has ended")
			}
			for i := 0; i < len(lines) && err == nil; i++ {
				if from+answered == len(records) {
					*o = before // the surplus line cannot be identified
					return 0, s.end(0, errors.New("it has printed more lines than it got: print one for each, and anything else to standard error"))
				}
				if err = s.take(lines[i], &records[from+answered], from+answered, o); err == nil {
					answered++
				}
			}
		case <-time.After(timeout):
			err = fmt.Errorf("it has not answered for %s: print one line for each that it gets, and flush it", timeout)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		err = s.end(wait, err)
	}
	return answered, err
}

// end stops the program. If it was given time to exit by itself, its exit status is the reason.
func (s *sink) end(wait time.Duration, why error) error {
	p := s.process
	s.process = nil
	if exit := p.stop(wait); wait > 0 && exit != nil {
		why = exit
	}
	return p.failure(why)
}

func (s *sink) take(line []byte, in *connect.Record, index int, o *outcome) error {
	all, err := parseLine(line)
	if errors.Is(err, errStray) {
		return err
	} else if err != nil {
		o.refused = append(o.refused, connect.Refusal{Index: index, Err: err})
	}
	for _, p := range all {
		if !p.isRecord || s.topic == "" {
			continue
		}
		if p.Topic == "" || p.Topic == in.Topic { // an echoed record must not loop
			p.Topic = s.topic
		}
		if p.Key.Tree == nil {
			p.Key = in.Key
		}
		p.Time = cmp.Or(p.Time, in.Time)
		o.responses = append(o.responses, p.Record)
	}
	return nil
}

func (s *sink) Figures() map[string]int64 { return map[string]int64{"program_crashes": s.crashes} }

func (s *sink) Close() error {
	if s.process != nil {
		_ = s.process.stop(grace) // all responses that matter have arrived
	}
	return nil
}
