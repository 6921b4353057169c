package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.megabytes = 8
	}
	s, err := newSource(c.Dir, max(c.megabytes*piece/readBytes, 1)*readBytes)
	if err != nil {
		return err
	}
	defer s.remove()
	out := measure.NewResults(w, fmt.Sprintf("%d MB from a file to a socket", s.size>>20), c.Dir)
	for n := range c.Repetitions {
		for _, method := range s.methods() {
			figures, err := s.measure(method)
			if err != nil {
				return fmt.Errorf("%s: %w", method.name, err)
			}
			out.Add(method.name, n, figures)
		}
	}
	out.Table()
	for _, figure := range []string{"sender_cpu_s_per_gb", "both_cpu_s_per_gb", "rate_mb_s"} {
		out.Ratio(figure, "cold/blocks", "cold/sendfile-verified", "")
		out.Ratio(figure, "warm/blocks-shared", "warm/sendfile-verified", "")
		out.Ratio(figure, "cold/blocks", "warm/sendfile", "")
	}
	return nil
}

// measure sends the file with one method, on a thread of its own.
func (s *source) measure(w method) (map[string]float64, error) {
	if w.cold {
		if _, err := measure.Cool(s.name, false); err != nil {
			return nil, err
		}
	}
	to, from, err := connected()
	if err != nil {
		return nil, err
	}
	defer from.Close()
	received := make(chan error, 1)
	go func() { received <- receive(from, s.size) }()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	begin, sender, both := time.Now(), used(unix.RUSAGE_THREAD), used(unix.RUSAGE_SELF)
	err = w.send(to)
	err = errors.Join(err, to.Close(), <-received)
	gb := float64(s.size) / 1e9
	return map[string]float64{
		"sender_cpu_s_per_gb": (used(unix.RUSAGE_THREAD) - sender).Seconds() / gb,
		"both_cpu_s_per_gb":   (used(unix.RUSAGE_SELF) - both).Seconds() / gb,
		"rate_mb_s":           1000 * gb / time.Since(begin).Seconds(),
	}, err
}

// connected returns the two ends of a connection on loopback.
func connected() (to, from net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if to, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return nil, nil, err
	}
	if from, err = l.Accept(); err != nil {
		return nil, nil, errors.Join(err, to.Close())
	}
	return to, from, nil
}

func receive(from net.Conn, size int) error {
	buf := make([]byte, piece)
	for ; size > 0; size -= piece {
		if _, err := io.ReadFull(from, buf); err != nil {
			return fmt.Errorf("%d bytes before the end: %w", size, err)
		}
	}
	return nil
}

// used is the CPU time of the calling thread or of the process.
func used(who int) time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(who, &u) // fails only for an invalid argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// newSource writes a file of the given number of bytes, and notes the checksums of its pieces.
func newSource(dir string, size int) (*source, error) {
	f, err := os.CreateTemp(dir, "sendfile-")
	if err != nil {
		return nil, err
	}
	s := &source{name: f.Name(), size: size}
	if err := errors.Join(s.fill(f), f.Sync(), f.Close()); err != nil {
		s.remove()
		return nil, err
	}
	return s, nil
}

func (s *source) remove() {
	_ = os.Remove(s.name)
	_ = unix.Munmap(s.blocks)
}
