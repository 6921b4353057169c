package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// folder is a Store with one file for each object. Every access goes through an os.Root, so no symbolic link leads outside.
type folder struct {
	path     string
	observer Observer

	// existed is set once the folder was seen. If it is missing after that, its volume is gone: the store is unreachable, not empty.
	existed atomic.Bool
}

func openFolder(name string, observer Observer) (Store, error) {
	absolute, err := filepath.Abs(name)
	if err != nil {
		return nil, fault.New(fault.InvalidConfig, "resolve the object store's folder %q: %w", name, err)
	}
	f := &folder{path: absolute, observer: observer}
	if info, err := os.Stat(absolute); err == nil {
		if !info.IsDir() {
			return nil, fault.New(fault.InvalidConfig, "the object store %q is a file", name).WithHint("name a folder")
		}
		f.existed.Store(true)
	}
	return f, nil
}

func (f *folder) URL(key string) string {
	return "file://" + path.Join("/", filepath.ToSlash(f.path), key)
}

func (f *folder) Close() error { return nil }

// inRoot checks the key, calls do with the opened folder, and translates errors of the file system.
func (f *folder) inRoot(ctx context.Context, operation, key string, do func(*os.Root) error) error {
	if err := CheckKey(key); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return fault.New(fault.StorageError, "%s %s: %w", operation, f.URL(key), err)
	}
	existed := f.existed.Load()
	root, err := os.OpenRoot(f.path)
	if err == nil {
		f.existed.Store(true)
		defer func() { _ = root.Close() }()
		err = do(root)
	} else if existed {
		return f.failed(operation, key, err)
	}
	switch {
	case fault.CodeOf(err) != fault.Unknown:
		return err
	case missing(err) && operation != "put":
		return NotFound(f.URL(key))
	}
	return f.failed(operation, key, err)
}

func missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func (f *folder) failed(operation, key string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("the request %w: %w", ErrDenied, err)
	}
	return fault.New(fault.StorageError, "%s %s: %w", operation, f.URL(key), err).
		WithHint("check that the folder is mounted, has room, and is accessible to the node's user")
}

func (f *folder) Get(ctx context.Context, key string, offset int64, into []byte) error {
	began := time.Now()
	err := f.inRoot(ctx, "get", key, func(root *os.Root) error {
		file, err := root.Open(key)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		if _, err = file.ReadAt(into, offset); errors.Is(err, io.EOF) {
			return TooShort(f.URL(key), offset+int64(len(into)))
		}
		return err
	})
	f.observer.Report("get", began, int64(len(into)), err)
	return err
}

func (f *folder) Stat(ctx context.Context, key string) (object Object, err error) {
	began := time.Now()
	err = f.inRoot(ctx, "stat", key, func(root *os.Root) error {
		info, err := root.Stat(key)
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			return fs.ErrNotExist
		}
		object = Object{Key: key, Size: info.Size(), Modified: info.ModTime()}
		return nil
	})
	f.observer.Report("stat", began, 0, err)
	return object, err
}

func (f *folder) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		began, pattern := time.Now(), prefix+"*"
		err := f.inRoot(ctx, "list", pattern, func(root *os.Root) error {
			return fs.WalkDir(root.FS(), path.Dir(pattern), func(key string, entry fs.DirEntry, err error) error {
				if err == nil {
					err = visit(key, entry, prefix, yield)
				}
				if err == nil || missing(err) { // deleted during the listing
					return ctx.Err()
				}
				return err
			})
		})
		if errors.Is(err, ErrNotFound) { // nothing was stored yet
			err = nil
		}
		f.observer.Report("list", began, 0, err)
		if err != nil {
			yield(Object{}, err)
		}
	}
}

// visit yields a file that matches the prefix, and skips the folders that cannot have one.
func visit(key string, entry fs.DirEntry, prefix string, yield func(Object, error) bool) error {
	if entry.IsDir() {
		matches := key == "." || strings.HasPrefix(key+"/", prefix) || strings.HasPrefix(prefix, key+"/")
		if !matches || entry.Name() == uploadsFolder || key == "lost+found" {
			return fs.SkipDir
		}
		return nil
	}
	if !entry.Type().IsRegular() || !strings.HasPrefix(key, prefix) {
		return nil
	}
	info, err := entry.Info()
	if err != nil {
		return fmt.Errorf("stat %s: %w", key, err)
	}
	if !yield(Object{Key: key, Size: info.Size(), Modified: info.ModTime()}, nil) {
		return fs.SkipAll
	}
	return nil
}
