//go:build unix

package file

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/state/interrupt"
)

// lock excludes other tasks from a file until it is closed. It does not block.
func lock(f *os.File) error {
	return interrupt.Repeat(func() error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) })
}

func inodeOf(info os.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}
