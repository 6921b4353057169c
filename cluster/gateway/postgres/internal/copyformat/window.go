package copyformat

import (
	"errors"
	"io"
)

// Limits bounds the memory of a Reader.
type Limits struct {
	// RowBytes is the most that a line of the data, or the values of its row, may have.
	RowBytes int
	// Reserve is called before the reader takes that many more bytes, and its error ends the reading. The bytes are in use until the
	// reader is dropped. It may be nil.
	Reserve func(bytes int64) error
}

const firstWindowBytes = 32 << 10

// window holds the part of the data that has arrived and is not yet consumed. It grows until the longest row fits.
type window struct {
	from   io.Reader
	limits Limits
	copies int // the memory that reading a row needs, as a multiple of its size

	buffer []byte
	unread []byte // a part of buffer
	ended  bool
}

// has waits until n bytes are unread, and reports false if the data ends before. It may move the unread bytes.
func (w *window) has(n int) (bool, error) {
	for len(w.unread) < n && !w.ended {
		if err := w.fill(); err != nil {
			return false, err
		}
	}
	return len(w.unread) >= n, nil
}

func (w *window) fill() error {
	if len(w.unread) == cap(w.unread) {
		if err := w.makeRoom(); err != nil {
			return err
		}
	}
	n, err := w.from.Read(w.unread[len(w.unread):cap(w.unread)])
	w.unread = w.unread[:len(w.unread)+n]
	if w.ended = errors.Is(err, io.EOF); w.ended {
		return nil
	}
	return err
}

func (w *window) makeRoom() error {
	if len(w.unread) == len(w.buffer) {
		size := min(max(2*len(w.buffer), firstWindowBytes), w.limits.RowBytes)
		if size == len(w.buffer) {
			return w.tooLarge()
		}
		if err := w.reserve(w.copies * (size - len(w.buffer))); err != nil {
			return err
		}
		w.buffer = make([]byte, size)
	}
	w.unread = w.buffer[:copy(w.buffer, w.unread)]
	return nil
}

func (w *window) reserve(bytes int) error {
	if w.limits.Reserve == nil {
		return nil
	}
	return w.limits.Reserve(int64(bytes))
}

func (w *window) tooLarge() *Error {
	return errorf(programLimitExceeded, "the row has more than %d bytes", w.limits.RowBytes).
		hint("check the FORMAT, and look for a quote that is not closed")
}

// take consumes n unread bytes, which are valid until the next call of has.
func (w *window) take(n int) (taken []byte) {
	taken, w.unread = w.unread[:n], w.unread[n:]
	return taken
}
