//go:build unix

package tiering

import (
	"os"

	"golang.org/x/sys/unix"
)

func identify(file *os.File) (FileID, error) {
	var s unix.Stat_t
	err := unix.Fstat(int(file.Fd()), &s)
	id := FileID{Inode: s.Ino, ChangedNs: s.Ctim.Nano(), BornNs: bornNs(file)}
	if id.BornNs == 0 {
		id.Generation = inodeGeneration(file)
	}
	return id, err
}
