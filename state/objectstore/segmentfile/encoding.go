package segmentfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/millstream-io/millstream/proto/record"
)

// Version is the format that this build writes, and the newest that it reads.
const Version = 1

const (
	magic         = "MSSG"
	fixedSize     = 64
	chunkSize     = 32
	abortedSize   = 24
	epochSize     = 12
	trailerSize   = 16
	maxFooterSize = 256 << 20 // ten million aborted transactions
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodedSize(chunks, aborted, epochs int64) int64 {
	return fixedSize + chunks*chunkSize + aborted*abortedSize + epochs*epochSize + trailerSize
}

// encode returns the footer and the trailer.
func (f *Footer) encode() []byte {
	size := f.Ref("").FooterSize
	b := append(append(make([]byte, 0, size), f.ID[:]...), f.Partition.Topic[:]...)
	b = append64(append32(b, f.Partition.Partition), f.From, f.To)
	b = append32(b, len(f.Chunks), len(f.Aborted), len(f.Epochs))
	for _, c := range f.Chunks {
		b = append32(b, uint32(c.Size), c.CRC)
		b = append64(b, int64(c.From), int64(c.To), c.MaxTimestampMs)
	}
	for _, a := range f.Aborted {
		b = append64(append64(b, a.Producer), a.First, a.Last)
	}
	for _, e := range f.Epochs {
		b = append64(append32(b, e.Epoch), e.Start)
	}
	return append(append32(b, crc32.Checksum(b, castagnoli), uint32(size), Version), magic...)
}

func append32[T ~int | ~int32 | ~uint32](b []byte, values ...T) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint32(b, uint32(v))
	}
	return b
}

func append64[T ~int64](b []byte, values ...T) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

type trailer struct {
	crc        uint32
	footerSize int64
	version    uint32
}

// decodeTrailer reads the end of tail, and reports whether that is a trailer.
func decodeTrailer(tail []byte) (trailer, bool) {
	if len(tail) < trailerSize {
		return trailer{}, false
	}
	d := decoder(tail[len(tail)-trailerSize:])
	t := trailer{crc: d.uint32(), footerSize: int64(d.uint32()), version: d.uint32()}
	return t, string(d) == magic && t.version > 0
}

// decodeFooter reads a footer without its trailer.
func decodeFooter(b []byte, crc uint32) (*Footer, error) {
	if len(b) < fixedSize || crc32.Checksum(b, castagnoli) != crc {
		return nil, errors.New("the footer fails its checksum")
	}
	d, f := decoder(b), &Footer{}
	f.ID = ID(d.take(16))
	f.Partition = record.TopicPartition{Topic: record.TopicID(d.take(16)), Partition: record.Partition(d.uint32())}
	f.From, f.To = d.offset(), d.offset()
	chunks, aborted, epochs := int64(d.uint32()), int64(d.uint32()), int64(d.uint32())
	if encodedSize(chunks, aborted, epochs) != int64(len(b))+trailerSize {
		return nil, fmt.Errorf("the footer's counts do not match its %d bytes", len(b))
	}
	for range chunks {
		f.Chunks = append(f.Chunks, Chunk{
			Position: f.DataSize(), Size: int(d.uint32()), CRC: d.uint32(), From: d.offset(), To: d.offset(), MaxTimestampMs: d.int64(),
		})
	}
	for range aborted {
		f.Aborted = append(f.Aborted, record.Aborted{Producer: record.ProducerID(d.int64()), First: d.offset(), Last: d.offset()})
	}
	for range epochs {
		f.Epochs = append(f.Epochs, EpochStart{Epoch: record.Epoch(d.uint32()), Start: d.offset()})
	}
	return f, f.validate()
}

// decoder consumes bytes whose length the caller has checked.
type decoder []byte

func (d *decoder) take(n int) []byte {
	b := (*d)[:n]
	*d = (*d)[n:]
	return b
}

func (d *decoder) uint32() uint32        { return binary.BigEndian.Uint32(d.take(4)) }
func (d *decoder) int64() int64          { return int64(binary.BigEndian.Uint64(d.take(8))) }
func (d *decoder) offset() record.Offset { return record.Offset(d.int64()) }
