package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster/internal/tempfile"
)

// The sizes of a spool's buffer.
const (
	firstSpoolBytes = 16 << 10
	maxSpoolBytes   = 1 << 20
)

// spool holds the data of a COPY FROM until the client has sent all of it, so that no transaction waits for a client. Its buffer doubles up
// to maxSpoolBytes, and is then appended to a temporary file whenever it is full.
type spool struct {
	reserve func(bytes int64) error // charges the buffer
	file    tempfile.File
	buffer  []byte // follows the file
}

// fill reads until io.EOF.
func (s *spool) fill(from io.Reader) error {
	for {
		if len(s.buffer) == cap(s.buffer) {
			if err := s.makeRoom(); err != nil {
				return err
			}
		}
		n, err := from.Read(s.buffer[len(s.buffer):cap(s.buffer)])
		s.buffer = s.buffer[:len(s.buffer)+n]
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (s *spool) makeRoom() error {
	if len(s.buffer) == maxSpoolBytes {
		err := s.file.Append(s.buffer)
		s.buffer = s.buffer[:0]
		return spoolError(err)
	}
	size := max(2*len(s.buffer), firstSpoolBytes)
	if err := s.reserve(int64(size - len(s.buffer))); err != nil {
		return err
	}
	s.buffer = append(make([]byte, 0, size), s.buffer...)
	return nil
}

func (s *spool) reader() io.Reader { return io.MultiReader(s.file.Reader(), bytes.NewReader(s.buffer)) }

// spoolError takes the error of a temporary file, or nil.
func spoolError(err error) error {
	if err == nil {
		return nil
	}
	e := &sqlError{code: ioError, message: fmt.Sprintf("COPY FROM has written nothing: %v", err), hint: "check the node's data volume"}
	if errors.Is(err, tempfile.ErrNoRoom) {
		e.code, e.hint = diskFull, "a load is kept on disk until all of it has arrived; split the file, or wait for other loads to end"
	}
	return e
}
