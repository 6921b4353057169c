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
	// maxSamples is roughly how many samples are kept per partition. The same fraction of delete.retention.ms is reserved for clock
	// skew.
	maxSamples = 16
	// maxSampleAge limits how long a sample is valid, and so how long samples of a deleted topic are kept.
	maxSampleAge = 30 * 24 * time.Hour
)

// endSample is a sample of a changelog's end. A state store at End or later has missed no tombstone that compaction had seen by At:
// End was the readable end of the log then or, if 0, the store was empty.
type endSample struct {
	At  time.Time     `json:"at"`
	End record.Offset `json:"end"`
}

// ends estimates up to which offset compaction may have removed tombstones from a changelog. The protocol does not expose that,
// and record timestamps are event times. But a tombstone stays for delete.retention.ms after compaction first sees it, so all
// tombstones after a sample younger than that still exist.
//
// Invariant: a lost sample makes the estimate higher, never lower.
type ends struct {
	path string // "": in memory only
	log  *slog.Logger

	mu       sync.Mutex
	of       map[string][]endSample
	followed map[followed]bool // by this process
	dirty    bool

	saving sync.Mutex
}

type followed struct {
	who caller.Who
	host.Partition
}

func loadEnds(dir string, log *slog.Logger) *ends {
	e := &ends{log: log, of: map[string][]endSample{}, followed: map[followed]bool{}}
	if dir == "" {
		return e
	}
	e.path = filepath.Join(dir, endsFile)
	text, err := os.ReadFile(e.path)
	var of map[string][]endSample
	if err == nil {
		err = json.Unmarshal(text, &of)
	}
	if err == nil {
		maps.Copy(e.of, of)
	} else if !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ends of changelogs are not read: rows that are behind will be restored anew", "err", err)
	}
	maps.DeleteFunc(e.of, func(_ string, ms []endSample) bool {
		return len(ms) == 0 || time.Since(ms[len(ms)-1].At) > maxSampleAge
	})
	return e
}

// note records a sample of a log that keeps tombstones for the given time, and returns the offset from which all of them still
// exist.
func (e *ends) note(key string, m endSample, kept time.Duration, now time.Time) record.Offset {
	kept = min(kept, maxSampleAge)
	e.mu.Lock()
	defer e.mu.Unlock()
	ms := slices.DeleteFunc(e.of[key], func(m endSample) bool { return m.At.After(now) || now.Sub(m.At) >= kept-kept/maxSamples })
	if n := len(ms); n == 0 || m.End < ms[n-1].End || m.At.Sub(ms[n-1].At) > kept/maxSamples {
		// An older sample whose end is not lower adds no information.
		ms, e.dirty = append(slices.DeleteFunc(ms, func(old endSample) bool { return old.End >= m.End }), m), true
	}
	e.of[key] = ms
	return ms[0].End
}

// save writes the file if it has changed. It need not be durable.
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

// noteEnd records a sample of a changelog, and returns the offset below which compaction may have removed tombstones.
func (p *Port) noteEnd(who caller.Who, part host.Partition, m endSample) record.Offset {
	defer p.ends.save()
	return p.noted(followed{who, part}, m)
}

func (p *Port) noted(f followed, m endSample) record.Offset {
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

// noteEnds samples every changelog that this process has used, because a running task no longer reads its own.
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
			p.noted(f, endSample{asked, stable[i].offset})
		}
	}
	p.ends.save()
}
