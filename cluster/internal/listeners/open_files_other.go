//go:build !linux

package listeners

import "math"

// openFiles is how many files and sockets the process may have open; this platform is not queried.
func openFiles() int { return math.MaxInt32 }
