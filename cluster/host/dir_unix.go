//go:build unix

package host

import (
	"io/fs"
	"os"
	"syscall"
)

// private reports whether this user owns a file and no other user can access it.
func private(f fs.FileInfo) bool {
	s, ok := f.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) == os.Geteuid() && f.Mode().Perm()&0o077 == 0
}
