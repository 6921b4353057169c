package opensearch

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
)

// searchIDs is far below the hits that a server gives at once.
const searchIDs = 1000

// notRepeats checks actions whose IDs, made of topic, partition and offset, already exist. It returns those for which the server
// has a different document, as after the topic was recreated, with the topic's ID added to their IDs.
func (s *sink) notRepeats(ctx context.Context, taken []action) (others []action, err error) {
	byIndex := map[string][]action{}
	for _, a := range taken {
		byIndex[a.index] = append(byIndex[a.index], a)
	}
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		for some := range slices.Chunk(byIndex[index], searchIDs) {
			found, err := s.search(ctx, index, some)
			if err != nil {
				return nil, err
			}
			for _, a := range some {
				// A document that no search finds yet has just been written.
				same := func(stored map[string]any) bool { return holds(stored, a.document) }
				if found[a.id] != nil && !slices.ContainsFunc(found[a.id], same) {
					a.id, a.byPlace = shortened(a.id+"+"+s.topicID(a.place.Topic), maxIDBytes), false
					others = append(others, a)
				}
			}
		}
	}
	return others, nil
}

// holds ignores the fields that an ingest pipeline has added.
func holds(stored map[string]any, document []byte) bool {
	var sent map[string]any
	_ = json.Unmarshal(document, &sent) // it is an object; a number that is too large is left out
	for name, v := range sent {
		if !reflect.DeepEqual(stored[name], v) {
			return false
		}
	}
	return true
}

// search returns the documents with the given IDs; an alias may have several for one ID. If the server does not show them, search
// warns and returns none.
func (s *sink) search(ctx context.Context, index string, actions []action) (map[string][]map[string]any, error) {
	ids := make([]string, len(actions))
	for i, a := range actions {
		ids[i] = a.id
	}
	values, _ := json.Marshal(ids) // text cannot fail
	query := fmt.Appendf(nil, `{"size":%d,"query":{"ids":{"values":%s}}}`, 5*len(ids), values)
	address := s.server + "/" + url.PathEscape(index) + "/_search?allow_partial_search_results=false"
	a, err := s.client.Do(ctx, http.MethodPost, address, http.Header{"Content-Type": {"application/json"}}, query)
	var answer struct {
		Hits struct {
			Hits []struct {
				ID     string          `json:"_id"`
				Source json.RawMessage `json:"_source"`
			}
		}
	}
	hidden := a.Status == http.StatusForbidden
	switch {
	case err != nil:
		return nil, err
	case hidden:
	case !a.OK():
		return nil, failure(a)
	case json.Unmarshal(a.Body, &answer) != nil:
		return nil, errForeign
	}
	found := map[string][]map[string]any{}
	for _, hit := range answer.Hits.Hits {
		var stored map[string]any
		if _ = json.Unmarshal(hit.Source, &stored); stored == nil {
			hidden = true
		} else {
			found[hit.ID] = append(found[hit.ID], stored)
		}
	}
	if hidden {
		s.losses.Add(s.task.Now(), "hidden "+index, fmt.Sprintf("index %s has the ids of some records already and does not show their "+
			"documents, so they are left out as repeats, which is wrong if the topic was recreated: let the user read _source", index))
	}
	return found, nil
}

// topicID returns the ID that the topic has for this task attempt.
func (s *sink) topicID(topic string) string {
	if _, known := s.topicIDs[topic]; !known && s.task.Topic != nil {
		info, _ := s.task.Topic(topic)
		s.topicIDs[topic] = info.ID
	}
	return s.topicIDs[topic]
}
