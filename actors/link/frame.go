package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// framing is the version of framed TCP that this build supports, and laneProtocol is its ALPN name.
const (
	framing      = 1
	laneProtocol = "millstream-lane/1"
)

// frameKind is the first byte of a frame. A four-byte big-endian size follows, then the payload.
type frameKind byte

// The kinds of frames. None is the first byte of TLS, HTTP/2 or Kafka's protocol.
const (
	frameGreeting frameKind = 0xf1 + iota // a peerv1.Greeting; the first frame in both directions
	frameBatch                            // a peerv1.Batch, from the side that dialled
	frameAlive                            // empty, in both directions
	frameTaken                            // four bytes: how many more bytes of batches the receiver has delivered
	frameEnd                              // text: why the receiver rejects or ends the lane
	frameDenied                           // text: the error of the receiver's Options.Admit
)

const (
	frameHeaderBytes = 5
	takenBytes       = 4
)

func appendFrameHeader(b []byte, kind frameKind, size int) []byte {
	return binary.BigEndian.AppendUint32(append(b, byte(kind)), uint32(size))
}

// frameReader reads the frames of a connection. Between two calls of next, it is the source of one frame's payload.
type frameReader struct {
	from   io.Reader
	buffer []byte
	unread []byte // of buffer
	direct int    // a read of at least this size bypasses the buffer
	left   int    // of the frame
	broken error  // the I/O error of from; all other errors are the sender's fault
	header [frameHeaderBytes]byte
}

// resize switches to a new buffer. Unread bytes stay in the old one.
func (r *frameReader) resize(bufferBytes, direct int) {
	r.buffer, r.direct = make([]byte, bufferBytes), direct
}

// next starts a frame, after the previous one has been read completely. It validates the size; a batch may have maxBatch bytes.
func (r *frameReader) next(maxBatch int) (frameKind, error) {
	r.left = frameHeaderBytes
	if _, err := io.ReadFull(r, r.header[:]); err != nil {
		return 0, err
	}
	kind, size := frameKind(r.header[0]), int64(binary.BigEndian.Uint32(r.header[1:]))
	var least, most int
	switch kind {
	case frameGreeting, frameEnd, frameDenied:
		most = maxPlainBytes
	case frameBatch:
		most = maxBatch
	case frameTaken:
		least, most = takenBytes, takenBytes
	case frameAlive:
	default:
		return 0, fmt.Errorf("a frame has kind %#x, which is not known", kind)
	}
	if size < int64(least) || size > int64(most) {
		return 0, fmt.Errorf("a frame of kind %#x has %d bytes, %d to %d are read", kind, size, least, most)
	}
	r.left = int(size)
	return kind, nil
}

// waitToRedial reads the remainder of a frame that is not a batch.
func (r *frameReader) waitToRedial() ([]byte, error) {
	b := make([]byte, r.left)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return b, nil
}

// Remaining implements source.
func (r *frameReader) Remaining() int { return r.left }

// Read implements source.
func (r *frameReader) Read(b []byte) (n int, err error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	b = b[:min(len(b), r.left)]
	if len(r.unread) == 0 {
		if len(b) >= r.direct {
			n, err = r.receive(b)
			r.left -= n
			return n, err
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n = copy(b, r.unread)
	r.unread, r.left = r.unread[n:], r.left-n
	return n, nil
}

// ReadByte implements source.
func (r *frameReader) ReadByte() (byte, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	if len(r.unread) == 0 {
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	b := r.unread[0]
	r.unread, r.left = r.unread[1:], r.left-1
	return b, nil
}

func (r *frameReader) fill() error {
	n, err := r.receive(r.buffer)
	r.unread = r.buffer[:n]
	return err
}

// receive reads at least one byte, or fails.
func (r *frameReader) receive(b []byte) (int, error) {
	n, err := io.ReadAtLeast(r.from, b, 1)
	if err == nil {
		return n, nil
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errClosed
	}
	r.broken = err
	return 0, err
}

// unexpected is the error for a frame that is not valid at this point.
func unexpected(kind frameKind) error {
	return fmt.Errorf("a frame of kind %#x is not expected here", kind)
}
