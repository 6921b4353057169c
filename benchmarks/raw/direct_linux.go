package raw

import (
	"errors"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/state/interrupt"
)

const hugePage = 2 << 20

// Direct is the fastest form of Append: direct I/O, from huge pages, into preallocated blocks. size is a multiple of 4,096. On a
// file system without direct I/O it falls back to Append.
func Direct(path string, size, groups int, seed uint64) ([]time.Duration, error) {
	took, err := direct(path, size, groups, seed)
	if errors.Is(err, unix.EINVAL) { // of the open or, with some file systems, of the first write
		return Append(path, size, groups, seed)
	}
	return took, err
}

func direct(path string, size, groups int, seed uint64) (took []time.Duration, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|unix.O_DIRECT, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(path)) }()
	memory, err := unix.Mmap(-1, 0, size+2*hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unix.Munmap(memory)) }()
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // only a hint
	// A file system that cannot preallocate blocks allocates them with each write.
	_ = interrupt.Repeat(func() error { return unix.Fallocate(int(f.Fd()), 0, 0, int64(size)*int64(groups)) })
	return appendTo(f, memory[-uintptr(unsafe.Pointer(&memory[0]))%hugePage:][:size], groups, seed)
}
