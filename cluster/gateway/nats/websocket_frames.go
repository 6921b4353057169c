package nats

// A WebSocket carries the NATS protocol as a stream of bytes: the boundaries of its frames and messages mean nothing. So no frame is
// collected. Payloads are unmasked inside the reader's buffer, and a WebSocket holds the same memory as a TCP connection.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
)

const (
	// maxMessageBytes bounds a frame, and the fragments of a message together. It is generous, because nats.js sends all that a program
	// has published since its last flush as one message.
	maxMessageBytes = 1 << 30
	// maxEmptyFrames is by how many the frames without NATS data may outnumber the others in a second. No quota sees the work for them.
	maxEmptyFrames = 1000
)

// frameError is why a client's frames are refused.
type frameError struct {
	status ws.StatusCode
	why    error
}

// Error implements error.
func (e frameError) Error() string { return "WebSocket: " + e.why.Error() }

var (
	errLongMessage = frameError{ws.StatusMessageTooBig, errors.New("a message has more than 1 GiB")}
	errEmptyFrames = frameError{ws.StatusPolicyViolation, fmt.Errorf("more than %d pings or empty frames in a second", maxEmptyFrames)}
)

// frameDecoder extracts the payloads from the bytes that a client sends. They may be divided anywhere.
type frameDecoder struct {
	head     [ws.MaxHeaderSize]byte // the start of the next header
	headSize int
	source   bytes.Reader // of head

	frame    ws.Header // the current one
	position int64     // in its payload
	inFrame  bool
	control  []byte // the payload so far, if it is a control frame

	fragmented   bool
	messageBytes int64

	emptyFrames int
	emptySince  time.Time

	ping   *[]byte // the payload of the latest ping, until the caller takes it
	closed bool    // the client has sent its close frame
}

// decode moves the data in b to its front, and returns its size. The data is valid even with an error, which is io.EOF for the
// client's close frame, and otherwise a frameError. decode must not be called again then.
func (d *frameDecoder) decode(now time.Time, b []byte) (n int, err error) {
	for rest := b; len(rest) > 0 && err == nil; {
		if !d.inFrame {
			if rest, err = d.beginFrame(now, rest); !d.inFrame {
				break
			}
		}
		payload := rest[:min(int64(len(rest)), d.frame.Length-d.position)]
		ws.Cipher(payload, d.frame.Mask, int(d.position))
		rest, d.position = rest[len(payload):], d.position+int64(len(payload))
		if d.frame.OpCode.IsControl() {
			d.control = append(d.control, payload...)
		} else {
			n += copy(b[n:], payload)
		}
		if d.position == d.frame.Length {
			err = d.endFrame()
		}
	}
	return n, err
}

// beginFrame consumes the bytes of a header, and sets inFrame if it is whole and valid.
func (d *frameDecoder) beginFrame(now time.Time, b []byte) (rest []byte, err error) {
	added := copy(d.head[d.headSize:], b)
	d.source.Reset(d.head[:d.headSize+added])
	h, err := ws.ReadHeader(&d.source)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		d.headSize += added
		return nil, nil
	}
	state := ws.StateServerSide
	if d.fragmented {
		state = state.Set(ws.StateFragmented)
	}
	if err == nil {
		err = ws.CheckHeader(h, state)
	}
	if err != nil {
		return nil, frameError{ws.StatusProtocolError, err}
	}
	if err := d.count(now, h); err != nil {
		return nil, err
	}
	d.frame, d.position, d.inFrame, d.headSize = h, 0, true, 0
	return b[added-d.source.Len():], nil
}

// count applies the limits to a new frame.
func (d *frameDecoder) count(now time.Time, h ws.Header) error {
	if h.OpCode.IsData() {
		if !d.fragmented {
			d.messageBytes = 0
		}
		if h.Length > maxMessageBytes-d.messageBytes {
			return errLongMessage
		}
		d.messageBytes, d.fragmented = d.messageBytes+h.Length, !h.Fin
		if h.Length > 0 {
			d.emptyFrames = max(0, d.emptyFrames-1)
			return nil
		}
	}
	if d.emptyFrames == 0 || now.Sub(d.emptySince) >= time.Second {
		d.emptyFrames, d.emptySince = 0, now
	}
	if d.emptyFrames++; d.emptyFrames > maxEmptyFrames {
		return errEmptyFrames
	}
	return nil
}

func (d *frameDecoder) endFrame() error {
	payload := d.control
	d.inFrame, d.control = false, nil
	switch d.frame.OpCode {
	case ws.OpPing:
		d.ping = new(payload)
	case ws.OpClose:
		d.closed = true
		return io.EOF
	}
	return nil
}

// frameConn is the stream of NATS bytes inside a WebSocket. One goroutine may read while another writes.
type frameConn struct {
	net.Conn
	wakeWriter func()

	decoder frameDecoder
	failure error // of the decoder

	// ping awaits its pong. Only the latest one needs it (RFC 6455, section 5.5.3), so pings cannot pile up output.
	ping atomic.Pointer[[]byte]
}

// Read implements net.Conn. It reads the socket once, so it returns 0 and no error if that had no data. A passed deadline loses nothing.
func (f *frameConn) Read(p []byte) (n int, err error) {
	if f.failure != nil {
		return 0, f.failure
	}
	n, err = f.Conn.Read(p)
	n, f.failure = f.decoder.decode(time.Now(), p[:n])
	if f.decoder.ping != nil {
		f.ping.Store(f.decoder.ping)
		f.decoder.ping = nil
		f.wakeWriter()
	}
	if f.failure != nil {
		err = f.failure
	}
	return n, err
}

// Write implements net.Conn. It sends p as one binary message.
func (f *frameConn) Write(p []byte) (int, error) {
	if err := f.send(ws.OpBinary, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *frameConn) send(op ws.OpCode, payload []byte) error {
	k := borrow(&firstChunks, firstChunkBytes)
	defer k.from.Put(k)
	head := bytes.NewBuffer(k.bytes)
	if err := ws.WriteHeader(head, ws.Header{Fin: true, OpCode: op, Length: int64(len(payload))}); err != nil {
		return err
	}
	if len(payload) <= head.Available() { // with TLS, each piece would be a record and a system call
		_, err := f.Conn.Write(append(head.Bytes(), payload...))
		return err
	}
	_, err := (&net.Buffers{head.Bytes(), payload}).WriteTo(f.Conn)
	return err
}

// sendPong responds to the latest ping, if that is still to be done.
func (f *frameConn) sendPong() error {
	if payload := f.ping.Swap(nil); payload != nil {
		return f.send(ws.OpPong, *payload)
	}
	return nil
}

// sendClose sends the close frame. Nothing reads or writes any more.
func (f *frameConn) sendClose(cause Cause) {
	status, reason := ws.StatusNormalClosure, ""
	if refused, ok := errors.AsType[frameError](f.failure); ok {
		status, reason = refused.status, refused.why.Error()
	} else if cause == CauseDrain {
		status = ws.StatusGoingAway
	} else if !f.decoder.closed && cause == CauseClient {
		return // the socket has broken
	}
	_ = f.SetWriteDeadline(time.Now().Add(maxLinger))
	_ = f.send(ws.OpClose, ws.NewCloseFrameBody(status, reason)) // the connection is closed either way
}
