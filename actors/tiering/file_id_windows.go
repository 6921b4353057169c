package tiering

import (
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// identify uses the file index and the creation time. FileID.Replaces needs both to differ, because FAT has no stable index. But
// robocopy keeps creation times, so a stable index also replaces the fraction of the second.
func identify(file *os.File) (FileID, error) {
	var i syscall.ByHandleFileInformation
	err := syscall.GetFileInformationByHandle(syscall.Handle(file.Fd()), &i)
	id := FileID{Inode: uint64(i.FileIndexHigh)<<32 | uint64(i.FileIndexLow), ChangedNs: i.CreationTime.Nanoseconds()}
	var flags uint32
	_ = windows.GetVolumeInformationByHandle(windows.Handle(file.Fd()), nil, 0, nil, nil, &flags, nil, 0) // no flags: not stable
	if flags&windows.FILE_SUPPORTS_OPEN_BY_FILE_ID != 0 {
		id.ChangedNs += int64(id.Inode%1e9) - id.ChangedNs%1e9
	}
	return id, err
}
