//go:build !linux

package cluster

import "math"

// openFiles is how many files and sockets the process may have open; this platform is not queried.
func openFiles() int { return math.MaxInt32 }
