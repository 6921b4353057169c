package router

import (
	"context"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// Stream is a streaming response of JSON lines or server-sent events. Add and Flush are for one goroutine; Send, which takes
// framed bytes, is safe for concurrent use. The stream is closed when the route returns.
type Stream struct {
	*StreamWriter
	events bool
	file   bool // a Download, which has no place for an error
	held   []byte
	stop   func()
}

// Accepts reports whether the request names a type in Accept.
func (c *Call) Accepts(contentType string) bool {
	return strings.Contains(strings.Join(c.Header.Values("Accept"), ","), contentType)
}

// Lines is Stream with server-sent events if the client accepts them, and otherwise with JSON lines.
func (c *Call) Lines() (*Stream, error) {
	if c.Accepts(EventsType) {
		return c.Stream(EventsType)
	}
	return c.Stream(LinesType)
}

// Stream sends the headers of a streaming response: server-sent events for EventsType, otherwise lines. From then on c.Context()
// has no deadline, and ends when the client disconnects or the node shuts down. An empty line or a comment is sent as a
// keep-alive. Validate the request first: the status is sent now. Errors: fault.ThrottlingQuotaExceeded.
func (c *Call) Stream(contentType string) (*Stream, error) { return c.open(contentType, false) }

// Duplex is Stream for a route that reads c.Records while it responds. The route bounds what it reads.
func (c *Call) Duplex(contentType string) (*Stream, error) { return c.open(contentType, true) }

// newStream counts the call as a streaming response, and removes its deadline.
func (c *Call) newStream() (*Stream, error) {
	if c.d.streams.Add(1) > int64(c.d.o.Streams) {
		c.d.streams.Add(-1)
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "this node has reached its limit of %d streaming responses", c.d.o.Streams).
			WithHint("end one, or use another node")
	}
	ctx, out := openStreamWriter(c.Writer, c.noDeadline, c.d.o.Pace)
	s := &Stream{StreamWriter: out, stop: func() {}}
	c.Request, c.stream = c.WithContext(ctx), s
	return s, nil
}

func (c *Call) open(contentType string, duplex bool) (*Stream, error) {
	s, err := c.newStream()
	if err != nil {
		return nil, err
	}
	out := s.StreamWriter
	s.events = contentType == EventsType
	if duplex {
		c.MarkStreamed()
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
		s.stop = out.StartKeepAlive(":\n\n")
	} else {
		s.stop = out.StartKeepAlive("\n")
	}
	return s, nil
}

// Add buffers v as a line, or as an event of that name; "" is an unnamed event. It flushes when the buffer reaches PieceBytes.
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

// Flush sends the buffer. After an error the request is canceled.
func (s *Stream) Flush() error {
	if len(s.held) == 0 {
		return nil
	}
	err := s.Send(s.held)
	s.held = Emptied(s.held)
	return err
}

// AppendEvent appends v as one server-sent event. name is not escaped, so it must not come from a user; "" is an unnamed event.
func AppendEvent(dst []byte, name string, v any) []byte {
	if name != "" {
		dst = append(append(append(dst, "event: "...), name...), '\n')
	}
	return append(AppendJSON(append(dst, "data: "...), v), "\n\n"...)
}

// fail sends err as the last line. The event has no name, because browsers use "error" for a lost connection.
func (s *Stream) fail(err error) {
	if s.file {
		return
	}
	_, e := StatusOf(err)
	_ = s.Add("", failure{e}) // the client has disconnected
}

func (s *Stream) close() {
	s.stop()
	_ = s.Flush() // the client has disconnected
	s.StreamWriter.close()
}
