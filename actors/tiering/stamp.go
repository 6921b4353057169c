package tiering

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

// The anchor survives a copy that is written over the existing files. So at each start and stop, and while it writes, a node replaces a
// second file, the stamp, whose content is its own identity. Say that a copy has stamp A, and the node has since written B:
//
//	cp -a       writes "A" into file B
//	rsync -a    writes "A" into a new file C
//	a snapshot  has "A" in file A, and shows only at another site
//	a copy without the stamp leaves B, whose progress is ahead of the log

const stampFile = "stamp.json"

// stamp is the content of stampFile. Its keys are a stored format.
type stamp struct {
	File FileID `json:"file"`
	site
	Progress uint64 `json:"progress,omitempty"`
}

// Same reports whether two ids are of one file, on a file system that keeps identities. A new owner or name does not matter.
func (id FileID) Same(other FileID) bool {
	if id.BornNs != 0 && other.BornNs != 0 {
		return id.BornNs == other.BornNs
	}
	return id.Inode == other.Inode && !differ(id.Generation, other.Generation)
}

func (s stamp) fits(actual stamp) bool {
	return s.File.Same(actual.File) && s.Progress <= actual.Progress && !actual.replaces(s.site)
}

// StampCopied reports whether Ports.Dir has a stamp that was written elsewhere. That counts only if the anchor is the Same as before,
// which shows that the file system keeps identities. progress is a number that grows with the node's log. It blocks on the disk.
func StampCopied(dir string, progress uint64) bool {
	file, err := os.Open(filepath.Join(dir, stampFile))
	if err != nil {
		return false
	}
	var stored stamp
	id, err := identify(file)
	return cmp.Or(err, json.NewDecoder(file).Decode(&stored), file.Close()) == nil && !stored.fits(stamp{id, siteOf(dir), progress})
}

// ErrNoStamps is the error of RenewStamp on a file system where no attempt can succeed.
var ErrNoStamps = errors.New("the file system changes the identity of a renamed file")

// RenewStamp replaces the stamp in Ports.Dir. After an error there is none, which exposes a copied one as well. It blocks on the disk.
func RenewStamp(dir string, progress uint64) error {
	path := filepath.Join(dir, stampFile)
	err := writeStamp(path+".partial", progress)
	if err == nil {
		err = os.Rename(path+".partial", path)
	}
	if err == nil && StampCopied(dir, progress) {
		err = ErrNoStamps
	}
	if err != nil {
		_ = os.Remove(path) // there may be none
	}
	syncFolders(dir)
	return err
}

func writeStamp(path string, progress uint64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	id, err := identify(file)
	if err == nil {
		err = json.NewEncoder(file).Encode(stamp{id, siteOf(filepath.Dir(path)), progress})
	}
	if err == nil {
		err = file.Sync()
	}
	return cmp.Or(err, file.Close())
}

func syncFolders(paths ...string) {
	for _, path := range paths {
		if folder, err := os.Open(path); err == nil {
			_, _ = folder.Sync(), folder.Close() // not every system syncs folders
		}
	}
}
