package opensearch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// searchIDs is far below the hits that a server gives at once.
const searchIDs = 500

// notRepeats checks actions whose IDs, made of topic, partition and offset, already exist. It returns those for which the server
// has a different document, as after the topic was recreated, with longer IDs, and those that replace their document.
func (s *sink) notRepeats(ctx context.Context, taken []action) (others []action, err error) {
	byIndex := map[string][]action{}
	for _, a := range taken {
		byIndex[a.index] = append(byIndex[a.index], a)
	}
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		for some := range slices.Chunk(byIndex[index], searchIDs) {
			more, err := s.resolve(ctx, index, some)
			if err != nil {
				return nil, err
			}
			others = append(others, more...)
		}
	}
	return others, nil
}

// resolve is notRepeats for one search. A record that once got a longer ID leaves the document with the shorter one alone.
func (s *sink) resolve(ctx context.Context, index string, taken []action) (others []action, err error) {
	asked := slices.Clone(taken)
	for _, a := range taken {
		if s.rewrites(a) {
			asked = append(asked, s.renamed(a))
		}
	}
	found, err := s.find(ctx, index, asked)
	if err != nil {
		return nil, err
	}
	for _, a := range taken {
		if longer := s.renamed(a); s.rewrites(a) && found[longer.id] == nil {
			if !hasSame(found[a.id], parseDocument(a.document)) {
				s.losses.AddReplaced(s.task, "index "+index)
			}
			a.verb, a.byPlace = verbs[s.actions.method], false // also an equal one, since the mapping may be new
			others = append(others, a)
		} else if !s.isRepeat(a, found[a.id]) {
			s.losses.AddConflict(s.task, "index "+index)
			others = append(others, longer)
		}
	}
	return others, nil
}

// rewrites reports whether an action may replace the document with its ID. The method versioned promises to keep the documents of an
// earlier topic with the same name, so there the ID must have the topic's ID.
func (s *sink) rewrites(a action) bool {
	return s.MayReplace(s.task.Config, a.place) && s.actions.method != "create" && (s.actions.method != "versioned" || a.renamed)
}

func hasSame(stored []map[string]any, sent map[string]any) bool {
	return slices.ContainsFunc(stored, func(d map[string]any) bool { return sameValue(d, sent) })
}

// renamed adds the topic's ID to an action's ID, and the second time the record's digest, which no other record has.
func (s *sink) renamed(a action) action {
	suffix := "+" + s.topicID(a.place.Topic)
	if a.renamed {
		suffix, a.byPlace = "~"+a.digest, false
	}
	a.id, a.renamed = shortened(a.id+suffix, maxIDBytes), true
	return a
}

// isRepeat compares an action with the documents that have its ID. It warns unless the result is certain.
func (s *sink) isRepeat(a action, stored []map[string]any) bool {
	sent := parseDocument(a.document)
	switch {
	case len(stored) == 0:
		s.losses.Add(s.task.Now(), "hidden "+a.index, fmt.Sprintf("index %s has the ids of some records already and does not show their "+
			"documents, so they are left out as repeats, which is wrong after a start from an older snapshot or if the topic was recreated: "+
			"let the user read _source, and reset the offsets", a.index))
	case hasSame(stored, sent):
	case slices.ContainsFunc(stored, func(d map[string]any) bool { return holds(d, sent) }):
		s.losses.Add(s.task.Now(), "extended "+a.index, fmt.Sprintf("index %s has some records already with more fields, so they are left "+
			"out as repeats. That is right if an ingest pipeline adds fields. Otherwise write the topic to a new index", a.index))
	default:
		return false
	}
	return true
}

// parseDocument returns nil for anything but an object.
func parseDocument(text []byte) (document map[string]any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&document)
	return document
}

// holds ignores the fields that an ingest pipeline has added.
func holds(stored, sent map[string]any) bool {
	for name, v := range sent {
		if !sameValue(stored[name], v) {
			return false
		}
	}
	return true
}

// sameValue compares integers exactly, and other numbers as an ingest pipeline rounds them.
func sameValue(stored, sent any) bool {
	switch a := stored.(type) {
	case map[string]any:
		b, ok := sent.(map[string]any)
		return ok && maps.EqualFunc(a, b, sameValue)
	case []any:
		b, ok := sent.([]any)
		return ok && slices.EqualFunc(a, b, sameValue)
	case json.Number:
		b, _ := sent.(json.Number)
		x, errA := a.Float64()
		y, errB := b.Float64()
		return a == b || errA == nil && errB == nil && x == y && strings.ContainsAny(string(a+b), ".eE")
	}
	return stored == sent
}

// documentsByID may have several documents for an ID of an alias.
type documentsByID map[string][]map[string]any

// find returns the documents with the actions' IDs that the server shows. A search misses those since the last refresh. A multi-get does
// not, but needs the permission for the index behind an alias.
func (s *sink) find(ctx context.Context, index string, actions []action) (documentsByID, error) {
	type object = map[string]any
	found, ids := documentsByID{}, make([]string, len(actions))
	for i, a := range actions {
		ids[i] = a.id
	}
	search := object{"size": 5 * len(ids), "query": object{"ids": object{"values": ids}}}
	err := s.read(ctx, index, "_search?allow_partial_search_results=false", search, found)
	var missing []object
	for _, a := range actions {
		if found[a.id] == nil {
			missing = append(missing, object{"_index": a.takenIn, "_id": a.id})
		}
	}
	if err != nil || missing == nil {
		return found, err
	}
	return found, s.read(ctx, index, "_mget", object{"docs": missing}, found)
}

// read adds the documents of a search or a multi-get to found.
func (s *sink) read(ctx context.Context, index, endpoint string, request any, found documentsByID) error {
	query, _ := json.Marshal(request) // numbers and text cannot fail
	address := s.server + "/" + url.PathEscape(index) + "/" + endpoint
	a, err := s.client.Do(ctx, http.MethodPost, address, http.Header{"Content-Type": {"application/json"}}, query)
	type hit struct {
		ID     string          `json:"_id"`
		Source json.RawMessage `json:"_source"`
	}
	var answer struct {
		Hits struct{ Hits []hit }
		Docs []hit
	}
	switch {
	case err != nil, a.Status == http.StatusForbidden:
		return err
	case !a.OK():
		return failure(a)
	case json.Unmarshal(a.Body, &answer) != nil:
		return errForeign
	}
	for _, h := range slices.Concat(answer.Hits.Hits, answer.Docs) {
		if stored := parseDocument(h.Source); stored != nil {
			found[h.ID] = append(found[h.ID], stored)
		}
	}
	return nil
}

// topicID returns the ID that the topic has for this task attempt.
func (s *sink) topicID(topic string) string {
	if _, known := s.topicIDs[topic]; !known && s.task.Topic != nil {
		info, _ := s.task.Topic(topic)
		s.topicIDs[topic] = info.ID
	}
	return s.topicIDs[topic]
}
