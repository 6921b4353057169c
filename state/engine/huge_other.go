//go:build !linux

package engine

// hugeMemory returns size bytes of zeros; outside Linux in ordinary pages.
func hugeMemory(size int) []byte { return alignedMemory(int64(size), frameBlock) }
