package engine

import "golang.org/x/sys/unix"

// hugeMemory returns size bytes of zeros, in huge pages where the kernel has them. A disk takes a megabyte of small pages in
// hundreds of pieces, and of huge ones in one. The garbage collector owns the memory, and whole pages of it become resident.
func hugeMemory(size int) []byte {
	b := alignedMemory(alignUp(int64(size), hugePage), hugePage)
	// Both are advice. The small pages that the heap had here must go, or they would stay small.
	if unix.Madvise(b, unix.MADV_HUGEPAGE) == nil {
		_ = unix.Madvise(b, unix.MADV_DONTNEED)
	}
	return b[:size:size]
}
