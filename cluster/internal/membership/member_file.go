package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
)

// The member file holds two consecutive copies of its content, so that damage in one place cannot lose the node's identity. Each
// copy is "MSMF", a CRC-32C of what follows, then a diskv1.MemberFile.
const (
	memberFileMagic   = "MSMF"
	memberFileHeader  = 8
	dataFormatVersion = 2
)

// FileName is the name of the member file in its data directory.
const FileName = "member"

// newFileName is the name of the file while the directory belongs to no cluster. Builds that know only the member file correctly
// treat such a directory as empty.
const newFileName = "newcomer"

// logName is the folder that exists as soon as a node has run in the directory.
const logName = "log"

// readFile returns the content of the member file, or else of newFileName; nil if neither exists.
func readFile(dir string) (*diskv1.MemberFile, error) {
	for _, name := range []string{FileName, newFileName} {
		path := filepath.Join(dir, name)
		b, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read member file: %w", err)
		}
		content, ok := intactCopy(b)
		if !ok {
			return nil, fmt.Errorf("member file %s is damaged: no copy in it has its checksum; "+
				"restore it from a copy, the log beside it is untouched", path)
		}
		m := &diskv1.MemberFile{}
		if err := proto.Unmarshal(content, m); err != nil {
			return nil, fmt.Errorf("decode member file %s: %w", path, err)
		}
		if m.GetVersion() != dataFormatVersion {
			return nil, fmt.Errorf("data directory %s has format version %d, this build reads %d: "+
				"use the build that wrote it", dir, m.GetVersion(), dataFormatVersion)
		}
		return m, nil
	}
	return nil, nil
}

// writeFile replaces the file. A crash leaves the old or the new one.
func writeFile(dir string, m *diskv1.MemberFile) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode member file: %w", err)
	}
	name := FileName
	if m.GetClusterId() == "" {
		name = newFileName
	}
	head := binary.BigEndian.AppendUint32([]byte(memberFileMagic), checksum(b))
	b = append(head, b...)
	if err := replaceFile(filepath.Join(dir, name), append(b, b...)); err != nil {
		return fmt.Errorf("write member file: %w", err)
	}
	return nil
}

// intactCopy returns the diskv1.MemberFile of the first copy with a valid checksum. A file that verifies as a whole has format
// version 1.
func intactCopy(b []byte) (content []byte, ok bool) {
	half := len(b) / 2
	for _, c := range [][]byte{b[:half], b[half:], b} {
		if len(c) >= memberFileHeader && string(c[:4]) == memberFileMagic &&
			binary.BigEndian.Uint32(c[4:]) == checksum(c[memberFileHeader:]) {
			return c[memberFileHeader:], true
		}
	}
	return nil, false
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// replaceFile writes a file so that a crash leaves the old or the new content, never a part of it.
func replaceFile(path string, content []byte) error {
	temp := path + ".new"
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		return err
	}
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
