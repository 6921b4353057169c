package objectstore

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"time"
)

const (
	uploadsFolder  = ".uploads"     // holds files until they are complete
	abandonedAfter = 24 * time.Hour // without a write; other nodes may be uploading to the same folder
	publishTries   = 100
)

func (f *folder) Put(ctx context.Context, key string, write func(io.Writer) error) (err error) {
	if err := CheckKey(key); err != nil {
		return err
	}
	began, out := time.Now(), fileWriter{}
	defer func() { f.observer.Report("put", began, out.size, err) }()
	if !f.existed.Load() {
		if err := createDurably(f.path); err != nil {
			return f.failed("put", key, err)
		}
	}
	var callerErr error
	err = f.inRoot(ctx, "put", key, func(root *os.Root) (err error) {
		if err := root.MkdirAll(uploadsFolder, 0o750); err != nil {
			return err
		}
		removeAbandoned(root)
		temporary := path.Join(uploadsFolder, rand.Text())
		if out.file, err = root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640); err != nil {
			return err
		}
		defer func() { _ = root.Remove(temporary) }() // gone already after a success
		buffered := bufio.NewWriterSize(&out, 128<<10)
		if err = write(buffered); err == nil {
			err = buffered.Flush()
		} else if out.err == nil {
			callerErr = err
		}
		if err == nil {
			err = out.file.Sync()
		}
		if err = cmp.Or(err, out.file.Close(), ctx.Err()); err != nil {
			return err
		}
		return publish(root, temporary, key)
	})
	return cmp.Or(callerErr, err)
}

// fileWriter counts what is written, and tells the file's errors from those of the caller.
type fileWriter struct {
	file *os.File
	size int64
	err  error
}

func (w *fileWriter) Write(p []byte) (n int, err error) {
	n, w.err = w.file.Write(p)
	w.size += int64(n)
	return n, w.err
}

// publish renames a complete file to its key, and makes that durable.
func publish(root *os.Root, temporary, key string) (err error) {
	for range publishTries { // a concurrent Delete removes folders while they are empty
		if err = root.MkdirAll(path.Dir(key), 0o750); err == nil {
			err = root.Rename(temporary, key)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	// Any folder on the path may be new, also one that a concurrent Put has created and not synced yet.
	for name := key; err == nil && name != "."; {
		name = path.Dir(name)
		err = syncFolder(root.Open(name))
	}
	return err
}

// createDurably creates a folder and its missing parents.
func createDurably(name string) error {
	parent := filepath.Dir(name)
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) || parent == name {
		return err
	}
	if err := createDurably(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(name, 0o750); err != nil {
		return err
	}
	return syncFolder(os.Open(parent))
}

func syncFolder(opened *os.File, err error) error {
	if err != nil {
		return err
	}
	if runtime.GOOS != "windows" { // which cannot sync a folder
		err = opened.Sync()
	}
	return cmp.Or(err, opened.Close())
}

// removeAbandoned removes the incomplete files of processes that were killed. After an error the next Put tries again.
func removeAbandoned(root *os.Root) {
	entries, _ := fs.ReadDir(root.FS(), uploadsFolder)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = root.Remove(path.Join(uploadsFolder, entry.Name()))
		}
	}
}

func (f *folder) Delete(ctx context.Context, key string) error {
	began := time.Now()
	err := f.inRoot(ctx, "delete", key, func(root *os.Root) error {
		if err := root.Remove(key); err != nil {
			return err
		}
		// Synced, because callers rely on the order of deletions: a manifest goes before what it lists.
		parent := path.Dir(key)
		err := syncFolder(root.Open(parent))
		for ; parent != "."; parent = path.Dir(parent) {
			if info, err := root.Lstat(parent); err != nil || !info.IsDir() || root.Remove(parent) != nil {
				break // not empty
			}
		}
		return err
	})
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	f.observer.Report("delete", began, 0, err)
	return err
}

// Copy makes no hard link: damage to the original must not reach a backup.
func (f *folder) Copy(ctx context.Context, key string, from Store, fromKey string) error {
	return CopyThrough(ctx, f, key, from, fromKey)
}
