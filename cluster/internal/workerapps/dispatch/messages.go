package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// Reported usage beyond these bounds is ignored, so that sums stay finite.
const (
	maxCPUSeconds    = 1e12
	maxResidentBytes = 1 << 48
)

const (
	maxRegistrationBytes = 64 << 10
	maxLogRunes          = 4 << 10
)

type cpuSample struct {
	at      time.Time
	seconds float64
}

// violation is the error that ends the stream of a worker that does not follow the protocol.
func violation(err error) error {
	return fault.New(fault.InvalidRequest, "protocol violation: %v", err).WithHint("see docs/process/worker-protocol.md")
}

// ReadRegistration waits for the first message of a stream.
func ReadRegistration(stream Stream) (*apiv1.WorkerRegister, error) {
	var first []byte
	received := stream.Spawn(func() (err error) {
		first, err = stream.Recv()
		return err
	})
	select {
	case err := <-received:
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	case <-stream.Closing():
		return nil, errClosing
	case <-time.After(SessionTimeout):
		return nil, fault.New(fault.RequestTimedOut, "the worker has not registered within %s", SessionTimeout)
	}
	if len(first) > maxRegistrationBytes {
		return nil, violation(fmt.Errorf("the first message has %d bytes, and the limit is %d", len(first), maxRegistrationBytes))
	}
	m, err := decodeRequest(first)
	r := cmp.Or(m.GetRegister(), m.GetRegisterWithOptions())
	if r == nil {
		return nil, violation(cmp.Or(err, errors.New("the first message is not a registration")))
	}
	return r, nil
}

// take handles one message of the worker. It ignores kinds that a later protocol may add.
func (s *session) take(in message) error {
	s.heard = time.Now()
	m, err := decodeRequest(in.bytes)
	if m.GetResult() == nil {
		in.lease.Release()
	}
	if err != nil {
		return violation(err)
	}
	switch m := m.Kind.(type) {
	case *apiv1.WorkRequest_Result:
		return s.takeResult(m.Result, in)
	case *apiv1.WorkRequest_Register, *apiv1.WorkRequest_RegisterWithOptions:
		return violation(errors.New("the worker has registered twice"))
	case *apiv1.WorkRequest_Heartbeat:
		s.takeHeartbeat(m.Heartbeat)
	case *apiv1.WorkRequest_Drain:
		s.drain(nil)
	case *apiv1.WorkRequest_Log:
		s.log.Log(context.Background(), logLevels[m.Log.Level], "worker log", "text", fmt.Sprintf("%.*s", maxLogRunes, m.Log.Text))
	}
	s.messages++
	s.bytes += len(in.bytes)
	return nil
}

// logLevels yields info for any other name.
var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "warn": slog.LevelWarn, "error": slog.LevelError}

// takeResult checks a result here, because that takes time for each of its messages, and passes it on to the actor.
func (s *session) takeResult(r *apiv1.WorkResult, in message) error {
	for len(s.assigned) > 0 {
		s.batches = append(s.batches, <-s.assigned)
	}
	i := slices.IndexFunc(s.batches, func(b *apiv1.WorkBatch) bool { return b.Id == r.BatchId })
	if i < 0 {
		return violation(fmt.Errorf("a result names batch %d, which the worker does not have", r.BatchId))
	}
	actors, err := CheckResult(s.batches[i], r)
	if err != nil {
		return violation(err)
	}
	s.batches = slices.Delete(s.batches, i, i+1)
	var handled int64
	for i := range actors {
		handled += int64(actors[i].Handled)
	}
	s.status.messages.Add(handled)
	s.actor.Tell(result{conn: s, of: r, lease: in.lease, read: s.heard, use: Use{Written: len(in.bytes), Busy: time.Since(s.heard)}})
	return nil
}

func (s *session) takeHeartbeat(h *apiv1.WorkerHeartbeat) {
	plausible := h.CpuSeconds >= 0 && h.CpuSeconds < maxCPUSeconds && h.ResidentBytes >= 0 && h.ResidentBytes < maxResidentBytes
	if !plausible {
		return
	}
	report := *s.status.report.Load()
	report.CPUSeconds = h.CpuSeconds
	report.MemoryBytes = h.ResidentBytes
	if elapsed := s.heard.Sub(s.sample.at); elapsed >= HeartbeatInterval/2 { // heartbeats that arrive together give no usable rate
		if !s.sample.at.IsZero() {
			report.CPUCores = max(0, h.CpuSeconds-s.sample.seconds) / elapsed.Seconds()
		}
		s.sample = cpuSample{s.heard, h.CpuSeconds}
	}
	s.status.report.Store(&report)
}
