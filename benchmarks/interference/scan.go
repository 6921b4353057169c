package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
)

// scanFlag makes this program the reader of a cold scan.
const scanFlag = "scan"

// scanCold reads a topic from disk repeatedly, for the length of a window. Files that the node has mapped stay in memory, so a
// round that did not read from disk is discarded and ends the scan.
func (m *member) scanCold() error {
	w := window{name: scanName, from: time.Now()}
	var read, fromDisk int64
	for w.to.Sub(w.from) < m.window {
		n, disk, err := m.scanOnce()
		if err != nil {
			return err
		}
		if read > 0 && disk < n/2 {
			break
		}
		read, fromDisk, w.to = read+n, fromDisk+disk, time.Now()
	}
	w.figures = map[string]float64{
		"scan_mb_s":           float64(read) / (1 << 20) / w.to.Sub(w.from).Seconds(),
		"disk_bytes_per_byte": float64(fromDisk) / float64(max(1, read)),
	}
	m.windows = append(m.windows, w)
	return nil
}

// scanOnce reads the topic once. It returns the bytes read, and those that the node got from the disk for it.
func (m *member) scanOnce() (n, disk int64, err error) {
	if err := measure.Forget(m.data); err != nil {
		return 0, 0, err
	}
	before, err1 := measure.ProcessIO(m.Pid())
	n, err = scanApart(m.Kafka)
	after, err2 := measure.ProcessIO(m.Pid())
	return n, after.Since(before).Read, errors.Join(err, err1, err2)
}

// scanApart reads the topic in a separate process. In this process, its goroutines and its garbage would delay the load.
func scanApart(address string) (bytes int64, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	reader := exec.Command(self, "-"+scanFlag, address)
	reader.Stderr = os.Stderr
	if _, err := reader.StdinPipe(); err != nil {
		return 0, err
	}
	out, err := reader.Output()
	if err != nil {
		return 0, fmt.Errorf("the reader of the scan: %w", err)
	}
	return strconv.ParseInt(string(out), 10, 64)
}

// scan is the main function of that process. It prints the number of bytes read, and exits when its standard input closes, which
// means that the parent has gone.
func scan(address string, out io.Writer) error {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the input
	}()
	n, err := kafkaload.ReadAll(ctx, address, scanTopic, scanPartitions)
	if err == nil {
		_, err = fmt.Fprint(out, n)
	}
	return err
}
