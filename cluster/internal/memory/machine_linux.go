package memory

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// machineMemory is the machine's main memory in bytes, or 0 if that is not known.
func machineMemory() int64 {
	var s unix.Sysinfo_t
	if err := unix.Sysinfo(&s); err != nil {
		return 0
	}
	return int64(s.Totalram) * int64(s.Unit)
}

// machineAvailable is the memory that programs can still take without swapping, in bytes, or machineMemory if that is not known.
func machineAvailable() int64 {
	text, _ := os.ReadFile("/proc/meminfo") // without it, no number is found
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return machineMemory()
	}
	return kib << 10
}
