//go:build !linux

package raw

import "time"

// Direct is Append outside Linux.
func Direct(path string, size, groups int, seed uint64) ([]time.Duration, error) {
	return Append(path, size, groups, seed)
}
