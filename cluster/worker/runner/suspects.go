package runner

// An error such as HTTP 500 does not say whether the target or one record is at fault, and it ends the attempt. A batch that keeps failing
// is written in smaller parts: 4096 records, then 256, 16 and 1. The error then names the record, which a user can skip.
//
// Splitting has a price: parts have other idempotency keys, and some changes satisfy a constraint only together. So the first retries are
// whole, a failure to connect does not count, and splitting ends when the target says that a change needs others.

import (
	"errors"
	"fmt"
	"maps"
	"net"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	suspectParts = 16
	// wholeFailures is how often a batch fails before it is split.
	wholeFailures = 3
)

// suspects has the records of each partition's last failed Write. It is immutable.
type suspects map[connect.Partition]suspectRange

type suspectRange struct {
	from, to     record.Offset
	batchRecords int // for the retry
	failures     int
}

func (p *Progress) loadSuspects() suspects {
	if s := p.suspects.Load(); s != nil {
		return *s
	}
	return nil
}

func (s suspects) failures(f *fetched) int {
	if r := s[f.part.name()]; r.from <= f.Offset && f.Offset < r.to {
		return r.failures
	}
	return 0
}

func (s suspects) has(f *fetched) bool { return s.failures(f) >= wholeFailures }

// without removes the partitions of a batch.
func (s suspects) without(raw []fetched) suspects {
	s = maps.Clone(s)
	for i := range raw {
		delete(s, raw[i].part.name())
	}
	return s
}

// with adds a batch that has failed.
func (s suspects) with(raw []fetched) suspects {
	failed, all := suspects{}, suspects{}
	for i := range raw {
		f := &raw[i]
		r, seen := failed[f.part.name()]
		if r.to = f.Offset + 1; !seen {
			r.from, r.batchRecords = f.Offset, max(1, len(raw)/suspectParts)
		}
		r.failures = max(r.failures, s.failures(f)+1)
		failed[f.part.name()] = r
	}
	maps.Copy(all, s)
	maps.Copy(all, failed)
	return all
}

// together returns how many leading records may share a Write.
func (s suspects) together(raw []fetched) int {
	most := len(raw)
	for i := 0; len(s) > 0 && i < most; i++ {
		if s.has(&raw[i]) {
			most = min(most, max(i, s[raw[i].part.name()].batchRecords))
		}
	}
	return most
}

// writePlugin calls Write, and notes an error that blames no record.
func (k *sink) writePlugin(records []connect.Record, raw []fetched) error {
	k.stepWarnings.note(k.taskEnv, k.keepIncident) // so that they are stored before their records
	err := k.plugin.Write(k.calls, records)
	if _, early := errors.AsType[connect.Early](err); early {
		k.Progress.suspects.Store(new(k.Progress.loadSuspects().without(raw)))
		return err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return err
	}
	if _, refused := errors.AsType[connect.Refused](err); err == nil || refused || errors.Is(err, connect.ErrUnfit) || k.calls.Err() != nil {
		return err
	}
	was, f := k.Progress.loadSuspects(), &raw[0]
	if k.Progress.suspects.Store(new(was.with(raw))); len(raw) > 1 {
		return err
	}
	if was.has(f) && f.isChange() && !k.Errors.Written && !errors.Is(err, connect.ErrFatal) {
		err = fmt.Errorf("a change %w: %w", errWaits, err)
	}
	err = fmt.Errorf("%w; if the target takes other records, %s", err, k.skipAdvice(f.part, f.Offset))
	return stuckError{err, connect.Place{Partition: f.part.name(), Offset: f.Offset}}
}

// writeSplit is write in two parts.
func (k *sink) writeSplit(at int, records []connect.Record, raw []fetched, postpone func(*fetched, error) bool) (int, error) {
	if n, err := k.write(records[:at], raw[:at], postpone); err != nil {
		return n, err
	}
	n, err := k.write(records[at:], raw[at:], postpone)
	return at + n, err
}
