package memory

import "golang.org/x/sys/unix"

// machineMemory is the machine's main memory in bytes, or 0 if that is not known.
func machineMemory() int64 {
	var s unix.Sysinfo_t
	if err := unix.Sysinfo(&s); err != nil {
		return 0
	}
	return int64(s.Totalram) * int64(s.Unit)
}
