package offload

// Under disk pressure a segment is uploaded as soon as it has this size and age: on a small volume it might never be full.
const (
	pressedBytes = 1 << 20
	pressedMs    = 2000
)

// LowOnSpace reports whether a node is under disk pressure, by the bytes that its log still takes and the size of its volume. That is
// early enough to verify and release segments before producers are refused.
func LowOnSpace(free, total int64) bool {
	return free >= 0 && free < min(total/4, max(total/20, 2<<30))
}
