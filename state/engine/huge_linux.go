package engine

import (
	"math"

	"golang.org/x/sys/unix"
)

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

// reserveMemory returns address space outside Go's heap. It takes memory where it is written to, in huge pages if the kernel has them.
func reserveMemory(size int64) (memory []byte, unmap func(), err error) {
	if size > math.MaxInt-hugePage {
		return nil, nil, unix.ENOMEM
	}
	all, err := unix.Mmap(-1, 0, int(size)+hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return nil, nil, err
	}
	_ = unix.Madvise(all, unix.MADV_HUGEPAGE) // advice
	skip := alignUp(address(all), hugePage) - address(all)
	return all[skip : skip+size], func() { _ = unix.Munmap(all) }, nil // which fails only for what is no mapping
}

// releaseMemory returns a part of reserved memory to the system.
func releaseMemory(b []byte) { _ = unix.Madvise(b, unix.MADV_DONTNEED) }
