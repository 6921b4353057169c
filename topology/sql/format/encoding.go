package format

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	errHasSchema = errors.New("it begins with a zero and the id of a schema; use the format AVRO, PROTOBUF or JSON_SR")
	errUTF16     = errors.New("it begins as UTF-16 but does not go on so; have it written as UTF-8")
)

// textOf copies a record as UTF-8 without a byte order mark. It detects UTF-16 by its mark, or by the zeros in its first
// characters.
func textOf(b []byte) (string, error) {
	if len(b) >= 2 && (b[0] == 0 || b[1] == 0 || b[0] >= 0xfe) {
		switch {
		case hasSchema(b):
			return "", errHasSchema
		case b[0] == 0xff && b[1] == 0xfe, b[0] != 0 && b[1] == 0 && len(b)%2 == 0 && b[len(b)-1] == 0:
			return fromUTF16(b, binary.LittleEndian)
		case b[0] == 0xfe && b[1] == 0xff, b[0] == 0 && b[1] != 0 && len(b)%2 == 0 && b[len(b)-2] == 0:
			return fromUTF16(b, binary.BigEndian)
		}
	}
	if !utf8.Valid(b) {
		at := 0
		for r, size := utf8.DecodeRune(b); r != utf8.RuneError || size > 1; r, size = utf8.DecodeRune(b[at:]) {
			at += size
		}
		return "", fmt.Errorf("byte %d is not UTF-8; the record is binary, or in an encoding such as Windows-1252", at+1)
	}
	return string(bytes.TrimPrefix(b, []byte("\ufeff"))), nil
}

// hasSchema reports whether b begins as Confluent's serializers do, with an id below 2^24.
func hasSchema(b []byte) bool { return len(b) >= 5 && b[0] == 0 && b[1] == 0 }

func fromUTF16(b []byte, order binary.ByteOrder) (string, error) {
	var text strings.Builder
	text.Grow(len(b) / 2)
	for ; len(b) >= 2; b = b[2:] {
		r := rune(order.Uint16(b))
		if utf16.IsSurrogate(r) {
			if b = b[2:]; len(b) < 2 {
				return "", errUTF16
			}
			if r = utf16.DecodeRune(r, rune(order.Uint16(b))); r == utf8.RuneError {
				return "", errUTF16
			}
		}
		if r == 0 { // UTF-32, or no text at all
			return "", errUTF16
		}
		text.WriteRune(r)
	}
	if len(b) > 0 {
		return "", errUTF16
	}
	return strings.TrimPrefix(text.String(), "\ufeff"), nil
}
