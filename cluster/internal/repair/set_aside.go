package repair

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	folderName  = "set-aside"
	segmentName = "00000000000000000000.log" // Kafka's tools need a number that is not above the first offset
	pendingName = "pending"                  // exists while the log store still has the only copy

	// notesName is a folder of the data directory. It lies outside of folderName, which operators remove.
	notesName = "recovery"
)

// Folder is where a node with a data directory keeps what a recovery gives up of a replica.
func Folder(dataDir, topic string, p record.Partition, id record.ReplicaID) string {
	return filepath.Join(dataDir, folderName, fmt.Sprintf("%s-%d", url.PathEscape(topic), p), fmt.Sprintf("replica-%d", id))
}

// pendingIn finds the folders of the replicas that have yet to be set aside.
func pendingIn(dataDir string) map[record.ReplicaID]string {
	found := map[record.ReplicaID]string{}
	_ = filepath.WalkDir(filepath.Join(dataDir, folderName), func(path string, _ os.DirEntry, _ error) error { // mostly there is no folder
		var id uint64
		if _, err := fmt.Sscanf(filepath.Base(filepath.Dir(path)), "replica-%d", &id); err == nil && filepath.Base(path) == pendingName {
			found[record.ReplicaID(id)] = filepath.Dir(path)
		}
		return nil
	})
	return found
}

// SetAside copies the log from an index on into a folder: its batches as a Kafka log segment, and each damaged entry as it is stored.
// It blocks on the disk. Errors: fault.DiskFull if the copy would take more than half of the free space; those of the store.
func (l Log) SetAside(ctx context.Context, folder string, from uint64) error {
	var intact, damaged int64
	hash := sha256.New()
	err := l.walk(ctx, from, func(_ uint64, b []byte) error { intact += int64(len(b)); _, err := hash.Write(b); return err },
		func(_ uint64, frame []byte) error { damaged += int64(len(frame)); return nil })
	if err != nil {
		return err
	}
	name, saved := nameFor(folder, segmentName, intact, hash.Sum(nil))
	if saved {
		intact = 0
	}
	if size, free := intact+damaged, l.Store.Free(); size > free/2 {
		return fault.New(fault.DiskFull, "a copy of replica %d needs %d bytes, more than half of the %d that are free", l.ID, size, free).
			WithHint("free space on the volume of %s", folder)
	}
	write := func(w io.Writer) error {
		return l.walk(ctx, from, func(_ uint64, batches []byte) error { _, err := w.Write(batches); return err },
			func(index uint64, frame []byte) error { return saveDamaged(folder, index, frame) })
	}
	switch {
	case saved:
		if err := write(io.Discard); err != nil {
			return err
		}
		return syncFolder(folder)
	case intact == 0:
		return write(io.Discard)
	}
	return saveFrom(folder, name, write)
}

// nameFor returns the first of name, name.2, name.3 and so on that is unused, or whose file already ends with the content that has a
// size and a SHA-256 sum. So a repeated recovery neither replaces nor duplicates what an earlier one has saved.
func nameFor(folder, name string, size int64, sum []byte) (_ string, saved bool) {
	for n, candidate := 2, name; ; n, candidate = n+1, fmt.Sprintf("%s.%d", name, n) {
		path := filepath.Join(folder, candidate)
		if _, err := os.Lstat(path); err != nil {
			return candidate, false // writing reports any other cause than a missing file
		}
		if endsWith(path, size, sum) {
			return candidate, true
		}
	}
}

func endsWith(path string, size int64, sum []byte) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	hash := sha256.New()
	if _, err = f.Seek(-size, io.SeekEnd); err == nil {
		_, err = io.Copy(hash, f)
	}
	return errors.Join(err, f.Close()) == nil && bytes.Equal(hash.Sum(nil), sum)
}

// walk visits the batches of the intact entries from an index on, and the frames of the damaged ones.
func (l Log) walk(ctx context.Context, from uint64, intact, damaged func(index uint64, b []byte) error) error {
	tail, _, err := l.Store.Load(l.ID)
	for next := max(from, tail.First, 1); err == nil && next <= tail.Last; err = cmp.Or(err, ctx.Err()) {
		var got []state.Entry
		if got, err = l.read(next, tail.Last+1); err == nil && len(got) == 0 {
			var frame []byte
			if frame, err = l.Store.Stored(l.ID, next); err == nil {
				err = damaged(next, frame)
			}
			next++
		}
		for _, e := range got {
			if next = e.Through() + 1; err == nil && e.Type == state.EntryRecords {
				err = intact(e.Index, e.Payload())
			}
		}
	}
	return err
}

func saveDamaged(folder string, index uint64, frame []byte) error {
	if len(frame) == 0 {
		return nil
	}
	return save(folder, fmt.Sprintf("entry-%d.damaged", index), frame)
}

func save(folder, name string, content []byte) error {
	sum := sha256.Sum256(content)
	name, saved := nameFor(folder, name, int64(len(content)), sum[:])
	if saved {
		return syncFolder(folder)
	}
	return saveFrom(folder, name, func(w io.Writer) error { _, err := w.Write(content); return err })
}

// saveFrom writes a file of a Folder durably, and completely or not at all.
func saveFrom(folder, name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(folder, name+".partial"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	err = write(w)
	if err == nil {
		err = w.Flush()
	}
	if err == nil {
		err = f.Sync()
	}
	if err := cmp.Or(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if err := os.Rename(f.Name(), filepath.Join(folder, name)); err != nil {
		return err
	}
	return syncFolder(folder)
}

// syncFolder makes the names in a Folder or in notesName, and its own, durable.
func syncFolder(folder string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	depth := 3
	if filepath.Base(folder) == notesName {
		depth = 1
	}
	for range depth + 1 { // up to the data directory
		dir, err := os.Open(folder)
		if err != nil {
			return err
		}
		if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
			return err
		}
		folder = filepath.Dir(folder)
	}
	return nil
}
