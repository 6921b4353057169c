package graphite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/series"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// sendBytes is the buffer size at which lines are sent.
const sendBytes = 1 << 20

// Sink returns the plugin graphite-sink, which writes the numbers in records to Graphite.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "graphite-sink", Guarantee: connect.AtLeastOnce,
		Doc: "Writes the numbers in records to Graphite, which confirms reading them but not storing them.",
		Keys: append([]connect.Key{
			{Name: "graphite.host", Required: true, Doc: "the host of Carbon or a relay"},
			{Name: "graphite.port", Type: connect.Int, Default: "2003", Min: 1, Max: 65535, Doc: "the port of its plaintext protocol"},
			{
				Name: "confirm.interval", Type: connect.Duration, Default: "5s", Max: 3_600_000,
				Doc: "how often the connection is closed, to confirm that the server has read everything",
			},
			{Name: "timeout", Type: connect.Duration, Default: "30s", Min: 1, Max: 3_600_000, Doc: "how long the server may keep the task waiting"},
		}, series.Keys()...),
		Validate: series.Validate,
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			s := &sink{task: t}
			if err := errors.Join(s.dial(ctx), s.Close()); err != nil {
				return connect.Problemf("graphite.host", "%v", err)
			}
			return nil
		},
		Sink: func(t connect.Task) connect.Sink {
			s := &sink{task: t, held: map[connect.Partition]record.Offset{}}
			s.Lines = series.Lines{Points: series.New(t.Config), Append: s.add, Send: s.send, SendBytes: sendBytes}
			return s
		},
	}
}

type sink struct {
	series.Lines

	task connect.Task

	conn  halfCloser // nil while there is nothing to confirm
	since time.Time
	held  map[connect.Partition]record.Offset // the first offsets sent over conn
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// Open only tests the server. The sink connects when it has something to send, so it never finds an idle connection dead.
func (s *sink) Open(ctx context.Context, _ []connect.Partition) error {
	return errors.Join(s.dial(ctx), s.Close())
}

func (s *sink) dial(ctx context.Context) error {
	c := s.task.Config
	ctx, cancel := context.WithTimeout(ctx, c.Duration("timeout"))
	defer cancel()
	conn, err := s.task.Dial(ctx, "tcp", net.JoinHostPort(strings.Trim(c["graphite.host"], " []"), c["graphite.port"]))
	if err != nil {
		return fmt.Errorf("connect to Graphite: %w", err)
	}
	half, ok := conn.(halfCloser)
	if !ok {
		return connect.Fatal(errors.Join(errors.New("the node's connections cannot be closed on one side"), conn.Close()))
	}
	s.conn, s.since = half, s.task.Now()
	return nil
}

// add appends the lines of a record, and marks its offset as not yet confirmed.
func (s *sink) add(dst []byte, p series.Point, r *connect.Record) ([]byte, error) {
	dst, err := appendLines(dst, p)
	if _, ok := s.held[r.Place.Partition]; !ok && err == nil {
		s.held[r.Place.Partition] = r.Place.Offset
	}
	return dst, err
}

// bounded runs f with the connection, until the timeout or the end of ctx at most.
func (s *sink) bounded(ctx context.Context, f func(halfCloser) error) error {
	conn := s.conn
	if err := conn.SetDeadline(time.Now().Add(s.task.Config.Duration("timeout"))); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return f(conn)
}

func (s *sink) send(ctx context.Context, lines []byte) error {
	if s.conn == nil {
		if err := s.dial(ctx); err != nil {
			return err
		}
	}
	err := s.bounded(ctx, func(conn halfCloser) error {
		_, err := conn.Write(lines)
		return err
	})
	if err != nil {
		return fmt.Errorf("write to Graphite: %w", err)
	}
	return nil
}

// Held implements connect.Holder.
func (s *sink) Held(ctx context.Context) (map[connect.Partition]record.Offset, error) {
	if s.conn == nil || s.task.Now().Sub(s.since) < s.task.Config.Duration("confirm.interval") {
		return maps.Clone(s.held), nil
	}
	err := stillOpen(s.conn)
	if err == nil {
		err = s.bounded(ctx, confirm)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		return nil, fmt.Errorf("learn that Graphite has read all: %w", err)
	}
	clear(s.held)
	return nil, nil
}

// stillOpen checks whether the server has closed its side early, which would not confirm that it has read everything.
func stillOpen(conn halfCloser) error {
	err := conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	if err == nil {
		err = awaitEnd(conn)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return cmp.Or(err, errors.New("the server has closed the connection"))
}

// confirm waits for the server to close its side. A server that exits with unread bytes resets the connection instead.
func confirm(conn halfCloser) error {
	if err := conn.CloseWrite(); err != nil {
		return err
	}
	return awaitEnd(conn)
}

func awaitEnd(conn halfCloser) error {
	_, err := conn.Read(make([]byte, 1))
	if errors.Is(err, io.EOF) {
		return nil
	}
	return cmp.Or(err, errors.New("the server answers, which Carbon never does: check graphite.port"))
}

func (s *sink) Close() error {
	conn := s.conn
	s.conn = nil
	if conn == nil {
		return nil
	}
	return conn.Close()
}
