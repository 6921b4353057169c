package usage

import (
	"bytes"
	"runtime"
	"testing"
	"time"
)

// Goal: samples follow what the process does. Method: it fills 64 MiB, and computes until its CPU time has grown.
func TestSamplesFollowTheProcess(t *testing.T) {
	const size = 64 << 20
	before, deadline := Read(), time.Now().Add(time.Minute)
	filled := bytes.Repeat([]byte{1}, size)
	after := Read()
	for after.CPU <= before.CPU && time.Now().Before(deadline) {
		after = Read()
	}
	if after.CPU <= before.CPU || after.ResidentBytes < size || after.HeapBytes < size || after.Cores < 1 {
		t.Errorf("before %+v, after %+v", before, after)
	}
	runtime.KeepAlive(filled)
}
