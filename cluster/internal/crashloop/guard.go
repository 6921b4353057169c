package crashloop

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// MaxDeaths is the number of consecutive node deaths after which the work starts paused.
	MaxDeaths = 3

	firstBackoff   = 30 * time.Second // it doubles with each further death
	longestBackoff = 30 * time.Minute
	// trialTime is how long a retry without progress delays the retry of the next suspect.
	trialTime = time.Minute
	// staleAfter is the age at which a file is deleted, because its work no longer exists.
	staleAfter = 7 * 24 * time.Hour
)

// Guard counts the deaths of one node. It is safe for concurrent use. A nil Guard admits everything.
type Guard struct {
	dir    string
	logger *slog.Logger
	trial  chan struct{} // holds a token during a trial
}

// entry is the content of a file.
type entry struct {
	Name     string `json:"name"`
	Position string `json:"position"` // a hash
	Deaths   int    `json:"deaths"`
	Running  bool   `json:"running"` // false while the work is paused, when it cannot cause a death
}

// Open returns a guard that keeps its files in dir. The directory is created on first use.
func Open(dir string, logger *slog.Logger) *Guard {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > staleAfter {
			_ = os.Remove(filepath.Join(dir, f.Name())) // it is tried again at the next start
		}
	}
	return &Guard{dir: dir, logger: logger, trial: make(chan struct{}, 1)}
}

// Admit records that the named work starts at a position, which is any text that changes with the work's progress and definition.
// Suspected work waits first: paused is called with the reason, and with "" when the wait is over. The only error is that of ctx.
// The caller must end an attempt before it makes the next one of that name.
func (g *Guard) Admit(ctx context.Context, name, position string, paused func(why string)) (*Attempt, error) {
	if g == nil {
		return nil, nil
	}
	e := entry{Name: name, Position: hash(position)}
	if last := g.read(name); last.Position == e.Position {
		e.Deaths = last.Deaths
		if last.Running {
			e.Deaths++
		}
	}
	a := &Attempt{guard: g, name: name}
	if e.Deaths >= MaxDeaths {
		g.write(e)
		if err := g.awaitTrial(ctx, e, paused); err != nil {
			return nil, err
		}
		a.endTrial = sync.OnceFunc(func() { <-g.trial })
		a.timer = time.AfterFunc(trialTime, a.endTrial)
	}
	e.Running = true
	g.write(e)
	return a, nil
}

// Forget deletes the record of work that has no input.
func (g *Guard) Forget(name string) {
	if g == nil {
		return
	}
	if err := os.Remove(g.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.logger.Warn("the record of an attempt cannot be deleted", "name", name, "err", err)
	}
}

func (g *Guard) awaitTrial(ctx context.Context, e entry, paused func(string)) error {
	delay := backoff.Policy{Min: firstBackoff, Max: longestBackoff}.Delay(e.Deaths - MaxDeaths)
	g.logger.Error("paused: the node died repeatedly while it had input and committed nothing", "name", e.Name, "deaths", e.Deaths,
		"retry_in", delay)
	paused(fmt.Sprintf("its node died %d times in a row while it had input and committed nothing new, perhaps for lack of memory; "+
		"it is tried again from %s on", e.Deaths, time.Now().Add(delay).UTC().Format(time.RFC3339)))
	defer paused("")
	if err := backoff.Sleep(ctx, delay); err != nil {
		return err
	}
	select {
	case g.trial <- struct{}{}:
		g.logger.Info("tried again after the node's deaths", "name", e.Name, "deaths", e.Deaths)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

func (g *Guard) path(name string) string { return filepath.Join(g.dir, hash(name)+".json") }

func (g *Guard) read(name string) (e entry) {
	if b, err := os.ReadFile(g.path(name)); err != nil || json.Unmarshal(b, &e) != nil {
		return entry{}
	}
	return e
}

func (g *Guard) write(e entry) {
	b, _ := json.Marshal(e) // strings and numbers cannot fail
	path := g.path(e.Name)
	if err := errors.Join(os.MkdirAll(g.dir, 0o700), os.WriteFile(path+".new", b, 0o600), os.Rename(path+".new", path)); err != nil {
		g.logger.Warn("an attempt cannot be recorded: a death of the node is not counted for it", "name", e.Name, "err", err)
	}
}

// Attempt is work that has begun and has not committed anything yet. It is safe for concurrent use, and may be nil.
type Attempt struct {
	guard *Guard
	name  string
	once  sync.Once

	endTrial func() // nil: it is no trial
	timer    *time.Timer
}

// IsTrial reports whether this is the retry of paused work. Other suspects may then be waiting for End.
func (a *Attempt) IsTrial() bool { return a != nil && a.endTrial != nil }

// End records that the work has made progress, has no input, or has stopped without crashing the node. Further calls do nothing.
func (a *Attempt) End() {
	if a == nil {
		return
	}
	a.once.Do(func() {
		a.guard.Forget(a.name)
		if a.IsTrial() {
			a.timer.Stop()
			a.endTrial()
		}
	})
}
