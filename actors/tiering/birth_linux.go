package tiering

import (
	"os"

	"golang.org/x/sys/unix"
)

// bornNs returns when a file was created, or 0 if its file system does not say.
func bornNs(file *os.File) int64 {
	var s unix.Statx_t
	if unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &s) != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
}
