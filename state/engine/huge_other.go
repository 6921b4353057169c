//go:build !linux

package engine

// hugeMemory returns size bytes of zeros; outside Linux in ordinary pages.
func hugeMemory(size int) []byte { return alignedMemory(int64(size), frameBlock) }

// reserveMemory returns none: outside Linux, frame files are in the page cache.
func reserveMemory(int64) (memory []byte, unmap func(), err error) { return nil, nil, nil }

func releaseMemory([]byte) {}
