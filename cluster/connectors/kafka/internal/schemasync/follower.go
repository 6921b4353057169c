package schemasync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	// pollInterval is how often the first task looks for new topics, and for new schemas on behalf of other tasks, which cannot wake it.
	pollInterval = 250 * time.Millisecond
	// perRequest spaces the refreshes of a hosted registry, so that they send ten requests a second on average.
	perRequest = 100 * time.Millisecond
	// parseTime is how long a refresh may parse schemas, while records may be waiting for the next copy.
	parseTime = 100 * time.Millisecond
)

var (
	refreshTurn    = settingsTurn{subjects: 2 * concurrentRequests, time: 2 * time.Second}
	failureBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.2}
)

// follower is the copy of the first task. At each refresh it compares everything. In between it copies only when a schema is new.
type follower struct {
	*Syncer
	from    source
	parsed  parseCheck
	samples samples
	first   firstSamples
	late    lateness

	idle     bool               // all topics are promoted
	here     mirror.SchemaState // after the last copy
	refresh  time.Time          // the next one
	rested   time.Time          // from when a first review may cost another round
	requests int                // that the last round has cost a hosted registry
}

func (f *follower) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		if f.round(ctx); f.status.Load().err == nil {
			failures = 0
			f.awaitChange(ctx)
			continue
		}
		delay := max(failureBackoff.Delay(failures), time.Duration(f.requests)*perRequest)
		_ = backoff.Sleep(ctx, delay) // the loop ends with the context
		failures++
	}
}

// awaitChange returns when a refresh is due, a topic is ready for its first review, or records may wait for a schema.
func (f *follower) awaitChange(ctx context.Context) {
	refresh := time.NewTimer(f.refresh.Sub(f.env.Task.Now()))
	defer refresh.Stop()
	var poll <-chan time.Time
	if !f.idle {
		ticker := time.NewTicker(pollInterval)
		defer ticker.Stop()
		poll = ticker.C
	}
	for {
		select {
		case <-poll:
			if !f.env.Task.Now().Before(f.rested) && f.sampleNew(ctx, false) {
				return
			}
			if f.env.Task.Count == 1 {
				continue
			}
			end, err := f.from.end(ctx, f.here)
			if holdsRecords(err, f.here) || end.origin != "" && !end.reachedBy(f.here) {
				return
			}
		case <-refresh.C:
			f.refresh = time.Time{}
			return
		case <-f.wake:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (f *follower) round(ctx context.Context) {
	due := !f.env.Task.Now().Before(f.refresh)
	topics := f.env.Target.Logs.Topics()
	next := &status{versions: f.status.Load().versions}
	f.requests = 0
	if f.idle = allPromoted(topics); f.idle {
		next.warnings = f.afterPromotion(ctx, topics)
	} else {
		f.copy(ctx, due, topics, next)
	}
	f.rested = f.env.Task.Now().Add(time.Duration(f.requests) * perRequest)
	if due && next.err == nil {
		f.refresh = f.env.Task.Now().Add(max(f.env.Task.Config.Duration(site.KeyRefresh), time.Duration(f.requests)*perRequest))
	}
	if ctx.Err() == nil {
		f.status.Store(next)
	}
}

func (f *follower) copy(ctx context.Context, due bool, topics []mirror.Topic, next *status) {
	var turn settingsTurn
	if due {
		turn = refreshTurn
	}
	if due && f.status.Load().err == nil { // while records wait, there are no new ones
		f.samples.takeCopies(ctx, f.env, topics)
	}
	f.sampleNew(ctx, due)
	next.reviewed = f.first.taken // if the copy fails, its warning stands for the review
	result, err := copyOnce(ctx, f.env, f.from, turn)
	if f.here = result.here; result.content != nil {
		f.requests = result.requests
	}
	if holdsRecords(err, f.here) {
		next.err, next.warnings = err, []string{waitError(err).Error()}
		next.doubts = result.keptDoubts(f.status.Load().doubts)
		return
	}
	result.reviewRecords(ctx, f.env.Target.Schemas, &f.samples, topics)
	next.doubts = result.omitted.doubts()
	switch {
	case err != nil:
		next.warnings = append(result.omitted.warnings(),
			fmt.Sprintf("schemas: none are copied, since %v; if it has no registry, set %s=false", err, keyEnabled))
		return
	case result.Origin == "" && f.here.Origin != "":
		next.warnings = []string{"schemas: the other cluster no longer has the topic " + registryTopic + ", and the copied schemas stay; " +
			"if its registry has moved, set " + keyURL}
		return
	case result.Origin == "":
		next.warnings = result.omitted.warnings()
		return
	}
	f.late.note(result.content, result.here, f.env.Task.Now())
	f.here.Origin, f.here.Position, f.here.Stopped = result.Origin, result.Position, ""
	limited, cancel := context.WithTimeout(ctx, min(parseTime, turn.time))
	defer cancel()
	f.parsed.run(limited, f.env.Target.Schemas.Languages(), result.content)
	next.versions, next.warnings = int64(len(result.Versions)), result.omitted.warnings()
	if f.here.Released {
		next.warnings = append(next.warnings, fmt.Sprintf("schemas: both registries assign ids, although topics are still mirrored, and "+
			"those stop at the first id that both use; promote them with `millstream mirror promote %s`", f.env.Task.Connector))
	}
}

// keptDoubts is for a copy that has failed: what was doubtful about the records here still is.
func (c copied) keptDoubts(earlier map[string]string) map[string]string {
	all := map[string]string{}
	if maps.Copy(all, earlier); c.content != nil {
		for _, topic := range c.misread {
			all[topic] = "schemas: " + omissionTexts[omitContextID].What + ": " + topic
		}
	}
	return all
}

// afterPromotion adopts the registry if a promotion has raced with the first copy, or the last mirrored topic has been deleted. It
// reads the other registry only while records are copied back, since that may be switched off otherwise.
func (f *follower) afterPromotion(ctx context.Context, topics []mirror.Topic) (warnings []string) {
	if _, err := f.env.Target.Schemas.Adopt(ctx); err != nil {
		return []string{fmt.Sprintf("schemas: the registry may still be read-only: %v; run `millstream schema adopt`", err)}
	}
	if !slices.ContainsFunc(topics, func(t mirror.Topic) bool { return t.Promotion.Reverse }) {
		return nil
	}
	here, c, err := readBoth(ctx, f.env.Target.Schemas, f.from, settingsTurn{})
	if !holdsRecords(err, here) && (err != nil || c.Origin == "") {
		return nil
	}
	var found schema.Comparison
	if err == nil {
		f.requests = c.requests
		found, err = f.env.Target.Schemas.Compare(ctx, c.Snapshot)
	}
	if err != nil {
		return []string{fmt.Sprintf("schemas: it is unknown whether the other registry has those of the records that are copied back: %v", err)}
	}
	return reverseWarnings(found)
}

func reverseWarnings(found schema.Comparison) (warnings []string) {
	if found.Conflicts != nil {
		warnings = append(warnings, fmt.Sprintf("schemas: consumers of the other cluster may decode the records that are copied back "+
			"with a wrong schema, since %s; point them at this cluster's registry", found.Conflicts[0]))
	}
	var missing []string
	for _, v := range found.OnlyHere {
		if !v.Deleted {
			missing = append(missing, versionName(v))
		}
	}
	if missing != nil {
		warnings = append(warnings, fmt.Sprintf("schemas: records are copied back, and the other registry lacks %s; before clients go back, "+
			"register them there with these ids in the mode IMPORT, or point the clients at this cluster's registry",
			listed(missing, namesInWarning)))
	}
	return warnings
}
