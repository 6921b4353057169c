package stored

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

// writtenName is the file of an archive that lists the contents of the archive's data directory.
const writtenName = "written.json"

// Pack writes a data directory and what it holds as one file. A node's files are mostly zeros, which zstd reduces to almost
// nothing, and gzip only to a thousandth.
func Pack(file, dir string, w Written) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return errors.Join(err, f.Close())
	}
	t := tar.NewWriter(z)
	text, err := json.Marshal(w)
	if err == nil {
		err = t.WriteHeader(&tar.Header{Name: writtenName, Mode: 0o600, Size: int64(len(text))})
	}
	if err == nil {
		_, err = t.Write(text)
	}
	if err == nil {
		err = packFiles(t, dir)
	}
	return errors.Join(err, t.Close(), z.Close(), f.Close())
}

// packFiles writes all below dir as data/…, without owners and times.
func packFiles(t *tar.Writer, dir string) error {
	return filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		h := &tar.Header{Name: "data/" + filepath.ToSlash(rel), Mode: 0o700, Typeflag: tar.TypeDir}
		if d.IsDir() {
			return t.WriteHeader(h)
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		at, err := f.Stat()
		if err != nil {
			return err
		}
		h.Typeflag, h.Mode, h.Size = tar.TypeReg, 0o600, at.Size()
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		_, err = io.Copy(t, f)
		return err
	})
}

// Unpack puts the data directory of an archive into dir, which it makes, and returns what it holds.
func Unpack(file, dir string) (w Written, err error) {
	f, err := os.Open(file)
	if err != nil {
		return w, err
	}
	defer f.Close()
	z, err := zstd.NewReader(f)
	if err != nil {
		return w, err
	}
	defer z.Close()
	for t := tar.NewReader(z); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return w, nil
		}
		if err != nil {
			return w, fmt.Errorf("read %s: %w", file, err)
		}
		if h.Name == writtenName {
			if err := json.NewDecoder(t).Decode(&w); err != nil {
				return w, fmt.Errorf("read what %s holds: %w", file, err)
			}
			continue
		}
		rel, err := filepath.Rel("data", filepath.FromSlash(h.Name))
		if err != nil || !filepath.IsLocal(rel) {
			return w, fmt.Errorf("%s has %s, which is not below data", file, h.Name)
		}
		to := filepath.Join(dir, rel)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(to, 0o700)
		} else {
			err = unpackFile(to, t, h.Size)
		}
		if err != nil {
			return w, err
		}
	}
}

// unpackFile writes a file and leaves holes where it is zero, so that 64 MiB of preallocated space cost no time.
func unpackFile(name string, from io.Reader, size int64) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	block, zero := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size && err == nil; {
		var n int
		n, err = io.ReadFull(from, block[:min(size-at, int64(len(block)))])
		if err == nil && !bytes.Equal(block[:n], zero[:n]) {
			_, err = f.WriteAt(block[:n], at)
		}
		at += int64(n)
	}
	return errors.Join(err, f.Truncate(size), f.Close())
}
