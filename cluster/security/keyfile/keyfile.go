package keyfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf16"
)

// MostBytes bounds a file. It is several times the bundle of all public CAs.
const MostBytes = 2 << 20

// The errors for a file that exists but is not read. Each message follows the file's name.
var (
	ErrNotOrdinary = errors.New("is no ordinary file")
	ErrTooLarge    = fmt.Errorf("has more than %d MiB", MostBytes>>20)
)

// Read follows symbolic links, which Kubernetes uses to replace files. Errors: ErrNotOrdinary, ErrTooLarge, those of package os.
func Read(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // opening a pipe may block for ever, and it can be read only once
		return nil, fmt.Errorf("%s %w", name, ErrNotOrdinary)
	}
	in, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(in, MostBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MostBytes {
		return nil, fmt.Errorf("%s %w", name, ErrTooLarge)
	}
	return data, nil
}

// Text returns data as UTF-8 with "\n" line endings. It also reads UTF-16 with a byte order mark, which PowerShell writes. Byte
// order marks are dropped anywhere, because files get concatenated. It rejects nothing: the caller validates the result.
func Text(data []byte) []byte {
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		data = fromUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		data = fromUTF16(data, binary.BigEndian)
	}
	data = bytes.ReplaceAll(data, []byte("\ufeff"), nil)
	return bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// fromUTF16 ends the text with an invalid UTF-8 byte if the last character is truncated.
func fromUTF16(data []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	text := []byte(string(utf16.Decode(units)))
	if len(data)%2 != 0 {
		text = append(text, 0xff)
	}
	return text
}
