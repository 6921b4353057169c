package index

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/record"
)

// appendNumbers appends numbers that are not negative, as unsigned varints.
func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

func appendText(b []byte, s string) []byte { return append(appendNumbers(b, int64(len(s))), s...) }

// reader decodes rows and blocks. After an error it returns zeros.
type reader struct {
	rest []byte
	bad  bool
}

// done reports whether all input was read without error.
func (r *reader) done() bool { return !r.bad && len(r.rest) == 0 }

func (r *reader) fail() { r.rest, r.bad = nil, true }

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail()
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

// number reads a number from 0 to most.
func (r *reader) number(most int64) int64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || most < 0 || v > uint64(most) {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v)
}

func (r *reader) signed() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) offset() record.Offset { return record.Offset(r.number(never)) }

func (r *reader) text() []byte { return r.take(int(r.number(int64(len(r.rest))))) }

// texts reads n strings into one allocation.
func (r *reader) texts(n int) []string {
	ahead := *r
	for range n {
		ahead.text()
	}
	all := string(r.rest[:len(r.rest)-len(ahead.rest)])
	texts, before := make([]string, n), len(r.rest)
	for i := range texts {
		size := len(r.text())
		end := before - len(r.rest)
		texts[i] = all[end-size : end]
	}
	return texts
}
