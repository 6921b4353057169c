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

// The files with which a restore resumes.
const (
	restorePlanName   = "restoring.plan"
	restoreSurveyName = "restoring.survey"
)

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

// BeginRestore keeps nodes from opening a directory that has passed CheckRestorable. The caller holds its lock.
func BeginRestore(path, cluster string) error {
	if err := replaceFile(filepath.Join(path, restoringName), []byte(cluster)); err != nil {
		return fmt.Errorf("mark data directory %s: %w", path, err)
	}
	return os.RemoveAll(filepath.Join(path, FileName))
}

// ResumeRestore keeps the logs of an interrupted restore if it had the same plan, and removes them otherwise.
func ResumeRestore(path, plan string) (resumed bool, _ error) {
	file := filepath.Join(path, restorePlanName)
	if was, err := os.ReadFile(file); err == nil && string(was) == plan {
		return true, nil
	}
	if err := replaceFile(file, nil); err != nil { // half-removed logs belong to no plan
		return false, err
	}
	if err := os.RemoveAll(filepath.Join(path, logName)); err != nil {
		return false, err
	}
	return false, replaceFile(file, []byte(plan))
}

// RestoreCheckpoint returns what a restore has saved in a directory before it wrote logs, and the function that saves it.
func RestoreCheckpoint(path string) (saved []byte, save func([]byte) error) {
	file := filepath.Join(path, restoreSurveyName)
	saved, _ = os.ReadFile(file) // without it, the restore only repeats work
	return saved, func(content []byte) error { return replaceFile(file, content) }
}

// EndRestore makes the directory a node of the restored cluster. All its logs must be durable.
func EndRestore(path string, id Identity, others []Neighbour) error {
	d := &Directory{path: path, file: &diskv1.MemberFile{Version: dataFormatVersion, Directory: random() | 1}}
	if err := d.Join(id, others); err != nil {
		return err
	}
	for _, name := range []string{restoringName, restorePlanName, restoreSurveyName} {
		if err := os.RemoveAll(filepath.Join(path, name)); err != nil {
			return err
		}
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
