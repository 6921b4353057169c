package main

import (
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	piece      = 1 << 20  // of one response
	readBytes  = 4 << 20  // of one direct read
	blockBytes = 64 << 20 // of all blocks
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// source is the file that is sent.
type source struct {
	name   string
	size   int
	sums   []uint32 // of each piece
	blocks []byte
}

// method is one way to send the whole file.
type method struct {
	name string
	cold bool
	send func(to net.Conn) error
}

// methods are ordered so that the warm ones find the file in the page cache.
func (s *source) methods() []method {
	plain := func(to net.Conn) error { return s.sendfile(to, false) }
	verified := func(to net.Conn) error { return s.sendfile(to, true) }
	return []method{
		{"cold/blocks", true, s.throughBlocks},
		{"warm/blocks-shared", false, s.fromBlocks},
		{"cold/sendfile-verified", true, verified},
		{"cold/sendfile", true, plain},
		{"warm/sendfile-verified", false, verified},
		{"warm/sendfile", false, plain},
	}
}

// fill writes the file and makes the blocks.
func (s *source) fill(f *os.File) (err error) {
	if s.blocks, err = unix.Mmap(-1, 0, blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE); err != nil {
		return err
	}
	_ = unix.Madvise(s.blocks, unix.MADV_HUGEPAGE) // only a hint
	for at := 0; at < s.size && err == nil; at += piece {
		b := s.blocks[at%blockBytes:][:piece]
		measure.Fill(b, uint64(at))
		s.sums = append(s.sums, crc32.Checksum(b, castagnoli))
		_, err = f.Write(b)
	}
	return err
}

func (s *source) verify(b []byte, at int) error {
	if crc32.Checksum(b, castagnoli) != s.sums[at/piece] {
		return fmt.Errorf("the piece at %d is damaged", at)
	}
	return nil
}

func (s *source) sendfile(to net.Conn, verify bool) error {
	f, err := os.Open(s.name)
	if err != nil {
		return err
	}
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, s.size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(mapped) }()
	_ = unix.Madvise(mapped, unix.MADV_SEQUENTIAL) // only a hint
	for at := 0; at < s.size && err == nil; at += piece {
		if verify {
			err = s.verify(mapped[at:at+piece], at)
		}
		if err == nil {
			_, err = io.CopyN(to, f, piece) // from a file to TCP that is sendfile
		}
	}
	return err
}

// throughBlocks does not read ahead, unlike the engine: it understates the engine's rate, but not its CPU time.
func (s *source) throughBlocks(to net.Conn) error {
	f, err := os.OpenFile(s.name, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for at := 0; at < s.size && err == nil; at += piece {
		b := s.blocks[at%blockBytes:]
		if at%readBytes == 0 {
			_, err = f.ReadAt(b[:readBytes], int64(at))
		}
		if err == nil {
			err = s.verify(b[:piece], at)
		}
		if err == nil {
			_, err = to.Write(b[:piece])
		}
	}
	return err
}

func (s *source) fromBlocks(to net.Conn) (err error) {
	for at := 0; at < s.size && err == nil; at += piece {
		_, err = to.Write(s.blocks[at%blockBytes:][:piece])
	}
	return err
}
