//go:build shiftclock

package programs

// The runtime reads the clocks by calling the kernel's vDSO through a variable. Pointing that at a wrapper moves the wall clock of the
// whole process, libraries included, and leaves the monotonic one alone, as setting the machine's clock would. The linker needs
// -checklinkname=0 for this.

import (
	"sync"
	"sync/atomic"
)

// The assembly uses these.
var (
	clockSeconds int64
	clockGettime uintptr
)

func wrapClockGettime()

var wrapOnce = sync.OnceFunc(wrapClockGettime)

func setClock(seconds int64) {
	if atomic.StoreInt64(&clockSeconds, seconds); seconds != 0 {
		wrapOnce()
	}
}
