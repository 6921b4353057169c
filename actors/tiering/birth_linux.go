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

// inodeGeneration returns the number that `lsattr -v` shows, or 0 if the file system has none.
func inodeGeneration(file *os.File) int64 {
	const getVersion = unix.FS_IOC_GETFLAGS&^0xff00 | uint('v')<<8 // FS_IOC_GETVERSION, which package unix lacks
	n, _ := unix.IoctlGetInt(int(file.Fd()), getVersion)
	return int64(n)
}
