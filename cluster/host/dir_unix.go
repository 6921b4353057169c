//go:build unix

package host

import (
	"io/fs"
	"os"
	"syscall"
)

// private reports whether a file is this user's, and closed to all others.
func private(f fs.FileInfo) bool {
	s, ok := f.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) == os.Geteuid() && f.Mode().Perm()&0o077 == 0
}
