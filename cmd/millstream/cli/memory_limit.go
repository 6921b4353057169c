package cli

import (
	"errors"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/millstream-io/millstream/cluster"
)

// minHeapBytes is the least of cluster.Config.MemoryBytes.
const minHeapBytes = 128 << 20

// containerMemory is the memory limit of the process's cgroup, v1 or v2, in bytes. It is 0 if there is none.
func containerMemory() (int64, error) {
	limit, err := memlimit.FromCgroup()
	if errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrNoCgroup) || errors.Is(err, memlimit.ErrCgroupsNotSupported) {
		return 0, nil
	}
	return int64(min(limit, math.MaxInt64)), err
}

// heapWithin is Go's part of a container's memory. The rest is for the binary, mapped files, socket buffers, and the moments in which
// Go exceeds its limit.
func heapWithin(container int64) int64 { return max(container/4*3, minHeapBytes) }

// limitMemory fits a node into its container, and sets Go's memory limit unless GOMEMLIMIT does. Only a process of its own does that.
func (s *shell) limitMemory(c *cluster.Config) {
	if s.containerMemory == nil {
		return
	}
	container, err := s.containerMemory()
	c.HeapBytes = math.MaxInt64 // the machine's memory
	if err == nil && container > 0 {
		c.HeapBytes = heapWithin(container)
	}
	switch explicit := s.env("GOMEMLIMIT") != ""; {
	case err != nil && !explicit:
		c.Logger.Warn("the container's memory limit cannot be read; set GOMEMLIMIT to three quarters of it", "err", err)
	case err != nil || container == 0:
	case !explicit:
		debug.SetMemoryLimit(heapWithin(container))
		c.Logger.Info("memory limit taken from the container", "container", container, "limit", heapWithin(container))
	case debug.SetMemoryLimit(-1) >= container: // also GOMEMLIMIT=off: Go keeps what it was told, but the shares must fit
		c.MemoryBytes = heapWithin(container)
	}
}

// shareContainer makes limitMemory take an equal part of the container, or else of the machine, for one of several nodes there.
func (s *shell) shareContainer(nodes int) {
	whole := s.containerMemory
	if whole == nil || nodes < 2 {
		return
	}
	s.containerMemory = func() (int64, error) {
		container, err := whole()
		if err == nil && container == 0 {
			machine, _ := memlimit.FromSystem() // 0 if it is not known
			container = int64(min(machine, math.MaxInt64))
		}
		return container / int64(nodes), err
	}
}
