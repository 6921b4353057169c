package tiering

import (
	"os"
	"syscall"
)

// identify uses the file index and the creation time. FileID.Replaces needs both to differ, because FAT has no stable index.
func identify(file *os.File) (FileID, error) {
	var i syscall.ByHandleFileInformation
	err := syscall.GetFileInformationByHandle(syscall.Handle(file.Fd()), &i)
	return FileID{Inode: uint64(i.FileIndexHigh)<<32 | uint64(i.FileIndexLow), ChangedNs: i.CreationTime.Nanoseconds()}, err
}
