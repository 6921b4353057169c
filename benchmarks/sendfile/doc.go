// Sendfile measures what it costs to bring a file to a socket on loopback, a megabyte at a time, without any server
// around it. It runs on Linux.
//
//	sendfile           the kernel hands pages of its cache to the socket; nobody looks at them
//	sendfile-verified  the same, after a checksum over a mapping of these pages
//	blocks             as the engine does it: read past the page cache into huge pages, a checksum, a write
//	blocks-shared      a further reader of blocks that are there and verified: a write
//
// A warm file is in the page cache, a cold one is not. The receiver's time is told too, since it is the first to touch
// what the sender has not.
package main
