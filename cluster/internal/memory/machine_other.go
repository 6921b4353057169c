//go:build !linux

package memory

// machineMemory is the machine's main memory in bytes, or 0 if that is not known.
func machineMemory() int64 { return 0 }

// machineAvailable is the memory that programs can still take without swapping, in bytes, or machineMemory if that is not known.
func machineAvailable() int64 { return 0 }
