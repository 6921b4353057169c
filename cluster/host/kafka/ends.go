package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// endsFile is a JSON object: "<application> <topic>/<partition> <topic id>" → [{"at": RFC 3339, "end": offset}, …], oldest first.
	endsFile = "changelog-ends.json"
	// moments is about how many are kept of a partition. The last of as many parts of delete.retention.ms is left to clocks that
	// differ.
	moments = 16
	// maxTrust limits how long a moment counts, and so how long one of a topic that is gone is kept.
	maxTrust = 30 * 24 * time.Hour
)

// moment says that rows which stand at End or behind it have missed no deletion that compaction had seen by At: the log ended
// there for readers then, or, with 0, the rows were empty.
type moment struct {
	At  time.Time     `json:"at"`
	End record.Offset `json:"end"`
}

// ends tells how far compaction may have dropped deletions from a changelog. The protocol does not say, and the times in the
// records are those of events. But a deletion stays for delete.retention.ms after compaction has first seen it: so all that
// lie behind a moment which is younger than that are still there.
//
// Invariant: a moment that is lost makes the answer higher, never lower.
type ends struct {
	path string // "": in memory only
	log  *slog.Logger

	mu       sync.Mutex
	of       map[string][]moment
	followed map[followed]bool // by this process
	dirty    bool

	saving sync.Mutex
}

type followed struct {
	who caller.Who
	host.Partition
}

func loadEnds(dir string, log *slog.Logger) *ends {
	e := &ends{log: log, of: map[string][]moment{}, followed: map[followed]bool{}}
	if dir == "" {
		return e
	}
	e.path = filepath.Join(dir, endsFile)
	text, err := os.ReadFile(e.path)
	var of map[string][]moment
	if err == nil {
		err = json.Unmarshal(text, &of)
	}
	if err == nil {
		maps.Copy(e.of, of)
	} else if !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ends of changelogs are not read: rows that are behind will be restored anew", "err", err)
	}
	maps.DeleteFunc(e.of, func(_ string, ms []moment) bool { return len(ms) == 0 || time.Since(ms[len(ms)-1].At) > maxTrust })
	return e
}

// note takes a moment of a log that keeps deletions for a time, and returns the offset from which on it still has them all.
func (e *ends) note(key string, m moment, kept time.Duration, now time.Time) record.Offset {
	kept = min(kept, maxTrust)
	e.mu.Lock()
	defer e.mu.Unlock()
	ms := slices.DeleteFunc(e.of[key], func(m moment) bool { return m.At.After(now) || now.Sub(m.At) >= kept-kept/moments })
	if n := len(ms); n == 0 || m.End < ms[n-1].End || m.At.Sub(ms[n-1].At) > kept/moments {
		// An older moment with no lower end says nothing more.
		ms, e.dirty = append(slices.DeleteFunc(ms, func(old moment) bool { return old.End >= m.End }), m), true
	}
	e.of[key] = ms
	return ms[0].End
}

// save writes the file where it is not up to date. It need not be durable.
func (e *ends) save() {
	e.saving.Lock()
	defer e.saving.Unlock()
	e.mu.Lock()
	if !e.dirty || e.path == "" {
		e.mu.Unlock()
		return
	}
	text, err := json.Marshal(e.of)
	e.dirty = false
	e.mu.Unlock()
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(e.path), 0o750), os.WriteFile(e.path+".new", text, 0o600)); err == nil {
		err = os.Rename(e.path+".new", e.path)
	}
	if err != nil {
		e.log.Warn("ends of changelogs are not written: after a restart rows may be restored anew", "err", err)
	}
}

// noteEnd takes a moment of a changelog, and returns below which offset compaction may have dropped deletions.
func (p *Port) noteEnd(who caller.Who, part host.Partition, m moment) record.Offset {
	defer p.ends.save()
	return p.noted(followed{who, part}, m)
}

func (p *Port) noted(f followed, m moment) record.Offset {
	t, _ := p.topics.watch(f.Topic)
	if t == nil {
		return math.MaxInt64
	}
	if t.set().deletions == forEver {
		return 0
	}
	p.ends.mu.Lock()
	p.ends.followed[f] = true
	p.ends.mu.Unlock()
	return p.ends.note(fmt.Sprintf("%s %s %s", f.who.ClientID, nameOf(f.Partition), t.id), m, t.set().deletions, time.Now())
}

// noteEnds takes a moment of every changelog that this process has looked at: a task that runs reads its own no more.
func (p *Port) noteEnds(ctx context.Context) {
	p.ends.mu.Lock()
	all := slices.Collect(maps.Keys(p.ends.followed))
	p.ends.mu.Unlock()
	var parts []host.Partition
	all = slices.DeleteFunc(all, func(f followed) bool {
		t, _ := p.topics.watch(f.Topic)
		if t != nil {
			parts = append(parts, f.Partition)
		}
		return t == nil
	})
	asked := time.Now()
	stable, errs := p.offsets(ctx, parts, latest, readCommitted)
	for i, f := range all {
		if errs[i] == nil {
			p.noted(f, moment{asked, stable[i]})
		}
	}
	p.ends.save()
}
