//go:build !linux

package cluster

import "math"

// openFiles is how many files and sockets the process may have open; it is not asked here.
func openFiles() int { return math.MaxInt32 }
