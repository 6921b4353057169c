package capture

// A comparison reads table and topic once, in bounded memory, like a Grace hash join. Each row and each record becomes an entry of about 30
// bytes in a temporary file, a spill. Then the entries are folded into a map by key. If that outgrows the memory, the spill is split by
// four bits of the key's hash, and each part is treated in the same way:
//
//	1,000,000 keys, with memory for 20,000 → 16 spills of 62,500 keys → 256 spills of 3,900 keys, which fit
//
// A split keeps the order of a key's entries. An entry has hashes and positions, and never a value.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	splitBits = 4
	// spillBuffer is the size of a read or a write. A smaller spill needs no file.
	spillBuffer = 16 << 10
	// splitBytes is the memory of a split: a buffer for each part, and two for the spill that it reads.
	splitBytes = (1<<splitBits + 2) * spillBuffer
)

// entry is what a row of the table, or a record of the topic, says about one key.
type entry struct {
	kind        entryKind
	key         uint64
	hashedRow          // for countedRecord, the hash is the change of the count
	order       uint64 // see comparedRow
	partition   record.Partition
	truncations uint64 // in the topic before the record
}

type entryKind uint64

const (
	suspectKey entryKind = iota // it was not equal at the first look
	keyedRow
	countedRow
	keyedRecord
	countedRecord
	illegibleRecord
)

func (e *entry) appendTo(b []byte) []byte {
	for _, word := range [...]uint64{
		uint64(e.kind), e.key, e.hash, uint64(e.flags), e.order, uint64(e.partition), e.truncations, uint64(len(e.large)), uint64(len(e.lacking)),
	} {
		b = binary.AppendUvarint(b, word)
	}
	for _, f := range e.large {
		b = binary.AppendUvarint(binary.AppendUvarint(b, f.name), f.hash)
	}
	for _, name := range e.lacking {
		b = binary.AppendUvarint(b, name)
	}
	return b
}

func readEntry(r io.ByteReader) (e entry, err error) {
	next := func() (word uint64) {
		if err == nil {
			word, err = binary.ReadUvarint(r)
		}
		return word
	}
	e.kind, e.key, e.hash, e.flags = entryKind(next()), next(), next(), rowFlags(next())
	e.order, e.partition, e.truncations = next(), record.Partition(next()), next()
	large, lacking := next(), next()
	for ; large > 0 && err == nil; large-- {
		e.large = append(e.large, hashedField{next(), next()})
	}
	for ; lacking > 0 && err == nil; lacking-- {
		e.lacking = append(e.lacking, next())
	}
	return e, err
}

// spill is a sequence of entries. It must be removed.
type spill struct {
	entries int64
	file    tempfile.File
	tail    []byte // follows the file
}

func newSpill(space *tempfile.Space) *spill { return &spill{file: tempfile.File{Space: space}} }

func (s *spill) add(e entry) error {
	s.entries++
	if s.tail = e.appendTo(s.tail); len(s.tail) < spillBuffer {
		return nil
	}
	return s.flush()
}

func (s *spill) flush() error {
	if len(s.tail) == 0 {
		return nil
	}
	err := s.file.Append(s.tail)
	s.tail = s.tail[:0]
	return err
}

// each visits the entries in the order in which they were added.
func (s *spill) each(ctx context.Context, see func(entry) error) error {
	r := bufio.NewReaderSize(io.MultiReader(s.file.Reader(), bytes.NewReader(s.tail)), spillBuffer)
	for range s.entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		e, err := readEntry(r)
		if err != nil {
			return fmt.Errorf("read a temporary file: %w", err)
		}
		if err := see(e); err != nil {
			return err
		}
	}
	return nil
}

// remove leaves an empty spill.
func (s *spill) remove() {
	s.file.Remove()
	*s = spill{file: s.file}
}

// errSliceFull means that a spill has more keys than fit into memory.
var errSliceFull = errors.New("too many keys")

// consume passes the spill to fold, or its parts if fold returns errSliceFull, and removes it. Its keys agree in their lowest sameBits.
func (s *spill) consume(ctx context.Context, sameBits int, fold func(*spill) error) error {
	defer s.remove()
	if err := fold(s); !errors.Is(err, errSliceFull) {
		return err
	}
	var parts [1 << splitBits]spill
	for i := range parts {
		parts[i].file.Space = s.file.Space
		defer parts[i].remove()
	}
	if err := s.each(ctx, func(e entry) error { return parts[e.key>>sameBits%uint64(len(parts))].add(e) }); err != nil {
		return err
	}
	s.remove()
	for i := range parts {
		if err := parts[i].flush(); err != nil {
			return err
		}
		parts[i].tail = nil // so that the parts which wait take no memory
	}
	for i := range parts {
		if err := parts[i].consume(ctx, sameBits+splitBits, fold); err != nil {
			return err
		}
	}
	return nil
}
