package relay

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// writer encodes the frequent messages between nodes: numbers as varints, strings and bytes with a length prefix.
type writer struct {
	b   []byte
	bad error // the encoding error, if any
}

// newWriter reserves the header space that bulk messages need, and capacity for n bytes.
func newWriter(n int) *writer {
	return &writer{b: make([]byte, actors.LetterRoom, actors.LetterRoom+n)}
}

func (w *writer) number(v int64)   { w.b = binary.AppendVarint(w.b, v) }
func (w *writer) count(n int)      { w.b = binary.AppendUvarint(w.b, uint64(n)) }
func (w *writer) raw(b []byte)     { w.b = append(w.b, b...) }
func (w *writer) text(s string)    { w.count(len(s)); w.b = append(w.b, s...) }
func (w *writer) who(o broker.Who) { w.text(o.ClientID); w.text(o.Remote) }

func (w *writer) grow(n int) { w.b = slices.Grow(w.b, n) }

// Write implements io.Writer.
func (w *writer) Write(b []byte) (int, error) { w.raw(b); return len(b), nil }

func (w *writer) flag(set bool) {
	if set {
		w.number(1)
	} else {
		w.number(0)
	}
}

// nullable writes bytes, and distinguishes nil from empty.
func (w *writer) nullable(b []byte) {
	if b == nil {
		w.number(-1)
		return
	}
	w.number(int64(len(b)))
	w.raw(b)
}

// left writes a deadline as the time that remains.
func (w *writer) left(deadline, now time.Time) { w.number(int64(deadline.Sub(now))) }

// unappliedField follows an encoded error that has the mark of package unapplied. It is a Protobuf field that apiv1.Error does not
// have, so nodes up to 0.3.0 skip it.
var unappliedField = protowire.AppendVarint(protowire.AppendTag(nil, 2000, protowire.VarintType), 1)

func (w *writer) err(err error) {
	if err == nil {
		w.count(0)
		return
	}
	b, _ := proto.Marshal(wire.ErrorOf(err)) // cannot fail: ErrorOf makes the strings valid UTF-8
	if unapplied.Is(err) {
		b = append(b, unappliedField...)
	}
	w.count(len(b))
	w.raw(b)
}

var errShort = errors.New("it ends too early")

// reader decodes the output of a writer. After invalid input, all reads return zero and bad holds the error.
type reader struct {
	b   []byte
	bad error
}

func (r *reader) fail() { r.b, r.bad = nil, errShort }

func (r *reader) number() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads the length of a list whose elements take at least one byte each.
func (r *reader) count() int {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || v > uint64(len(r.b)-n) {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return int(v)
}

// raw returns the next n bytes without a copy.
func (r *reader) raw(n int) []byte {
	if n > len(r.b) {
		r.fail()
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) text() string    { return string(r.raw(r.count())) }
func (r *reader) who() broker.Who { return broker.Who{ClientID: r.text(), Remote: r.text()} }

func (r *reader) flag() bool { return r.number() != 0 }

// nullable returns the bytes without a copy.
func (r *reader) nullable() []byte {
	n := r.number()
	if n < 0 {
		return nil
	}
	return r.raw(int(min(n, int64(len(r.b)+1))))
}

// list reads a count and that many items; nil for none. It allocates as items are read, so a wrong count costs little memory.
func list[T any](r *reader, item func() T) (all []T) {
	n := r.count()
	if n > 0 {
		all = make([]T, 0, min(n, 1024))
	}
	for ; n > 0 && r.bad == nil; n-- {
		all = append(all, item())
	}
	return all
}

// maxDuration bounds the durations that are accepted from another node.
const maxDuration = 24 * time.Hour

func bounded(d time.Duration) time.Duration { return max(-maxDuration, min(maxDuration, d)) }

func (r *reader) left(now time.Time) time.Time { return now.Add(bounded(time.Duration(r.number()))) }

func (r *reader) err() error {
	n := r.count()
	if n == 0 {
		return nil
	}
	e := new(apiv1.Error)
	if err := proto.Unmarshal(r.raw(n), e); err != nil {
		r.b, r.bad = nil, err
		return nil
	}
	if bytes.HasSuffix(e.ProtoReflect().GetUnknown(), unappliedField) {
		return unapplied.Mark(wire.Refusal(e))
	}
	return wire.Refusal(e)
}

// end returns the error of all reads. Trailing bytes are an error.
func (r *reader) end() error {
	if r.bad == nil && len(r.b) > 0 {
		return errors.New("it is longer than it says")
	}
	return r.bad
}
