package s3

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/proto/bom"
)

// maxLineBytes is above a record of 16 MiB in base64, and bounds the memory for an object without lines.
const maxLineBytes = 32 << 20

// unreadable is the error of a line, or of the rest of an object, that can never be read.
type unreadable string

func (u unreadable) Error() string { return string(u) }

// errLongLine is the error of a line above maxLineBytes. The next call continues after it.
var errLongLine = errors.New("the line is too long")

// binaryFormats lists the magic bytes of formats that have no lines.
var binaryFormats = []struct {
	at          int
	magic, what string
}{
	{0, "PK\x03\x04", "a zip archive or a spreadsheet"}, {0, "PK\x05\x06", "a zip archive"}, {0, "\xd0\xcf\x11\xe0", "a spreadsheet"},
	{0, "\x1f\x8b", "gzip within gzip"}, {0, "\x28\xb5\x2f\xfd", "zstd"}, {0, "\xfd7zXZ\x00", "xz"}, {0, "7z\xbc\xaf", "a 7z archive"},
	{0, "\x04\x22\x4d\x18", "lz4"}, {0, "\xff\x06\x00\x00sNaPpY", "snappy"}, {0, "\x82SNAPPY\x00", "snappy"}, {4, "1AY&SY", "bzip2"},
	{0, "Rar!\x1a\x07", "a rar archive"}, {0, "PAR1\x15", "Parquet"}, {0, "Obj\x01", "Avro"},
	{257, "ustar\x00", "a tar archive"}, {257, "ustar  \x00", "a tar archive"},
}

// headBytes covers all packings.
const headBytes = 265

// object streams the lines of an object.
type object struct {
	open   func() (io.ReadCloser, error)
	cancel context.CancelFunc
	body   io.ReadCloser
	broken error // of the connection; a decompression error must not be mistaken for it
	text   *bufio.Reader

	line     uint64 // the number of the last one, from 1
	bytes    int64  // so far, after decompression
	skipping bool   // the rest of a line that is too long
	ended    bool
}

// newObject sends no request yet. Only the version with this ETag is read.
func (b *bucket) newObject(ctx context.Context, name, etag string) *object {
	ctx, cancel := context.WithCancel(ctx)
	return &object{cancel: cancel, open: func() (io.ReadCloser, error) {
		var options minio.GetObjectOptions
		if etag != "" {
			_ = options.SetMatchETag(etag) // it rejects only an empty one
		}
		body, _, _, err := b.client.GetObject(ctx, b.name, name, options)
		return body, err
	}}
}

func (o *object) Read(p []byte) (int, error) {
	n, err := o.body.Read(p)
	if err != nil && err != io.EOF {
		o.broken = err
	}
	return n, err
}

// begin recognizes gzip by its first bytes, regardless of the name.
func (o *object) begin() (err error) {
	if o.body, err = o.open(); err != nil {
		o.broken = err
		return err
	}
	o.text = bufio.NewReaderSize(o, 64<<10)
	if first, _ := o.text.Peek(2); string(first) == "\x1f\x8b" {
		unpacked, err := gzip.NewReader(o.text)
		if err != nil {
			return err
		}
		o.text = bufio.NewReaderSize(unpacked, 64<<10)
	}
	first, err := o.text.Peek(headBytes)
	if err != nil && err != io.EOF && len(first) < 4 { // otherwise the error recurs after the preceding lines
		return err
	}
	for _, p := range binaryFormats {
		if bytes.HasPrefix(first[min(p.at, len(first)):], []byte(p.magic)) {
			return unreadable("the object is " + p.what + ", and is left out: unpack it, or save it as text in UTF-8")
		}
	}
	mark, marked := bom.Of(first)
	if marked && mark.Name != bom.UTF8 {
		return unreadable("the object is in " + mark.Name + ", and is left out: save it as UTF-8")
	}
	_, _ = o.text.Discard(len(mark.Bytes)) // they have been seen
	return nil
}

// next returns a line without its ending. The line may be empty, and the caller owns it. Errors: io.EOF, errLongLine, unreadable,
// and those of the connection.
func (o *object) next() (line []byte, err error) {
	if o.ended {
		return nil, io.EOF
	}
	if o.text == nil {
		err = o.begin()
	}
	if err == nil && !o.skipping {
		o.line++
	}
	for more := err == nil; more; {
		var piece []byte
		piece, err = o.text.ReadSlice('\n')
		more, o.bytes = errors.Is(err, bufio.ErrBufferFull), o.bytes+int64(len(piece))
		if o.skipping && (more || err == nil) {
			o.skipping = more
			return nil, nil
		}
		if !o.skipping {
			line = append(line, piece...)
		}
		if len(line) > maxLineBytes && (more || err == nil) {
			o.skipping = more
			return nil, errLongLine
		}
	}
	o.ended = err != nil
	why, said := errors.AsType[unreadable](err)
	switch {
	case o.broken != nil:
		return nil, errors.New(o.broken.Error()) // a wrapped io.EOF would be mistaken for the object's end
	case err == nil || err == io.EOF:
		return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")), nil
	case !said:
		why = unreadable("the rest of the object is damaged: " + err.Error())
	}
	o.line++ // a number that no line has
	return nil, why
}

func (o *object) close() {
	if o.body != nil {
		_ = o.body.Close() // it has only been read
	}
	o.cancel()
}
