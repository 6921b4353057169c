package drive

import (
	"errors"
	"os"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// counting takes what server and client have used when the measured part begins and when it ends.
type counting struct {
	load        Load
	server      Server
	first, last counts
	anonymous   int64 // bytes of the server's memory
	resident    int64
	beside      chan error
}

// counts is what is compared between two moments of a run.
type counts struct {
	server, client time.Duration
	written        int64 // bytes, by the server
}

func (l Load) counting(s Server, w *load.Writing) *counting {
	c := &counting{load: l, server: s}
	var stop func() error
	w.Started = func() (err error) {
		if l.During != nil {
			c.beside = make(chan error, 1)
			go func() { c.beside <- l.During() }()
		}
		if stop, err = s.watch(); err != nil {
			return err
		}
		c.first, err = c.now()
		return err
	}
	w.Ended = func() (err error) {
		var err1, err2 error
		c.last, err = c.now()
		c.anonymous, err1 = sum(s, measure.AnonymousMemory)
		c.resident, err2 = sum(s, measure.ResidentMemory)
		if stop != nil {
			err = errors.Join(err, stop())
		}
		return errors.Join(err, err1, err2)
	}
	return c
}

func (c *counting) now() (n counts, err error) {
	var err1, err2, err3 error
	n.server, err1 = c.server.CPU()
	n.client, err2 = measure.CPU(os.Getpid())
	n.written, err3 = sum(c.server, func(pid int) (int64, error) {
		disk, err := measure.ProcessIO(pid)
		return disk.Written, err
	})
	return n, errors.Join(err1, err2, err3)
}

// wait gives the error of what ran beside.
func (c *counting) wait() error {
	if c.beside == nil {
		return nil
	}
	return <-c.beside
}

func (c *counting) figures(out *load.Written) map[string]float64 {
	records := max(out.Records, 1)
	written := float64(c.last.written - c.first.written)
	return map[string]float64{
		"rate_per_s":              float64(out.Records) / out.Took.Seconds(),
		"server_cpu_s_per_m":      perMillion(c.last.server-c.first.server, records),
		"client_cpu_s_per_m":      perMillion(c.last.client-c.first.client, records),
		"server_anon_mb":          float64(c.anonymous) / (1 << 20),
		"server_rss_mb":           float64(c.resident) / (1 << 20),
		"server_written_per_byte": written / float64(records) / float64(c.load.ValueBytes),
	}
}
