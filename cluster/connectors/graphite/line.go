package graphite

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/series"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	maxLineBytes   = 16_000 // Carbon drops the connection at 16,384
	maxNodeBytes   = 250    // Carbon uses each path component as a file name, with ".wsp"
	maxRecordBytes = 16 << 20
)

var (
	errNoNumber = errors.New("it has no number and no boolean beside its tags and its time, and Graphite keeps nothing else")
	errTime     = errors.New("its time is not between the years 1970 and 2106, which Graphite holds")
	errLong     = fmt.Errorf("a part of a path has more than %d bytes, a line more than %d, or all lines more than %d MiB",
		maxNodeBytes, maxLineBytes, maxRecordBytes>>20)
)

// appendLines appends one line for each number. After an error, dst may have some of the lines.
func appendLines(dst []byte, p series.Point) ([]byte, error) {
	if p.Time.Unix() <= 0 || p.Time.Unix() > math.MaxUint32 {
		return dst, errTime
	}
	first := len(dst)
	for _, f := range p.Fields {
		number := numberOf(f.Value)
		if number == nil {
			continue
		}
		line := len(dst)
		dst = appendPath(dst, p.Name+"."+f.Name)
		for node := range bytes.SplitSeq(dst[line:], []byte(".")) {
			if len(node) > maxNodeBytes {
				return dst, errLong
			}
		}
		for _, tag := range p.Tags {
			dst = appendPlain(append(appendPlain(append(dst, ';'), tagName(tag.Name), "-."), '='), tag.Value, "-.:/@+")
		}
		dst = append(data.AppendJSON(append(dst, ' '), data.Value{Tree: number}), ' ')
		if dst = append(strconv.AppendInt(dst, p.Time.Unix(), 10), '\n'); len(dst)-line > maxLineBytes || len(dst)-first > maxRecordBytes {
			return dst, errLong
		}
	}
	if len(dst) == first {
		return dst, errNoNumber
	}
	return dst, nil
}

// tagName avoids "name", under which Graphite keeps the path.
func tagName(name string) string {
	if name == "name" || name == "" {
		return name + "_"
	}
	return name
}

// numberOf returns nil for a value that is not a finite number.
func numberOf(v data.Value) any {
	if _, isTime := v.Time(); isTime {
		return nil
	}
	switch tree := v.Tree.(type) {
	case int8, int16, int32, int64, data.Decimal:
		return tree
	case float32:
		if math.Abs(float64(tree)) <= math.MaxFloat32 {
			return tree
		}
	case float64:
		if math.Abs(tree) <= math.MaxFloat64 {
			return tree
		}
	case bool:
		if tree {
			return int8(1)
		}
		return int8(0)
	}
	return nil
}

// appendPath appends a path without empty components.
func appendPath(dst []byte, path string) []byte {
	for node := range strings.SplitSeq(path, ".") {
		if dst = appendPlain(dst, node, "-:"); node == "" {
			dst = append(dst, '_')
		}
		dst = append(dst, '.')
	}
	return dst[:len(dst)-1]
}

// appendPlain keeps letters, digits and the allowed signs. Other characters are special in a line, a query or a file name, and
// become _.
func appendPlain(dst []byte, text, signs string) []byte {
	for _, r := range text {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(signs, r) {
			r = '_'
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst
}
