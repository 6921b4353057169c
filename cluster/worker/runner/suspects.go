package runner

// An error such as HTTP 500 does not say whether the target or one record is at fault, and it ends the attempt. So the next attempt
// writes the failed batch in smaller parts: 4096 records, then 256, 16 and 1. The error then names the record, which a user can skip.
// After an outage, only the last failed part is split.

import (
	"errors"
	"fmt"
	"maps"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const suspectParts = 16

// suspects has the records of each partition's last failed Write. It is immutable.
type suspects map[connect.Partition]suspectRange

type suspectRange struct {
	from, to     record.Offset
	batchRecords int // for the retry
}

func (p *Progress) loadSuspects() suspects {
	if s := p.suspects.Load(); s != nil {
		return *s
	}
	return nil
}

func (s suspects) has(f *fetched) bool {
	r := s[f.part.name()]
	return r.from <= f.Offset && f.Offset < r.to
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
	err := k.plugin.Write(k.calls, records)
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
