// Sendfile measures the cost of sending a file to a socket on loopback, a megabyte at a time, without any server around it. It
// runs on Linux.
//
//	sendfile           the kernel hands pages of its cache to the socket; the program never reads them
//	sendfile-verified  the same, after a checksum over a mapping of these pages
//	blocks             as the engine does it: direct I/O into huge pages, a checksum, a write
//	blocks-shared      another reader of blocks that are cached and verified: only a write
//
// A warm file is in the page cache, a cold one is not. The receiver's time is reported too, because the receiver is the first to
// touch pages that the sender has not read.
package main
