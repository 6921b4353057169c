package main

import (
	"errors"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
)

// watchCompilers records which share of the JVMs' CPU time goes to JIT compilation during the measured part of a turn. That shows
// how warm they are. add reports the share, and subtracts it from the CPU metric: a broker that has run for hours compiles
// nothing.
func watchCompilers(s *drive.Server) (add func(figures map[string]float64)) {
	var compiling, all time.Duration
	read := func(sign time.Duration) error {
		total, err := s.CPU()
		all += sign * total
		for _, pid := range append([]int{s.Pid}, s.Others...) {
			one, failed := measure.CompilersCPU(pid)
			compiling, err = compiling+sign*one, errors.Join(err, failed)
		}
		return err
	}
	s.Watch = func() (func() error, error) { return func() error { return read(1) }, read(-1) }
	return func(figures map[string]float64) {
		if len(figures) > 0 && all > 0 {
			withoutCompilers(figures, max(compiling, 0).Seconds()/all.Seconds())
		}
	}
}

func withoutCompilers(figures map[string]float64, share float64) {
	measured := "server_cpu_s_per_m"
	if _, wrote := figures[measured]; !wrote {
		measured = "consume_cpu_s_per_m"
	}
	figures[measured] *= 1 - share
	figures["jit_share"] = share
}
