package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

const (
	strikes  = 3 // crashes at one record before it is suspected
	suspects = 3 // in a row: then the program is at fault, not they
)

type sink struct {
	task    connect.Task
	topic   string // "" where answers are not written
	process *process
	crashes int64
}

func (s *sink) Open(context.Context, []connect.Partition) (err error) {
	s.process, err = start(s.task)
	return err
}

// outcome is what has become of the records of one Write.
type outcome struct {
	answers []connect.Record
	refused connect.Refused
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
		s.task.Logger.Warn("a program has failed, and is started again", "error", err)
		if crashes++; crashes == strikes {
			suspected, next, crashes = append(suspected, connect.Refusal{Index: next, Err: err}), next+1, 0
			if len(suspected) > suspects || next == len(records) && !s.works(ctx, records[:suspected[0].Index]) {
				return err
			}
		}
	}
	o.refused = append(o.refused, suspected...)
	if len(o.answers) > 0 {
		if err := s.task.Cluster.Emit(ctx, o.answers); err != nil {
			return fmt.Errorf("writing the program's answers: %w", err)
		}
	}
	if o.refused != nil {
		slices.SortFunc(o.refused, func(a, b connect.Refusal) int { return a.Index - b.Index })
		return o.refused
	}
	return nil
}

// works gives a new program the last of the records that were answered once more. That is for suspects at the end of a batch, behind
// which no record can show that the fault is theirs.
func (s *sink) works(ctx context.Context, answered []connect.Record) bool {
	if len(answered) == 0 || s.Open(ctx, nil) != nil {
		return false
	}
	_, err := s.exchange(ctx, answered, len(answered)-1, new(outcome))
	return err == nil
}

// exchange gives the program the records from one on, and tells how many it has answered. After an error the program is gone.
func (s *sink) exchange(ctx context.Context, records []connect.Record, from int, o *outcome) (answered int, err error) {
	p, patience := s.process, s.task.Config.Duration("timeout.ms")
	var text []byte
	for i := from; i < len(records); i++ {
		text = appendRecord(text, &records[i])
	}
	p.work.Go(func() { _, _ = p.in.Write(text) }) // what goes wrong shows in the answers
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
					*o = before // nobody knows which line is too many
					return 0, s.end(0, errors.New("it has printed more lines than it got: print one for each, and anything else to standard error"))
				}
				if err = s.take(lines[i], &records[from+answered], from+answered, o); err == nil {
					answered++
				}
			}
		case <-time.After(patience):
			err = fmt.Errorf("it has not answered for %s: print one line for each that it gets, and flush it", patience)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		err = s.end(wait, err)
	}
	return answered, err
}

// end stops the program. How it has ended is the reason where it was given the time to end by itself.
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
		if p.Topic == "" || p.Topic == in.Topic { // a record that is handed back must not go round
			p.Topic = s.topic
		}
		if p.Key.Tree == nil {
			p.Key = in.Key
		}
		p.Time = cmp.Or(p.Time, in.Time)
		o.answers = append(o.answers, p.Record)
	}
	return nil
}

func (s *sink) Figures() map[string]int64 { return map[string]int64{"program_crashes": s.crashes} }

func (s *sink) Close() error {
	if s.process != nil {
		_ = s.process.stop(grace) // it has answered all that counts
	}
	return nil
}
