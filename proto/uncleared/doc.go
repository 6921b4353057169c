// Package uncleared allocates buffers without zeroing them, for data that is about to be read from a disk or a socket. Zeroing
// would cost a tenth of a read from the page cache.
package uncleared
