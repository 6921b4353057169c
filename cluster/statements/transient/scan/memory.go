package scan

// A cursor holds one fetch response and one decompressed batch. Neither size is known in advance: a response has at least one whole batch,
// and no header tells what that decompresses to. So a cursor proceeds in steps:
//
//  1. It takes memory for the bytes that it asks for. If there is none, it asks for few.
//  2. It decompresses within a limit that it has memory for, and doubles the limit until the batch fits.
//  3. If a response or a limit does not fit, it drops all that it holds, waits for the whole amount, and fetches again. Cursors that waited
//     with their responses in hand could fill the memory, and block each other.
//
// Example: 100 queries scan batches of 1 MiB, and their client may hold 36 MiB. About 30 run. The others wait in step 3 without records.

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// leastFetchBytes is the size of a fetch while memory is short.
const leastFetchBytes = 32 << 10

var errLacksMemory = errors.New("there is no memory for fetched records")

// buffers is the memory of a cursor, in bytes.
type buffers struct {
	fetched      int // the largest response so far
	decompressed int // the limit for a batch
	charged      int
}

// tryHold makes the cursor hold exactly n bytes, if they fit now.
func (c *cursor) tryHold(n int) bool {
	ok := c.of.Memory.Try(int64(n - c.charged))
	if ok {
		c.setCharged(n)
	}
	return ok
}

func (c *cursor) setCharged(n int) {
	c.of.charged += int64(n - c.charged)
	c.charged = n
}

// reserve is step 1. It returns how many bytes to ask for.
func (c *cursor) reserve() int {
	if c.tryHold(max(c.fetched, c.maxBytes) + c.decompressed) {
		return c.maxBytes
	}
	return min(c.maxBytes, max(c.fetched, leastFetchBytes))
}

// fit charges the buffers, or is step 3. kept is false if the records were dropped.
func (c *cursor) fit(ctx context.Context) (kept bool, err error) {
	need := c.fetched + c.decompressed
	if c.tryHold(need) {
		return true, nil
	}
	if c.close(); c.of.lacking != nil {
		*c.of.lacking = int64(need)
		return false, errLacksMemory
	}
	if err = c.of.Memory.Take(ctx, int64(need), "fetched records"); err == nil {
		c.setCharged(need)
	}
	return false, err
}

// open is step 2. It points the reader at a batch, unless it had to drop the records.
func (c *cursor) open(ctx context.Context, b record.Batch) (opened bool, err error) {
	if b.Codec() == record.CodecNone {
		return true, c.reader.Open(b, 0)
	}
	for limit := max(c.decompressed, 2*len(b)); ; limit *= 2 {
		c.decompressed = min(limit, record.MaxDecompressedBytes)
		if kept, err := c.fit(ctx); !kept {
			return false, err
		}
		err := c.reader.Open(b, c.decompressed)
		if fault.CodeOf(err) != fault.RecordTooLarge || limit >= record.MaxDecompressedBytes {
			return true, err
		}
	}
}
