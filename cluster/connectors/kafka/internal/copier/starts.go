package copier

// What the other cluster had deleted before the mirror was asked for a topic is no loss, and what it deletes later is. A partition's first
// examination may come too late to tell the two apart. So the source offset start/TOPIC says where the logs started, before the copy is
// created:
//
//	the topic is                                          its partitions started
//	selected for the first time, or deleted here          where they start now
//	new in the other cluster, as after a pause            at 0
//
// A partition that is added later started at 0 too. A topic that the mirror's user is allowed to see only later looks like a new one. One
// case can be told: the user was denied everything a moment ago, and a new topic would hardly have lost records so soon. Since it
// may have, a warning names it.

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	startsPrefix = "start/"
	// selectionName has a digest of the settings by which topics were last selected. No topic has such a name.
	selectionName = startsPrefix + "*"
	// deniedName is present while no topic is listed and the mirror's user is denied some. It has a recent time in which that was so.
	deniedName = startsPrefix + "*denied"
	// deniedTime is how long that time counts as recent. It is stored again after half as long.
	deniedTime = 2 * time.Minute
	// guessShown is how long a topic is named that was taken for a denied one.
	guessShown = time.Hour
	// unknownStart is that of a partition which the other cluster did not report.
	unknownStart record.Offset = -1
	// noCopy is the TopicID of starts that belong to no copy, present or future.
	noCopy = "none"
)

// topicStarts is the note of start/TOPIC.
type topicStarts struct {
	TopicID string          `json:"topic_id,omitempty"` // of the local topic; empty until that is created
	Offsets []record.Offset `json:"offsets,omitempty"`  // by partition; 0 beyond the last
	Grouped int             `json:"grouped,omitempty"`  // how many partitions have had their groups copied
	// GuessedMs is when the topic was taken for one that had been denied, if it had lost records by then.
	GuessedMs int64 `json:"guessed_ms,omitempty"`
}

func storedStarts(stored map[string]connect.Position, topic string) (s topicStarts, found bool) {
	found = json.Unmarshal([]byte(stored[startsPrefix+topic].Note), &s) == nil
	return s, found
}

// startNotes decodes each topic's note once, since a note has an offset for each partition.
type startNotes struct {
	stored  map[string]connect.Position
	decoded map[string]*topicStarts // nil: the topic has no note
}

func newStartNotes(stored map[string]connect.Position) startNotes {
	return startNotes{stored, map[string]*topicStarts{}}
}

// of returns nil if a topic has no note.
func (n startNotes) of(topic string) *topicStarts {
	starts, isDecoded := n.decoded[topic]
	if !isDecoded {
		if s, found := storedStarts(n.stored, topic); found {
			starts = &s
		}
		n.decoded[topic] = starts
	}
	return starts
}

func (s topicStarts) note() string {
	note, _ := json.Marshal(s) // numbers and text cannot fail
	return string(note)
}

func (s topicStarts) of(p mirror.Partition) record.Offset {
	switch {
	case s.TopicID != "" && s.TopicID != p.ID.String():
		return unknownStart
	case int(p.Number) >= len(s.Offsets):
		return 0
	}
	return s.Offsets[p.Number]
}

// readStartNotes follows an examination, for the copies without records. Where no start was stored, the present one is the first that the
// mirror sees.
func readStartNotes(ctx context.Context, env *site.Env, all []*subject) {
	empty := undecided(all, func(s *subject) bool { return s.here.End <= max(s.here.Start, s.skippedTo) })
	if len(empty) == 0 {
		return
	}
	stored, err := env.Target.Offsets.Stored(ctx)
	notes := newStartNotes(stored)
	for _, s := range empty {
		if s.here.Err, s.ungrouped = err, notes.lacksGroups(s.local); s.begun || s.here.End > 0 {
			continue
		}
		s.firstStart = s.there.Start
		if starts := notes.of(s.local.Topic); starts != nil && starts.of(s.local) >= 0 {
			s.firstStart = starts.of(s.local)
		}
	}
}

// Starts stores where the other cluster's logs start. It belongs to the task that creates the copies, and is not safe for concurrent use.
type Starts struct {
	env       *site.Env
	selection string
	stored    map[string]connect.Position
	counter   uint64 // the Position.At of the last request
}

// NewStarts does no I/O.
func NewStarts(env *site.Env) *Starts {
	c := env.Task.Config
	selection := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", c["source.topics"], c["source.topics.regex"], c["source.topics.exclude"]))
	s := &Starts{env: env, selection: fmt.Sprintf("%x", selection[:16]), stored: map[string]connect.Position{}}
	for where, p := range env.Stored {
		if strings.HasPrefix(where, startsPrefix) {
			s.stored[where], s.counter = p, max(s.counter, p.At[0])
		}
	}
	return s
}

// Remember takes all selected topics of the other cluster, before copies of them are created. It returns when their starts are durable.
// The error is that of site.Env.Store.
func (s *Starts) Remember(ctx context.Context, selected map[string]site.Topic) error {
	notes := map[string]string{}
	var unread []string
	guessed := map[string]bool{}
	wasWatching, wasDenied := s.stored[selectionName].Note == s.selection, s.wasDeniedWithin(deniedTime)
	for name, there := range selected {
		starts, seen := storedStarts(s.stored, name)
		here, exists := s.env.Target.Logs.Topic(name)
		switch awaitsCopy := seen && starts.TopicID == ""; {
		case there.Missing() && !exists:
			notes[startsPrefix+name] = ""
		case exists && awaitsCopy:
			starts.TopicID = here.ID.String()
			notes[startsPrefix+name] = starts.note()
		case !seen && (exists || there.Err != nil):
			notes[startsPrefix+name] = topicStarts{TopicID: noCopy}.note()
		case exists || awaitsCopy || there.Err != nil:
		case !seen && wasWatching && !wasDenied:
			notes[startsPrefix+name] = topicStarts{}.note()
		default:
			unread, guessed[name] = append(unread, name), !seen && wasWatching
		}
	}
	s.readStarts(ctx, site.Listing{Topics: selected}, unread, guessed, notes)
	for where := range s.stored {
		name := strings.TrimPrefix(where, startsPrefix)
		if _, isSelected := selected[name]; !isSelected && where != selectionName && where != deniedName {
			if _, exists := s.env.Target.Logs.Topic(name); !exists {
				notes[where] = ""
			}
		}
	}
	if err := s.store(ctx, notes); err != nil {
		return err
	}
	last := map[string]string{selectionName: s.selection} // they make a topic without a note count as new
	if len(selected) > 0 || !site.HidesTopics(ctx, s.env.Source) {
		last[deniedName] = ""
	} else if !s.wasDeniedWithin(deniedTime / 2) {
		last[deniedName] = s.env.Task.Now().UTC().Format(time.RFC3339)
	}
	return s.store(ctx, last)
}

func (s *Starts) wasDeniedWithin(d time.Duration) bool {
	at, err := time.Parse(time.RFC3339, s.stored[deniedName].Note)
	return err == nil && s.env.Task.Now().Sub(at) < d
}

func (s *Starts) readStarts(ctx context.Context, l site.Listing, topics []string, guessed map[string]bool, notes map[string]string) {
	var parts []mirror.Partition
	for _, name := range topics {
		for n := range l.Topics[name].Partitions {
			parts = append(parts, mirror.Partition{Topic: name, Number: record.Partition(n)})
		}
	}
	starts := map[string][]record.Offset{}
	for i, o := range l.Offsets(ctx, s.env.Source, parts) {
		if o.Err != nil {
			o.Start = unknownStart
		}
		starts[parts[i].Topic] = append(starts[parts[i].Topic], o.Start)
	}
	for name, offsets := range starts {
		t := topicStarts{Offsets: offsets}
		if guessed[name] && slices.Max(offsets) > 0 {
			t.GuessedMs = s.env.Task.Now().UnixMilli()
		}
		notes[startsPrefix+name] = t.note()
	}
}

// Guessed returns the topics whose deleted records were lately not counted as missed, although the topic may have been new.
func (s *Starts) Guessed() (topics []string) {
	for where, p := range s.stored {
		if !strings.Contains(p.Note, "guessed_ms") { // spares decoding all notes at each refresh
			continue
		}
		name := strings.TrimPrefix(where, startsPrefix)
		if t, _ := storedStarts(s.stored, name); s.env.Task.Now().Sub(time.UnixMilli(t.GuessedMs)) < guessShown {
			topics = append(topics, name)
		}
	}
	return topics
}

// store writes the notes that differ. An empty one deletes its source offset.
func (s *Starts) store(ctx context.Context, notes map[string]string) error {
	maps.DeleteFunc(notes, func(where, note string) bool { return s.stored[where].Note == note })
	for some := range slices.Chunk(slices.Sorted(maps.Keys(notes)), storedTogether) {
		s.counter++
		positions := make([]connect.Position, len(some))
		for i, where := range some {
			positions[i] = connect.Position{Where: where, At: connect.Mark{s.counter}, Note: notes[where], Gone: notes[where] == ""}
		}
		if err := s.env.Store(ctx, positions...); err != nil {
			return fmt.Errorf("store where the other cluster's logs start: %w", err)
		}
		for _, p := range positions {
			if s.stored[p.Where] = p; p.Gone {
				delete(s.stored, p.Where)
			}
		}
	}
	return nil
}
