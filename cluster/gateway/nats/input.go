package nats

import (
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// smallBytes is the buffer that a connection begins with, and comes back to.
	smallBytes = 2 << 10
	// ownBytes is the largest buffer that is not taken from the member's budget: every line fits, and most messages.
	ownBytes = 8 << 10
	// batchBytes is the most that a buffer grows to only because more has arrived.
	batchBytes = 512 << 10
)

// input is the buffer that a connection is read into. What has been read and not parsed is at its front.
type input struct {
	budget *budget.Bytes
	buffer []byte
	filled int
	peak   int // the most that was used since the last trim
}

// charge is what a buffer takes from the budget.
func charge(size int) int64 {
	if size <= ownBytes {
		return 0
	}
	return int64(size)
}

// charged reports whether the buffer is one that others may wait for.
func (in *input) charged() bool { return charge(len(in.buffer)) > 0 }

// free is where the next read goes.
func (in *input) free() []byte { return in.buffer[in.filled:] }

// add notes a read, and returns all that waits to be parsed.
func (in *input) add(n int) []byte {
	in.filled += n
	in.peak = max(in.peak, in.filled)
	return in.buffer[:in.filled]
}

// keep drops what was parsed, and makes room for the next read; the operation that rest begins has need bytes at least. Memory
// is taken for bytes that have come, not for those that were announced. It is false if stop was closed while it waited for some.
func (in *input) keep(rest []byte, need int, stop <-chan struct{}) bool {
	full := in.filled == len(in.buffer)
	if len(rest) < in.filled {
		in.filled = copy(in.buffer, rest)
	}
	size := len(in.buffer)
	switch {
	case in.filled == size:
		return in.grow(need, stop)
	case in.charged() && in.budget.Waiting() > 0:
		if in.filled < ownBytes {
			in.resize(ownBytes)
			in.budget.Give(charge(size))
		}
	case full && size < batchBytes:
		// Batches are worth some memory, but no waiting, and not what others need.
		larger := min(4*size, batchBytes)
		if in.budget.Used()+charge(larger) <= in.budget.Limit()/4 {
			in.budget.Force(charge(larger) - charge(size))
			in.resize(larger)
		}
	}
	return true
}

// grow makes room for an operation that is larger than the buffer. What it holds is given back first: those who wait for more
// would otherwise wait for each other.
func (in *input) grow(need int, stop <-chan struct{}) bool {
	size := ownBytes
	for size < need {
		size *= 4
	}
	if size > batchBytes {
		size = nats.MaxOperationBytes
	}
	in.budget.Give(charge(len(in.buffer)))
	if charge(size) > 0 {
		if _, ok := in.budget.Take(stop, charge(size)); !ok {
			in.buffer, in.filled = nil, 0
			return false
		}
	}
	in.resize(size)
	return true
}

// trim makes the buffer smaller where little of it has been used since the last call.
func (in *input) trim() {
	before, size := len(in.buffer), smallBytes
	for size <= in.peak {
		size *= 4
	}
	if size < before {
		in.resize(size)
		in.budget.Give(charge(before) - charge(size))
	}
	in.peak = in.filled
}

func (in *input) resize(size int) {
	buffer := make([]byte, size)
	copy(buffer, in.buffer[:in.filled])
	in.buffer = buffer
}

func (in *input) close() {
	in.budget.Give(charge(len(in.buffer)))
	in.buffer, in.filled = nil, 0
}
