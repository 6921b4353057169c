package router

import (
	"context"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// Stream is an answer of lines of JSON, or of server-sent events. Add and Flush are for one goroutine; Send, for what is framed
// already, is for any. It is closed when the route returns.
type Stream struct {
	*StreamWriter
	events bool
	held   []byte
	stop   func()
}

// Accepts reports whether the request names a type in Accept.
func (c *Call) Accepts(contentType string) bool {
	return strings.Contains(strings.Join(c.Header.Values("Accept"), ","), contentType)
}

// Lines is Stream with events for who accepts them, and with lines for all others.
func (c *Call) Lines() (*Stream, error) {
	if c.Accepts(EventsType) {
		return c.Stream(EventsType)
	}
	return c.Stream(LinesType)
}

// Stream sends the head of an answer that goes on: of events for EventsType, else of lines. From here on c.Context() has no
// deadline, and ends with the client and with the member; an empty line or a comment is sent now and then. Refuse what can be
// refused before. Errors: fault.ThrottlingQuotaExceeded.
func (c *Call) Stream(contentType string) (*Stream, error) { return c.open(contentType, false) }

// Duplex is Stream for a route that reads c.Records while it answers, for as long as the body goes on. The route bounds what it reads.
func (c *Call) Duplex(contentType string) (*Stream, error) { return c.open(contentType, true) }

func (c *Call) open(contentType string, duplex bool) (*Stream, error) {
	if c.d.streams.Add(1) > int64(c.d.o.Streams) {
		c.d.streams.Add(-1)
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "this member sends %d answers that go on, and no more", c.d.o.Streams).
			WithHint("end one, or ask another member")
	}
	ctx, out := openStreamWriter(c.Writer, c.unhurried, c.d.o.Pace)
	s := &Stream{StreamWriter: out, events: contentType == EventsType, stop: func() {}}
	c.Request, c.stream = c.WithContext(ctx), s
	if duplex {
		c.GoesOn()
		out.Duplex()
		out.AwaitBody()
	}
	if err := out.Begin(contentType, nil); err != nil {
		return nil, err
	}
	if c.Method == "HEAD" {
		return nil, context.Canceled // or it would never end, since no write fails
	}
	if s.events {
		s.stop = out.Beat(":\n\n")
	} else {
		s.stop = out.Beat("\n")
	}
	return s, nil
}

// Add holds v for Flush, as a line or as an event of that name; "" is an event without one. It flushes when it holds much.
func (s *Stream) Add(event string, v any) error {
	if s.events {
		s.held = AppendEvent(s.held, event, v)
	} else {
		s.held = append(AppendJSON(s.held, v), '\n')
	}
	if len(s.held) < PieceBytes {
		return nil
	}
	return s.Flush()
}

// Flush sends what is held. An error has ended the request.
func (s *Stream) Flush() error {
	if len(s.held) == 0 {
		return nil
	}
	err := s.Send(s.held)
	s.held = s.held[:0]
	return err
}

// AppendEvent writes v as one server-sent event. name is one of ours; "" is none.
func AppendEvent(dst []byte, name string, v any) []byte {
	if name != "" {
		dst = append(append(append(dst, "event: "...), name...), '\n')
	}
	return append(AppendJSON(append(dst, "data: "...), v), "\n\n"...)
}

// fail is the last line. As an event it has no name: "error" is what a browser calls a lost connection.
func (s *Stream) fail(err error) {
	_, e := Refusal(err)
	_ = s.Add("", failure{e}) // the client has gone
}

func (s *Stream) close() {
	s.stop()
	_ = s.Flush() // the client has gone
	s.StreamWriter.close()
}
