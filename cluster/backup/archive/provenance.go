package archive

// That no known manifest names a segment is no proof that it is unused: listings may hide a backup of 0.3.0, which leaves no receipt.
// So those who leave segments behind say so first:
//
//	runs/OWNER-N        a backup of this build was uploading; it writes one a minute, and runs/OWNER.ended after its manifest
//	released/ID         the segments that a prune is about to leave without a manifest
//
// A segment that neither explains is unrecorded. It stays, and so do the unused segments that a backup of its time may share. If A has
// s1, the hidden B has s1 and s2, and C has s3, then a prune of A keeps s2 as unrecorded, and s1 because of s2.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/objectstore"
)

// WhyUnexplained continues "kept N objects".
const WhyUnexplained = "that an interrupted or unlisted backup may need; if millstream backup ls shows all backups, " +
	"millstream backup prune --delete-unexplained frees the space"

const (
	recordRunEvery = time.Minute
	// keepRunsFor is how long the records of an abandoned run stay, in case that a listing has omitted one of its segments.
	keepRunsFor = 7 * 24 * time.Hour
	// longestBackup is how long after an unrecorded segment its backup may have uploaded further segments.
	longestBackup = 24 * time.Hour
)

// runRecorder writes the records of one backup. The zero value writes none.
type runRecorder struct {
	owner string
	count int
	last  time.Time
}

// record writes the next record if it is due.
func (r *runRecorder) record(ctx context.Context, store objectstore.Store) {
	if r.owner == "" || time.Since(r.last) < recordRunEvery {
		return
	}
	r.count++
	if PutOnce(ctx, store, fmt.Sprintf("%s-%d", r.owner, r.count), []byte(r.owner)) == nil { // a failure only makes a prune keep more
		r.last = time.Now()
	}
}

// run is the time in which a backup has uploaded, by the store's clock.
type run struct {
	first, last time.Time
	ended       bool
	records     []string
}

func (r run) covers(at time.Time) bool {
	return !at.Before(r.first) && (!at.After(r.last) || !r.ended && at.Sub(r.last) <= respectedFor)
}

// provenance is what the records of a location say.
type provenance struct {
	runs     map[string]run    // by owner
	releases []string          // the keys of the records
	released map[string]string // by the key of a segment, that of a record with it
}

func (v *provenance) readRuns(ctx context.Context, store objectstore.Store) error {
	v.runs = map[string]run{}
	for o, err := range store.List(ctx, runsDir) {
		if err != nil {
			return err
		}
		match := runPattern.FindStringSubmatch(o.Key)
		if match == nil {
			continue
		}
		r, known := v.runs[match[1]]
		if !known || o.Modified.Before(r.first) {
			r.first = o.Modified
		}
		r.last, r.ended, r.records = later(r.last, o.Modified), r.ended || match[2] == endedSuffix, append(r.records, o.Key)
		v.runs[match[1]] = r
	}
	return nil
}

func (v *provenance) readReleases(ctx context.Context, store objectstore.Store) error {
	for o, err := range store.List(ctx, releasedDir) {
		if err != nil {
			return err
		}
		if releasePattern.MatchString(o.Key) {
			v.releases = append(v.releases, o.Key)
		}
	}
	v.released = map[string]string{}
	for _, record := range v.releases {
		object, err := objectstore.GetBytes(ctx, store, record, MaxManifestBytes)
		if err != nil && !unreadable(err) && !errors.Is(err, objectstore.ErrNoKey) {
			return err
		}
		var keys []string
		if Decode(object, &keys) == nil {
			for _, key := range keys {
				v.released[key] = record
			}
		}
	}
	return nil
}

// uploadedAt reports whether a backup of this build was running at a time.
func (v *provenance) uploadedAt(at time.Time) bool {
	for _, r := range v.runs {
		if r.covers(at) {
			return true
		}
	}
	return false
}

// release records the segments whose newest backup is outdated. A failure only makes a later prune keep more, and must not keep this
// one from freeing a full store.
func (p *pruning) release(ctx context.Context, outdated []string, now time.Time) {
	record, keys := releasedDir+NewID(now), []string{}
	for key, id := range p.named {
		if _, found := slices.BinarySearch(outdated, id); found && p.released[key] == "" {
			keys, p.released[key] = append(keys, key), record
		}
	}
	if object, err := Encode(keys); err == nil && len(keys) > 0 && !p.options.DryRun {
		_ = PutOnce(ctx, p.store, record, object)
		p.releases = append(p.releases, record)
	}
}

// findReleased adds the released segments that the listing has omitted, which would otherwise outlast their record.
func (p *pruning) findReleased(ctx context.Context) error {
	for key := range p.released {
		if _, listed := p.inventory.segments[key]; listed {
			continue
		}
		if o, err := p.store.Stat(ctx, key); err == nil {
			p.inventory.segments[key] = o
		} else if !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrNoKey) {
			return err
		}
	}
	return nil
}

// provenUnused picks the segments to delete from those that no kept manifest names, and counts the others.
func (p *pruning) provenUnused(unnamed map[string]objectstore.Object) (keys []string, unexplained int) {
	var explained []objectstore.Object
	var unrecorded time.Time // of the newest
	for key, o := range unnamed {
		switch _, s, segment := parseSegment(o); {
		case !segment:
		case p.named[key] != "" || p.released[key] != "" || p.options.DeleteUnexplained:
			explained = append(explained, o)
		case s.KeyID == "" && !p.uploadedAt(o.Modified): // 0.3.0 does not encrypt
			unrecorded, unexplained = later(unrecorded, o.Modified), unexplained+1
		case o.Modified.After(p.newest): // the next backup reuses it
			unexplained++
		default:
			explained = append(explained, o)
		}
	}
	for _, o := range explained {
		if !unrecorded.IsZero() && o.Modified.Sub(unrecorded) <= longestBackup {
			unexplained++
		} else {
			keys = append(keys, o.Key)
		}
	}
	return keys, unexplained
}

// spentRecords lists the records that explain none of the unused segments that are left.
func (p *pruning) spentRecords(left map[string]objectstore.Object) []string {
	needed, times := map[string]bool{}, []time.Time{}
	for key, o := range left {
		needed[p.released[key]], times = true, append(times, o.Modified)
	}
	keys := slices.DeleteFunc(p.releases, func(record string) bool { return needed[record] })
	for _, r := range p.runs {
		if (r.ended || p.newest.Sub(r.last) > keepRunsFor) && !slices.ContainsFunc(times, r.covers) {
			keys = append(keys, r.records...)
		}
	}
	return keys
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
