package mongodb

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

const (
	// everything stands for all collections. No collection can have this name.
	everything = "$"
	// maxStale bounds the note. Further collections share the entry everything.
	maxStale = 200
)

// The reasons why a topic differs from its collection. These texts are stored in notes.
const (
	wasDropped  = "dropped"
	wasRenamed  = "renamed"
	wasReplaced = "replaced"
	wasUnnamed  = "unnamed"
	hasLeftOver = "left over"
)

var staleness = map[string]string{
	wasDropped:  "has been dropped, and its topic keeps its documents",
	wasRenamed:  "has been renamed, and its topic keeps its documents",
	wasReplaced: "has been replaced by $out or a rename, and its topic lacks the new documents",
	wasUnnamed:  "was left out of the setting collection for a time, and its topic lacks the changes of that time",
}

// temporary matches the collections that the server fills and then renames, for $out, convertToCapped and a rename between
// databases.
var temporary = regexp.MustCompile(`^(tmp\.agg_out\.[0-9a-f-]+$|tmp\w{5}\.(convertToCapped\.|renameCollection$))`)

// collectionState is the state of whole collections that a source offset stores. Release 0.2.0 ignores it.
type collectionState struct {
	Named   string            `json:"named,omitempty"`   // the setting collection, or everything
	Stale   map[string]string `json:"stale,omitempty"`   // why a topic differs from its collection
	Handled map[string]uint64 `json:"handled,omitempty"` // the last snapshot request for each
	Again   []recopy          `json:"again,omitempty"`   // are copied after the first copy and before the stream continues
	// ByTime is a token whose event may no longer be in the stream, because a collection was excluded. The server would reject
	// it.
	ByTime []byte `json:"by_time,omitempty"`
}

type recopy struct {
	Collection string `json:"collection"`
	Truncate   bool   `json:"truncate,omitempty"` // it is still to be written
}

func takes(named, collection string) bool {
	return !isSystem(collection) && !temporary.MatchString(collection) &&
		(named == everything || slices.Contains(strings.Split(named, ","), collection))
}

// changed makes the next source offset include the collection state.
func (s *source) changed() { s.offsetPending, s.noted = true, nil }

func (s *source) markStale(collection, why string) {
	if s.collectionState.Stale == nil {
		s.collectionState.Stale = map[string]string{}
	}
	if _, known := s.collectionState.Stale[collection]; !known && len(s.collectionState.Stale) >= maxStale {
		collection = everything
	}
	s.collectionState.Stale[collection] = why
	s.changed()
}

// notice handles an event that changes a collection without events for its documents. A dropped database has an event for each
// collection.
func (s *source) notice(kind string, e bson.Raw) {
	for side, why := range map[string]string{"ns": map[string]string{"drop": wasDropped, "rename": wasRenamed}[kind], "to": wasReplaced} {
		database, _ := e.Lookup(side, "db").StringValueOK()
		if collection, _ := e.Lookup(side, "coll").StringValueOK(); database == s.db.Name() && takes(s.collectionState.Named, collection) {
			s.task.Logger.Warn("collection has changed without events for its documents", "topic", topicOf(s.task.Config, collection), "kind", why)
			s.markStale(collection, why)
		}
	}
}

// compareNames schedules a copy of the collections that were added to the settings, and records those that were removed.
func (s *source) compareNames(ctx context.Context) error {
	before, now := s.collectionState.Named, everything
	if names := s.task.Config.List("collection"); names != nil {
		now = strings.Join(slices.Sorted(slices.Values(names)), ",")
	}
	if before == now {
		return nil
	}
	s.collectionState.Named = now
	if s.changed(); before == "" {
		return nil
	}
	if before == everything || slices.ContainsFunc(strings.Split(before, ","), func(name string) bool { return !takes(now, name) }) {
		s.collectionState.ByTime = s.at.Token
		if last := s.lastRead; last.Event.After(last.Write) { // the stream may no longer show that event
			s.lastRead.Write = last.Event
		}
		s.lastRead.Event = bson.Timestamp{}
	}
	all, err := s.collections(ctx)
	for _, name := range all {
		switch was, is := takes(before, name), takes(now, name); {
		case s.collectionState.Stale[name] != "":
		case was && !is:
			s.markStale(name, wasUnnamed)
		case is && !was && s.task.Config["startup.mode"] != "latest":
			s.copyAgain(name, false)
		}
	}
	for _, r := range slices.Clone(s.collectionState.Again) {
		if !takes(now, r.Collection) {
			s.cancelCopy(r.Collection)
		}
	}
	return err
}

// takeRequests carries out new snapshot requests. The initial copy satisfies all of them.
func (s *source) takeRequests(answered bool) {
	for _, key := range slices.Sorted(maps.Keys(s.task.Snapshots)) {
		request := s.task.Snapshots[key]
		if s.collectionState.Handled[key] == request.ID {
			continue
		}
		if s.collectionState.Handled == nil {
			s.collectionState.Handled = map[string]uint64{}
		}
		s.collectionState.Handled[key] = request.ID
		s.changed()
		switch name, ours := strings.CutPrefix(key, s.db.Name()+"."); {
		case answered:
		case ours && request.Dismiss:
			delete(s.collectionState.Stale, name)
			s.requested = append(s.requested, name)
		case ours && checkCollection(name) == nil && takes(s.collectionState.Named, name):
			s.copyAgain(name, request.Truncate || s.collectionState.Stale[name] != "")
			s.requested = append(s.requested, name)
		default:
			s.losses.Add(s.task.Now(), key, fmt.Sprintf("no snapshot is made of %q: name a collection of this connector as %s.COLLECTION",
				key, s.db.Name()))
		}
	}
}

func (s *source) copyAgain(collection string, truncate bool) {
	truncate = truncate || slices.Contains(s.collectionState.Again, recopy{collection, true})
	s.cancelCopy(collection)
	s.collectionState.Again = append(s.collectionState.Again, recopy{collection, truncate})
}

// cancelCopy discards a repeated copy and its progress.
func (s *source) cancelCopy(collection string) {
	s.collectionState.Again = slices.DeleteFunc(s.collectionState.Again, func(r recopy) bool { return r.Collection == collection })
	if !s.at.Copying && s.at.Collection == collection {
		s.at = progress{Token: s.at.Token}
	}
	s.changed()
}

// Warnings implements connect.Warner.
func (s *source) Warnings() []string {
	return s.addWarnings(s.losses.Warnings(s.task.Now()), slices.Sorted(maps.Keys(s.collectionState.Stale))...)
}

func (s *source) addWarnings(warnings []string, stale ...string) []string {
	for _, collection := range stale {
		name, why := s.task.Config["database"]+"."+collection, s.collectionState.Stale[collection]
		command := "millstream connect snapshot " + s.task.Connector + " "
		switch {
		case collection == everything:
			warnings = append(warnings, fmt.Sprintf("more than %d collections have changed without events, and the log names them: "+
				"make a snapshot of each, and run `%s'%s' --dismiss`", maxStale, command, name))
		case !takes(s.collectionState.Named, collection):
		case why == hasLeftOver:
			warnings = append(warnings, fmt.Sprintf("collection %s is copied again, but its topic takes no truncation, being compacted or "+
				"without envelopes, and keeps the documents that are gone: remove them downstream, and run `%s%s --dismiss`", name, command, name))
		default:
			warnings = append(warnings, fmt.Sprintf("collection %s %s: run `%s%s` to copy it again, or that with --dismiss",
				name, staleness[why], command, name))
		}
	}
	return warnings
}
