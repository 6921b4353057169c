package engine

import (
	"log/slog"
	"sync/atomic"
)

// pastCache records whether the store's volume supports direct I/O, which bypasses the page cache. Some file systems accept the
// flag when a file is opened, but reject the first read or write. After one rejection all files of the store use the page cache,
// which is logged once. A nil *pastCache has seen no rejection.
type pastCache struct {
	refused atomic.Bool
	log     *slog.Logger
}

func (p *pastCache) ended() bool { return p != nil && p.refused.Load() }

func (p *pastCache) end(file string, err error) {
	if p != nil && p.refused.CompareAndSwap(false, true) {
		p.log.Warn("the file system takes no direct I/O: the page cache is used from now on", "path", file, "err", err)
	}
}
