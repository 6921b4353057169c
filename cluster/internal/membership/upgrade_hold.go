package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// holdRequestName is the file that asks the next start to hold the upgrade open. Its content does not matter, and releases up to
// 0.3.0 ignore it. A standalone node needs it, because its upgrade would finish with the first start of the new build. The node
// stores the hold in the metadata, and then removes the file.
const holdRequestName = "hold-upgrade"

// RequestHold asks the node of a data directory to hold the upgrade open from its next start on. The node may be running. Errors:
// fault.ResourceNotFound if no node has run there, fault.InvalidRequest if the directory is upgraded already, those of the disk.
func RequestHold(path string) error {
	file, err := readFile(path)
	if err != nil {
		return err
	}
	if file.GetClusterId() == "" {
		return fault.New(fault.ResourceNotFound, "%s is not the data directory of a node: it has no file %q", path, FileName).
			WithHint("give the directory of the node's setting data")
	}
	// Such a node need not start again before the upgrade finishes, so the request would hold nothing.
	if lastBuildOf(file) >= meta.Newest {
		return fault.New(fault.InvalidRequest, "%s is upgraded already: a build of %s has written it", path, meta.FormatName(file.GetNewest())).
			WithHint("`millstream cluster upgrade status` shows whether it is held. If not, ask a running node without --data while " +
				"another is not upgraded, or start the earlier build here once and retry; that works until a newer feature is used")
	}
	if err := replaceFile(filepath.Join(path, holdRequestName), nil); err != nil {
		return fmt.Errorf("request the hold: %w", err)
	}
	return nil
}

// lastBuildOf is the meta.Newest of the build that last started on a directory. Releases up to 0.3.0 count their starts, but leave
// the other two fields as they are.
func lastBuildOf(f *diskv1.MemberFile) uint32 {
	switch {
	case f.GetClusterId() == "":
		return meta.Newest // a new directory
	case f.GetNewest() == 0 || f.GetNewestAtStart() != f.GetStarts():
		return meta.BeforeHolds
	}
	return f.GetNewest()
}

// Upgraded reports, after Begin, whether the previous start was with an earlier build.
func (d *Directory) Upgraded() bool { return d.upgraded }

// readHoldRequest notes whether the directory has the file of RequestHold.
func (d *Directory) readHoldRequest() error {
	_, err := os.Stat(filepath.Join(d.path, holdRequestName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for a request to hold the upgrade: %w", err)
	}
	d.requestedHold.Store(lastBuildOf(d.file))
	return nil
}

// noteBuild records this build in the content of the member file. While a requested hold is not stored yet, the file keeps the
// earlier build's version, so that the request means the same after a crash.
func (d *Directory) noteBuild(f *diskv1.MemberFile) {
	f.Newest, f.NewestAtStart = meta.Newest, f.Starts
	if version := d.RequestedHold(); version != 0 {
		f.Newest = version
	}
}

// RequestedHold is the meta.Newest of the build that ran before this start, if a hold is requested and not stored yet; otherwise 0.
// It does not block.
func (d *Directory) RequestedHold() uint32 { return d.requestedHold.Load() }

// WithRequestedHold returns a table in which a requested hold is in force already: replicas run before the hold can be stored. It
// does not block.
func (d *Directory) WithRequestedHold(t *placement.Table) *placement.Table {
	version := d.RequestedHold()
	if version == 0 || t.HeldAt != 0 && t.HeldAt <= version {
		return t
	}
	held := *t
	held.HeldAt = version
	return &held
}

// EndHoldRequest removes the request, once the metadata has the hold.
func (d *Directory) EndHoldRequest() error {
	if err := os.Remove(filepath.Join(d.path, holdRequestName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the request to hold the upgrade: %w", err)
	}
	d.requestedHold.Store(0)
	return d.keep() // it notes this build, and syncs the removal
}
