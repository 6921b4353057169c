package usage

import (
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"
)

// Sample is the resource usage of the process at one moment.
type Sample struct {
	CPU           time.Duration // user and system time since the process started
	ResidentBytes int64         // on systems without /proc, the memory that the Go runtime holds
	HeapBytes     int64         // of Go objects, including unreachable ones that are not collected yet
	Cores         int           // that the process may use
	Goroutines    int
}

// Read takes a sample. It does not stop the world.
func Read() Sample {
	m := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(m)
	resident, ok := residentBytes()
	if !ok {
		resident = int64(m[1].Value.Uint64() - m[2].Value.Uint64())
	}
	return Sample{
		CPU: cpuTime(), ResidentBytes: resident, HeapBytes: int64(m[0].Value.Uint64()),
		Cores: runtime.GOMAXPROCS(0), Goroutines: runtime.NumGoroutine(),
	}
}

func residentBytes() (int64, bool) {
	statm, err := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(statm))
	if err != nil || len(fields) < 2 {
		return 0, false
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize()), err == nil
}
