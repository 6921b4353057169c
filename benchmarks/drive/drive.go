package drive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// inFlight is how many records one producer has unanswered in a closed load.
const inFlight = 1000

// Server is what is driven.
type Server struct {
	Door    load.Door
	Pid     int
	Others  []int // the other processes of a cluster: what they use is added
	Ordered bool  // it keeps the order of one producer

	// Watch, if it is set, is called when the measured part begins, and stop when it has ended.
	Watch func() (stop func() error, err error)

	// Cool takes the stored records out of memory, for Load.Cold. If it restarts the server, it updates s.
	Cool func(s *Server) error
	// Settle, if it is set, waits for the work that writes have left, before Consume reads.
	Settle func(Server) error
}

// CPU is the processor time that all processes of the server have used.
func (s Server) CPU() (time.Duration, error) { return sum(s, measure.CPU) }

func sum[N ~int64](s Server, of func(pid int) (N, error)) (N, error) {
	all, err := of(s.Pid)
	for _, pid := range s.Others {
		one, failed := of(pid)
		all, err = all+one, errors.Join(err, failed)
	}
	return all, err
}

func (s Server) watch() (stop func() error, err error) {
	if s.Watch == nil {
		return func() error { return nil }, nil
	}
	return s.Watch()
}

// Load is how it is driven.
type Load struct {
	Producers  int // each to a topic of its own
	Partitions int // of each topic; 0 is 1
	ValueBytes int
	OneByOne   bool    // each producer waits for every acknowledgement
	Rate       float64 // records a second, all producers together; 0: as many as go
	WarmUp     time.Duration
	For        time.Duration // measured
	Records    int64         // of each producer, for Consume
	Reads      int           // how often Consume reads them; 0 is once
	Cold       bool          // Consume reads them from the disk

	During func() error // runs beside the measured part, if there is one
}

// Invalid is the error of a run that did not keep what it acknowledged.
type Invalid struct{ Err error }

// Error says what is wrong.
func (e *Invalid) Error() string { return "INVALID: " + e.Err.Error() }

// Unwrap gives the reason.
func (e *Invalid) Unwrap() error { return e.Err }

func (l Load) topics() []string {
	names := make([]string, l.Producers)
	for i := range names {
		names[i] = fmt.Sprintf("load-%d", i)
	}
	return names
}

// writing connects the producers. close ends them.
func (l Load) writing(ctx context.Context, s Server) (w *load.Writing, closeAll func(), err error) {
	w = &load.Writing{ValueBytes: l.ValueBytes, InFlight: inFlight, Rate: l.Rate, WarmUp: l.WarmUp, For: l.For}
	closeAll = func() {
		for _, c := range w.Writers {
			c.Close()
		}
	}
	if err := s.Door.Create(ctx, max(l.Partitions, 1), l.topics()...); err != nil {
		return nil, nil, fmt.Errorf("create topics: %w", err)
	}
	for _, topic := range l.topics() {
		c, err := s.Door.Writer(ctx, topic)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		w.Writers = append(w.Writers, c)
	}
	switch {
	case l.OneByOne:
		w.InFlight, w.Timed = 1, true
	case l.Rate > 0:
		w.InFlight = 20 * inFlight
	}
	return w, closeAll, nil
}

// Produce writes for a time, then reads everything back. Latency is measured for one publish at a time
// only: in flight it would be that of the client's own queue. Error: an Invalid, beside the figures, where
// an acknowledged record is missing.
func Produce(ctx context.Context, s Server, l Load) (map[string]float64, error) {
	w, closeAll, err := l.writing(ctx, s)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	c := l.counting(s, w)
	out, err := w.Run(ctx)
	if err = errors.Join(err, c.wait()); err != nil {
		return nil, err
	}
	figures := c.figures(out)
	if l.OneByOne {
		percentiles(figures, out.Latencies)
	}
	return figures, l.readBack(ctx, s, w, out, figures)
}

// Consume writes so many records, then measures reading them.
func Consume(ctx context.Context, s Server, l Load) (map[string]float64, error) {
	w, closeAll, err := l.writing(ctx, s)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	w.Records = l.Records
	out, err := w.Run(ctx)
	if err == nil && l.Cold {
		err = s.Cool(&s)
	}
	if err == nil && s.Settle != nil {
		err = s.Settle(s)
	}
	if err != nil {
		return nil, err
	}
	stop, err := s.watch()
	if err != nil {
		return nil, err
	}
	figures, reads := map[string]float64{}, max(l.Reads, 1)
	for n := 0; n < reads && err == nil; n++ {
		one := map[string]float64{}
		err = l.readBack(ctx, s, w, out, one)
		for name, v := range one {
			figures[name] += v / float64(reads)
		}
	}
	return figures, errors.Join(err, stop())
}

// Outside measures the server while write runs a client that is not of this package. The caller verifies what was written.
func Outside(s Server, l Load, write func() (*load.Written, error)) (map[string]float64, error) {
	var w load.Writing
	c := l.counting(s, &w)
	if err := w.Started(); err != nil {
		return nil, errors.Join(err, w.Ended(), c.wait())
	}
	out, err := write()
	if err = errors.Join(err, w.Ended(), c.wait()); err != nil {
		return nil, err
	}
	return c.figures(out), nil
}

// EndToEnd writes at a rate and reads beside.
func EndToEnd(ctx context.Context, s Server, l Load) (map[string]float64, error) {
	w, closeAll, err := l.writing(ctx, s)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	r, err := s.Door.Reader(ctx, l.topics()...)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	c := l.counting(s, w)
	out, took, err := load.EndToEnd(ctx, w, r, s.Ordered, 30*time.Second)
	if out == nil {
		return nil, err
	}
	figures := c.figures(out)
	percentiles(figures, took)
	if err := c.wait(); err != nil {
		return nil, err
	}
	if err != nil {
		return figures, &Invalid{err}
	}
	return figures, nil
}

// readBack reads everything and adds how fast that went.
func (l Load) readBack(ctx context.Context, s Server, w *load.Writing, out *load.Written,
	figures map[string]float64,
) error {
	r, err := s.Door.Reader(ctx, l.topics()...)
	if err != nil {
		return err
	}
	defer r.Close()
	var records int64
	for _, n := range out.Acked {
		records += n
	}
	server, err1 := s.CPU()
	client, err2 := measure.CPU(os.Getpid())
	read, unknown := sum(s, diskReads)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	t := w.Tally()
	took, err := load.ReadBack(ctx, r, t, records, nil)
	if verified := t.Verify(out.Acked, s.Ordered); err != nil || verified != nil {
		return &Invalid{errors.Join(verified, err)}
	}
	serverEnd, err3 := s.CPU()
	clientEnd, err4 := measure.CPU(os.Getpid())
	figures["consume_per_s"] = float64(records) / took.Seconds()
	figures["consume_cpu_s_per_m"] = perMillion(serverEnd-server, records)
	figures["consume_client_cpu_s_per_m"] = perMillion(clientEnd-client, records)
	if readEnd, err := sum(s, diskReads); unknown == nil && err == nil { // not every kernel counts them
		figures["consume_read_per_byte"] = float64(readEnd-read) / float64(max(records*int64(l.ValueBytes), 1))
	}
	return errors.Join(err1, err2, err3, err4)
}

func diskReads(pid int) (int64, error) {
	io, err := measure.ProcessIO(pid)
	return io.Read, err
}

func percentiles(figures map[string]float64, l *load.Latencies) {
	for name, p := range map[string]float64{"p50_ms": 50, "p99_ms": 99, "p999_ms": 99.9} {
		figures[name] = float64(l.Percentile(p)) / float64(time.Millisecond)
	}
}

func perMillion(cpu time.Duration, records int64) float64 {
	return cpu.Seconds() / float64(max(records, 1)) * 1e6
}
