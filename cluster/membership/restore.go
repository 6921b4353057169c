package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// restoringName is the file that marks a directory from the first write of a restore to the last. It holds the new cluster's id.
const restoringName = "restoring"

// CheckRestorable returns the cluster id of an interrupted restore, if the directory holds one. Error: fault.InvalidRequest if it
// is the directory of a node.
func CheckRestorable(path string) (interrupted string, _ error) {
	if cluster, err := os.ReadFile(filepath.Join(path, restoringName)); !errors.Is(err, fs.ErrNotExist) {
		return string(cluster), err
	}
	entries, err := os.ReadDir(path)
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return slices.Contains([]string{FileName, logName, "state"}, e.Name()) }) {
		return "", fault.New(fault.InvalidRequest, "%s holds the data of a node", path).WithHint("restore into an empty directory")
	}
	return "", err
}

// BeginRestore keeps nodes from opening a directory that has passed CheckRestorable, and removes what an interrupted restore has
// written. The caller holds its lock.
func BeginRestore(path, cluster string) error {
	if err := replaceFile(filepath.Join(path, restoringName), []byte(cluster)); err != nil {
		return fmt.Errorf("mark data directory %s: %w", path, err)
	}
	return errors.Join(os.RemoveAll(filepath.Join(path, FileName)), os.RemoveAll(filepath.Join(path, logName)))
}

// EndRestore makes the directory a node of the restored cluster. All its logs must be durable.
func EndRestore(path string, id Identity, others []Neighbour) error {
	d := &Directory{path: path, file: &diskv1.MemberFile{Version: dataFormatVersion, Directory: random() | 1}}
	if err := d.Join(id, others); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(path, restoringName)); err != nil {
		return err
	}
	return d.keep() // it syncs the removal too
}

func checkNotRestoring(path string) error {
	if _, err := os.Stat(filepath.Join(path, restoringName)); err != nil {
		return nil
	}
	return fault.New(fault.FencedInstanceID, "data directory %s cannot be used: its restore is not complete", path).
		WithHint("run millstream backup restore again")
}
