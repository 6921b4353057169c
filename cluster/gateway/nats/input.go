package nats

import (
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// smallBytes is the size of a connection's initial buffer, to which it shrinks again.
	smallBytes = 2 << 10
	// ownBytes is the largest buffer that is not charged to the node's budget: every line fits, and most messages.
	ownBytes = 8 << 10
	// batchBytes is the largest size to which a buffer grows just to read more at a time.
	batchBytes = 512 << 10
)

// input is a connection's read buffer. Bytes that are read but not yet parsed are at its front.
type input struct {
	pool     *budget.Pool
	accounts accounts
	budget   *budget.Account // the one of them that the buffer is charged to
	parsed   int64           // bytes of all operations so far

	buffer []byte
	filled int
	peak   int // the most that was used since the last trim
}

// charge returns what a buffer of this size costs the budget.
func charge(size int) int64 {
	if size <= ownBytes {
		return 0
	}
	return int64(size)
}

// charged reports whether the buffer holds budget that other connections may be waiting for.
func (in *input) charged() bool { return charge(len(in.buffer)) > 0 }

// free returns the space for the next read.
func (in *input) free() []byte { return in.buffer[in.filled:] }

// add records a read of n bytes, and returns all unparsed bytes.
func (in *input) add(n int) []byte {
	in.filled += n
	in.peak = max(in.peak, in.filled)
	return in.buffer[:in.filled]
}

// keep drops the parsed bytes and makes room for the next read. The operation at the start of rest has at least need bytes.
// Memory is reserved for bytes that have arrived, not for those that were only announced. keep returns false if stop was closed
// while it waited for memory.
func (in *input) keep(rest []byte, need int, stop <-chan struct{}) bool {
	full := in.filled == len(in.buffer)
	if len(rest) < in.filled {
		in.parsed += int64(in.filled - len(rest))
		in.filled = copy(in.buffer, rest)
	}
	size := len(in.buffer)
	switch {
	case in.filled == size:
		return in.grow(need, stop)
	case in.charged() && in.pool.Usage(0).Waiting > 0:
		if in.filled < ownBytes {
			in.resize(ownBytes)
			in.budget.Give(charge(size))
		}
	case full && size < batchBytes:
		// Larger reads are worth some memory, but not waiting for it, nor memory that others need.
		larger := min(4*size, batchBytes)
		if in.pool.Usage(0).Used+charge(larger) <= in.pool.Limit()/4 {
			in.budget.Force(charge(larger) - charge(size))
			in.resize(larger)
		}
	}
	return true
}

// grow makes room for an operation that is larger than the buffer. It releases its budget first, since connections that wait for
// more would otherwise deadlock. A client is trusted with twice as much as it has sent in whole operations.
func (in *input) grow(need int, stop <-chan struct{}) bool {
	size := ownBytes
	for size < need {
		size *= 4
	}
	if size > batchBytes {
		size = nats.MaxOperationBytes
	}
	in.budget.Give(charge(len(in.buffer)))
	in.budget = in.accounts.pick(int64(need) <= 2*in.parsed)
	if charge(size) > 0 {
		if _, ok := in.budget.Take(stop, charge(size)); !ok {
			in.buffer, in.filled = nil, 0
			return false
		}
	}
	in.resize(size)
	return true
}

// trim shrinks the buffer if little of it has been used since the last call.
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
