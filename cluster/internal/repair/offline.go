package repair

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// Stopped is a replica in the data directory of a stopped node, with its Folder.
type Stopped struct {
	Log
	Folder string
}

// Consolidation makes one log of the stopped replicas of a partition.
type Consolidation struct {
	Survivor Stopped // zero if no replica can continue
	Others   []Stopped
	Result   // what Plan has found
}

func (c *Consolidation) pass(dryRun bool) Pass {
	peers := func(_ context.Context, index uint64) (all []Copy, failed error) {
		for _, o := range c.Others {
			got, err := o.Copy(index)
			all, failed = append(all, got), cmp.Or(failed, err)
		}
		return all, failed
	}
	return Pass{Log: c.Survivor.Log, Peers: peers, GiveUpTo: c.Survivor.Folder, DryRun: dryRun}
}

// Plan reads the log of the replica all[survivor], and changes nothing. It blocks on the disk.
// Errors: those of ctx and of the stores, except damage.
func Plan(ctx context.Context, all []Stopped, survivor int) (c *Consolidation, err error) {
	c = &Consolidation{Survivor: all[survivor], Others: slices.Delete(slices.Clone(all), survivor, survivor+1)}
	if c.Result, err = c.pass(true).Run(ctx); fault.CodeOf(err) == fault.CorruptRecord {
		c.Result, err = Result{}, nil
	}
	return c, cmp.Or(err, c.Unasked)
}

// Changes reports whether the survivor has damaged entries, which Execute repairs or gives up.
func (c *Consolidation) Changes() bool { return c.Repaired+len(c.Lost) > 0 }

// AllGivenUp is like Lost.String, but includes what earlier runs have given up, which the logs no longer show. It blocks on the disk.
func (c *Consolidation) AllGivenUp() (string, error) {
	var parts []string
	add := func(losses string) {
		for _, part := range strings.Split(losses, ", ") {
			if part != "" && !slices.Contains(parts, part) {
				parts = append(parts, part)
			}
		}
	}
	for _, s := range append([]Stopped{c.Survivor}, c.Others...) { // an earlier run may have chosen another survivor
		folder := os.DirFS(s.Folder)
		notes, _ := fs.Glob(folder, "entry-*.txt*") // the pattern is valid
		for _, name := range slices.DeleteFunc(notes, func(name string) bool { return strings.HasSuffix(name, ".partial") }) {
			note, err := fs.ReadFile(folder, name)
			if err != nil {
				return "", fmt.Errorf("read what was given up in %s: %w", s.Folder, err)
			}
			add(strings.TrimSpace(strings.TrimPrefix(string(note), notePrefix)))
		}
	}
	add(c.Lost.String())
	return strings.Join(parts, ", "), nil
}

// Execute sets aside what only the other replicas have, and then makes the survivor intact. It returns the folders that have
// something. It may be repeated after an interruption.
func (c *Consolidation) Execute(ctx context.Context) (folders []string, err error) {
	for _, o := range c.Others {
		err = o.SetAside(ctx, o.Folder, c.firstLacking(o))
		if code := fault.CodeOf(err); code == fault.CorruptRecord || code == fault.DiskFull {
			err = save(o.Folder, pendingName, nil) // its node keeps it in the store until it can be copied
		}
		if err != nil {
			return nil, fmt.Errorf("set replica %d aside: %w", o.ID, err)
		}
	}
	if c.Changes() {
		_, err = c.pass(false).Run(ctx)
	}
	for _, s := range append([]Stopped{c.Survivor}, c.Others...) {
		if _, err := os.Stat(s.Folder); err == nil {
			folders = append(folders, s.Folder)
		}
	}
	return folders, err
}

// firstLacking returns the first index from which another replica may have something that the survivor lacks.
func (c *Consolidation) firstLacking(other Stopped) uint64 {
	if c.Tail.First == 0 {
		return 0
	}
	_, own, ownErr := c.Survivor.open()
	tail, theirs, err := other.open()
	if ownErr != nil || err != nil {
		return 0
	}
	first := c.Tail.Last + 1
	if len(c.Lost) > 0 {
		first = c.FirstLost
	}
	for _, t := range slices.Concat(own.Terms, theirs.Terms) {
		if at := max(t.Index, tail.First, c.Tail.First); own.TermAt(at) != theirs.TermAt(at) {
			first = min(first, at)
		}
	}
	return first
}
