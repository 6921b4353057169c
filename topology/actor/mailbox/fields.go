package mailbox

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
)

// Version is the version of the envelopes and of the system store that this build writes; but see waitingVersion.
const Version = 1

// timeBytes is the size of a time in a row's key, and of the time with which every row's value begins.
const timeBytes = 8

func appendTime(b []byte, ms int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(ms)) }

func appendNumber[N ~int | ~int32 | ~int64 | ~uint8](b []byte, n N) []byte {
	return binary.AppendVarint(b, int64(n))
}

func appendText(b []byte, s string) []byte { return append(appendNumber(b, len(s)), s...) }

// appendBytes writes the length -1 for nil.
func appendBytes(b, field []byte) []byte {
	if field == nil {
		return appendNumber(b, -1)
	}
	return append(appendNumber(b, len(field)), field...)
}

// reader parses fields. Once broken is set, its results are meaningless.
type reader struct {
	rest   []byte
	broken bool
}

func (r *reader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.rest)) {
		r.broken = true
		return nil
	}
	field := r.rest[:n:n]
	r.rest = r.rest[n:]
	return field
}

func (r *reader) time() int64 {
	if b := r.take(timeBytes); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

func (r *reader) number() int64 {
	v, n := binary.Varint(r.rest)
	r.broken = r.broken || n <= 0
	r.rest = r.rest[max(n, 0):]
	return v
}

// upTo reads a number from 0 to most.
func (r *reader) upTo(most int64) int64 {
	n := r.number()
	if n < 0 || n > most {
		r.broken = true
		return 0
	}
	return n
}

func (r *reader) bytes() []byte {
	if n := r.number(); n != -1 {
		return r.take(n)
	}
	return nil
}

func (r *reader) text() string { return r.textLike("") }

// textLike saves the allocation if the text equals likely.
func (r *reader) textLike(likely string) string {
	if b := r.take(r.number()); string(b) != likely {
		return string(b)
	}
	return likely
}

// version reads the version of what.
func (r *reader) version(what string, newest int64) (int64, error) {
	v := r.number()
	if v > newest {
		return 0, fault.New(fault.UnsupportedVersion, "%s has version %d, and this build knows %d", what, v, newest).
			WithHint("run a newer build")
	}
	r.broken = r.broken || v < 1
	return v, nil
}

// end returns an error unless all bytes of what were read, and were valid.
func (r *reader) end(what string) error {
	if r.broken || len(r.rest) > 0 {
		return fault.New(fault.CorruptRecord, "%s is damaged", what)
	}
	return nil
}
