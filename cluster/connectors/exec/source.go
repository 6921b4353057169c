package exec

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	where       = "program"
	longestWait = 200 * time.Millisecond
)

type source struct {
	task    connect.Task
	process *process
	last    connect.Position // counts the program's positions, and has the newest as its note
	acked   chan string      // the newest position that is not yet acknowledged to the program
}

func (s *source) Open(_ context.Context, from connect.Resume) (err error) {
	s.last, s.acked = from.Positions[where], make(chan string, 1)
	if s.process, err = start(s.task, "MILLSTREAM_POSITION="+s.last.Note); err != nil {
		return err
	}
	p := s.process
	p.work.Go(func() { // a program need not read them
		for {
			select {
			case position := <-s.acked:
				line := data.AppendJSON(nil, data.Value{Tree: data.Object{{Name: "acked", Value: position}}})
				if _, err := p.in.Write(append(line, '\n')); err != nil {
					return
				}
			case <-p.stopping:
				return
			}
		}
	})
	return nil
}

func (s *source) Read(ctx context.Context) (records []connect.Record, err error) {
	if s.process == nil {
		return nil, io.EOF
	}
	select {
	case lines, more := <-s.process.lines:
		if !more {
			p := s.process
			if s.process, err = nil, p.stop(grace); err != nil {
				return nil, p.failure(err)
			}
			return nil, io.EOF
		}
		for _, line := range lines {
			records = s.add(records, line)
		}
		return records, nil
	case <-time.After(longestWait):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *source) add(records []connect.Record, line []byte) []connect.Record {
	topic := s.task.Config["topic"]
	if s.task.Config["format"] == "lines" {
		return append(records, connect.Record{Topic: topic, Value: data.Text(string(line))})
	}
	all, err := parseLine(line)
	if err != nil {
		return append(records, connect.Record{Topic: topic, Value: data.Bytes(line), Bad: err})
	}
	for _, p := range all {
		p.Topic = cmp.Or(p.Topic, topic)
		if !p.isRecord {
			p.Record = connect.Record{}
		}
		if p.position != "" {
			s.last = connect.Position{Where: where, At: connect.Mark{s.last.At[0] + 1}, Note: p.position}
			p.Position = s.last
		}
		if p.isRecord || p.position != "" {
			records = append(records, p.Record)
		}
	}
	return records
}

func (s *source) Acked(_ context.Context, up []connect.Position) error {
	for _, p := range up {
		select {
		case <-s.acked:
		default:
		}
		s.acked <- p.Note
	}
	return nil
}

func (s *source) Close() error {
	if s.process != nil {
		_ = s.process.stop(grace / 4) // most sources never look at their input
	}
	return nil
}
