package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"strings"
)

// entry is a file of an archive, or a folder if its name ends in a slash.
type entry struct {
	name    string
	mode    int64
	owner   int // also the group
	content []byte
}

const noticesFile = "THIRD_PARTY_LICENSES"

// licenses returns the two licence files for a folder, whose name ends in a slash.
func (p program) licenses(folder string) []entry {
	return []entry{{name: folder + "LICENSE", mode: 0o644, content: p.license}, {name: folder + noticesFile, mode: 0o644, content: p.notices}}
}

// archived returns the entries of an archive, inside a folder named like the archive.
func (r *release) archived(p program, binary string) []entry {
	folder := r.prefix() + p.os + "_" + p.arch + "/"
	return append([]entry{{name: folder, mode: 0o755}, {name: folder + binary, mode: 0o755, content: p.binary}}, p.licenses(folder)...)
}

func (r *release) tarGz(w io.Writer, p program) error {
	z := gzip.NewWriter(w)
	return errors.Join(r.tar(z, r.archived(p, "millstream")), z.Close())
}

func (r *release) tar(w io.Writer, entries []entry) error {
	t := tar.NewWriter(w)
	for _, e := range entries {
		h := &tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.content)), ModTime: r.at}
		h.Typeflag = tar.TypeReg
		if strings.HasSuffix(e.name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := t.Write(e.content); err != nil {
			return err
		}
	}
	return t.Close()
}

func (r *release) zip(w io.Writer, p program) error {
	z := zip.NewWriter(w)
	for _, e := range r.archived(p, "millstream.exe")[1:] {
		h := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: r.at}
		h.SetMode(fs.FileMode(e.mode))
		f, err := z.CreateHeader(h)
		if err != nil {
			return err
		}
		if _, err := f.Write(e.content); err != nil {
			return err
		}
	}
	return z.Close()
}
