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
	// finalWriteTimeout is how long a client may take to read what is sent after its request was canceled.
	finalWriteTimeout = 500 * time.Millisecond
	// PieceBytes is how much a client must read within one Stall.
	PieceBytes = 32 << 10
)

// StreamWriter writes a response of unbounded duration. Each write has its own deadline in place of the gateway's.
type StreamWriter struct {
	w                http.ResponseWriter
	transfer         *transfer
	control          *http.ResponseController
	keepAlive, stall time.Duration
	end              context.CancelCauseFunc
	watchers         sync.WaitGroup
	multiplexed      bool // HTTP/2

	// writing is full during a write. It is no mutex, because a write waits for the client, and fake time stands still behind a mutex.
	writing chan struct{}

	timing  sync.Mutex // never held during a write, so that canceling the request does not block
	sending bool
	ended   bool
	reading bool
}

// Pace has the timing of streaming responses.
type Pace struct {
	// Closing is closed when the node begins to shut down, which ends all streaming responses.
	Closing <-chan struct{}
	// KeepAlive is the interval of keep-alives, and Stall how long a client may read nothing. Zero is 15 s and 30 s.
	KeepAlive, Stall time.Duration
}

// openStreamWriter returns the request's context, which also ends when the node shuts down or a write fails. The caller closes
// the writer.
func openStreamWriter(w http.ResponseWriter, r *http.Request, s Pace) (context.Context, *StreamWriter) {
	o := &StreamWriter{
		w: w, control: http.NewResponseController(w), keepAlive: cmp.Or(s.KeepAlive, defaultKeepAlive), stall: cmp.Or(s.Stall, defaultStall),
	}
	ctx, end := context.WithCancelCause(r.Context())
	o.end, o.multiplexed = end, r.ProtoMajor > 1
	o.transfer = transferOf(w)
	o.writing = make(chan struct{}, 1)
	o.timed(func() {})
	o.watchers.Go(func() {
		select {
		case <-ctx.Done():
		case <-s.Closing:
			end(fault.New(fault.LeaderNotAvailable, "the node is closing").WithHint("retry, or use another node"))
		}
		o.timed(func() { o.ended = true })
	})
	return ctx, o
}

// timed applies a change of state, and sets the deadlines that follow from it. There is no write deadline between writes, because
// HTTP/2 would reset the stream. Setting a deadline fails only on a closed connection, which the next write reports.
func (o *StreamWriter) timed(change func()) {
	o.timing.Lock()
	defer o.timing.Unlock()
	change()
	var deadline time.Time
	switch {
	case o.sending && o.ended:
		deadline = time.Now().Add(finalWriteTimeout)
	case o.sending:
		deadline = time.Now().Add(o.stall)
	}
	_ = o.control.SetWriteDeadline(deadline)
	if o.reading && o.ended {
		_ = o.control.SetReadDeadline(time.Now())
	}
}

// close leaves a deadline for what the server writes after the response.
func (o *StreamWriter) close() {
	o.end(nil)
	o.watchers.Wait()
	o.timed(func() { o.sending = true })
}

// Send writes bytes to the client and flushes them. After an error the request is canceled.
func (o *StreamWriter) Send(b []byte) (err error) {
	o.writing <- struct{}{}
	defer func() { <-o.writing }()
	defer o.timed(func() { o.sending = false })
	_, end := o.transfer.beginSend(len(b))
	defer func() { end(err) }()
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

// Duplex allows reading the body while the response is written, and makes canceling the request end a read. An HTTP/1 connection
// is not reused.
func (o *StreamWriter) Duplex() {
	_ = o.control.EnableFullDuplex() // HTTP/2 is always full duplex
	if !o.multiplexed {
		o.w.Header().Set("Connection", "close")
	}
	o.timed(func() { o.reading = true })
}

// AwaitBody removes the gateway's read deadline from the rest of the body, after Duplex.
func (o *StreamWriter) AwaitBody() {
	_ = o.control.SetReadDeadline(time.Time{})
	o.timed(func() {}) // unless the request has ended meanwhile
}

// Begin sends the headers and the first bytes of a streaming response.
func (o *StreamWriter) Begin(contentType string, first []byte) error {
	o.w.Header().Set("Content-Type", contentType)
	o.w.Header().Set("X-Accel-Buffering", "no") // or nginx buffers the rows
	return o.Send(first)
}

// StartKeepAlive sends a keep-alive at each interval, so that no proxy closes the connection as idle. stop waits until it has stopped.
func (o *StreamWriter) StartKeepAlive(nothing string) (stop func()) {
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
				_ = o.Send([]byte(nothing)) // an error has canceled the request
			}
		}
	})
	return func() {
		close(done)
		beating.Wait()
	}
}

// Document sends a whole JSON response.
func (o *StreamWriter) Document(status int, v any) {
	o.w.Header().Set("Content-Type", JSONType)
	o.w.WriteHeader(status)
	_ = o.Send(append(AppendJSON(nil, v), '\n')) // the client has disconnected
}

// Emptied returns a buffer for reuse, or nil if a large record has grown it: an idle stream should hold little.
func Emptied(b []byte) []byte {
	if cap(b) > 2*PieceBytes {
		return nil
	}
	return b[:0]
}

// AppendJSON appends v as one line of JSON, without a newline. v must be encodable; otherwise it appends null.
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
