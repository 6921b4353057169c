package router

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	defaultKeepAlive = 15 * time.Second
	defaultStall     = 30 * time.Second
	// lastWords is how long a client has to take what is sent after its request was ended.
	lastWords = 500 * time.Millisecond
	// PieceBytes is what a client has to take within one Stall.
	PieceBytes = 32 << 10
)

// StreamWriter is an answer that may go on for ever. Each write has a deadline of its own in the place of the door's.
type StreamWriter struct {
	w                http.ResponseWriter
	control          *http.ResponseController
	keepAlive, stall time.Duration
	end              context.CancelCauseFunc
	watchers         sync.WaitGroup

	writing sync.Mutex // held while something is sent

	timing  sync.Mutex // never held while something is sent: who ends the request must get through
	sending bool
	ended   bool
	reading bool
}

// Pace says when an outlet speaks and ends.
type Pace struct {
	// Closing is closed when the member begins to close, which ends all answers that go on.
	Closing <-chan struct{}
	// KeepAlive is how often Beat sends something, Stall how long a client may take nothing. Zero is 15 s and 30 s.
	KeepAlive, Stall time.Duration
}

// openStreamWriter returns the context of the request, which also ends with the member and with a write that fails. The caller closes
// the outlet.
func openStreamWriter(w http.ResponseWriter, r *http.Request, s Pace) (context.Context, *StreamWriter) {
	o := &StreamWriter{
		w: w, control: http.NewResponseController(w), keepAlive: cmp.Or(s.KeepAlive, defaultKeepAlive), stall: cmp.Or(s.Stall, defaultStall),
	}
	ctx, end := context.WithCancelCause(r.Context())
	o.end = end
	o.timed(func() {})
	o.watchers.Go(func() {
		select {
		case <-ctx.Done():
		case <-s.Closing:
			end(fault.New(fault.LeaderNotAvailable, "the member is closing").WithHint("ask again, or ask another member"))
		}
		o.timed(func() { o.ended = true })
	})
	return ctx, o
}

// timed changes what the deadlines follow from, and sets them. None stands while nothing is sent: HTTP/2 would end the stream.
// A connection that takes no deadline is closed, which the next write tells.
func (o *StreamWriter) timed(change func()) {
	o.timing.Lock()
	defer o.timing.Unlock()
	change()
	var deadline time.Time
	switch {
	case o.sending && o.ended:
		deadline = time.Now().Add(lastWords)
	case o.sending:
		deadline = time.Now().Add(o.stall)
	}
	_ = o.control.SetWriteDeadline(deadline)
	if o.reading && o.ended {
		_ = o.control.SetReadDeadline(time.Now())
	}
}

// close leaves a deadline for what the server sends behind the answer.
func (o *StreamWriter) close() {
	o.end(nil)
	o.watchers.Wait()
	o.timed(func() { o.sending = true })
}

// Send hands bytes to the client. An error has ended the request.
func (o *StreamWriter) Send(b []byte) (err error) {
	o.writing.Lock()
	defer o.writing.Unlock()
	defer o.timed(func() { o.sending = false })
	for first := true; err == nil && (first || len(b) > 0); first = false {
		o.timed(func() { o.sending = true })
		n := min(len(b), PieceBytes)
		if _, err = o.w.Write(b[:n]); err == nil {
			err = o.control.Flush()
		}
		b = b[n:]
	}
	if err != nil {
		o.end(err)
	}
	return err
}

// Duplex lets the body be read while the answer goes on, and has the end of the request end a read. The connection is not used again.
func (o *StreamWriter) Duplex() {
	_ = o.control.EnableFullDuplex() // HTTP/2 is so anyway
	o.w.Header().Set("Connection", "close")
	o.timed(func() { o.reading = true })
}

// AwaitBody takes the door's deadline from the rest of the body, after Duplex.
func (o *StreamWriter) AwaitBody() {
	_ = o.control.SetReadDeadline(time.Time{})
	o.timed(func() {}) // unless the request has ended meanwhile
}

// Begin sends the head of an answer that goes on.
func (o *StreamWriter) Begin(contentType string, first []byte) error {
	o.w.Header().Set("Content-Type", contentType)
	o.w.Header().Set("X-Accel-Buffering", "no") // or nginx holds rows back
	return o.Send(first)
}

// Beat sends something that says nothing, now and then, so that no proxy takes the connection for dead. stop waits for its end.
func (o *StreamWriter) Beat(nothing string) (stop func()) {
	done := make(chan struct{})
	var beating sync.WaitGroup
	beating.Go(func() {
		t := time.NewTicker(o.keepAlive)
		defer t.Stop()
		for {
			select {
			case <-done:
				return
			case <-t.C:
				_ = o.Send([]byte(nothing)) // it has ended the request
			}
		}
	})
	return func() {
		close(done)
		beating.Wait()
	}
}

// Document is a whole answer.
func (o *StreamWriter) Document(status int, v any) {
	o.w.Header().Set("Content-Type", JSONType)
	o.w.WriteHeader(status)
	_ = o.Send(append(AppendJSON(nil, v), '\n')) // the client has gone
}

// AppendJSON writes one line, without its end. v is one of ours, which all can be written.
func AppendJSON(dst []byte, v any) []byte {
	w := appender{dst}
	e := json.NewEncoder(&w)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil {
		return append(dst, "null"...)
	}
	return w.b[:len(w.b)-1]
}

type appender struct{ b []byte }

// Write implements io.Writer.
func (a *appender) Write(b []byte) (int, error) {
	a.b = append(a.b, b...)
	return len(b), nil
}
