package tempfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
)

// ErrNoRoom is wrapped by the error of a write that the disk or its Space does not take.
var ErrNoRoom = errors.New("the node's disk has no room")

// Disk is a folder for temporary files.
type Disk struct {
	// Dir need not exist.
	Dir string
	// Free returns how many bytes may be written until the node refuses writes. It is safe for concurrent use.
	Free func() int64
}

// Clear removes the files that a crash has left. The node calls it at its start.
func (d Disk) Clear() error { return os.RemoveAll(d.Dir) }

// Space counts files that share one bound: half of the room that the disk would have without them. It is safe for concurrent use.
type Space struct {
	Disk
	// Fair is for files of different clients. Those of one then count twice for its own writes, so that it cannot use up the bound: of
	// 90 GB, a first client gets at most 30, and a second one beside it 10.
	Fair bool

	mu       sync.Mutex
	used     int64
	byClient map[string]int64
}

// add returns the new sums of all files, and of the client's.
func (s *Space) add(client string, bytes int64) (used, own int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byClient == nil {
		s.byClient = map[string]int64{}
	}
	s.used, own = s.used+bytes, s.byClient[client]+bytes
	if s.byClient[client] = own; own == 0 {
		delete(s.byClient, client)
	}
	return s.used, own
}

// Used returns the bytes of all files.
func (s *Space) Used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// File is a sequence of bytes for one goroutine. It is created by its first Append, and must be removed.
type File struct {
	Space  *Space
	Client string // for Space.Fair

	file *os.File
	size int64
}

// Append blocks while it writes b. After an error the file can only be removed.
func (f *File) Append(b []byte) error {
	n := int64(len(b))
	f.size += n
	used, own := f.Space.add(f.Client, n)
	needed := used
	if f.Space.Fair {
		needed += own
	}
	err := ErrNoRoom
	if f.Space.Free()-n >= needed {
		err = f.write(b)
	}
	if errors.Is(err, ErrNoRoom) || errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w for %d MiB of temporary files: free space on its data volume", ErrNoRoom, (used-1)>>20+1)
	}
	return err
}

func (f *File) write(b []byte) (err error) {
	if f.file == nil {
		if err := os.MkdirAll(f.Space.Dir, 0o700); err != nil {
			return fmt.Errorf("create the folder for temporary files: %w", err)
		}
		if f.file, err = os.CreateTemp(f.Space.Dir, ""); err != nil {
			return fmt.Errorf("create a temporary file: %w", err)
		}
	}
	if _, err := f.file.Write(b); err != nil {
		return fmt.Errorf("write a temporary file: %w", err)
	}
	return nil
}

// Reader returns what has been appended so far. It is valid until Remove.
func (f *File) Reader() io.Reader { return io.NewSectionReader(f.file, 0, f.size) }

// Remove leaves an empty File.
func (f *File) Remove() {
	if f.file != nil {
		_ = f.file.Close()           // its content is no longer needed
		_ = os.Remove(f.file.Name()) // the next start of the node empties the folder
	}
	f.Space.add(f.Client, -f.size)
	*f = File{Space: f.Space, Client: f.Client}
}
