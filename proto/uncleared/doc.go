// Package uncleared makes buffers that are about to be filled from a disk or a socket. To clear them first costs a tenth of a
// warm read.
package uncleared
