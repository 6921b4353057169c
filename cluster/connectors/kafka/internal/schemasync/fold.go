package schemasync

import (
	"encoding/json"
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

// fold is the state that the records of another registry's topic produce. Package schema applies them. The fold adds what that
// ignores or forgets: unsupported fields, deleted keys, and the IDs of deleted schemas.
type fold struct {
	registry *schema.Registry
	keys     map[rowKey]keyState
	highest  schema.ID
	bytes    int64
	skipped  omissions // of records that have no key
}

type rowKey struct {
	kind string
	place
}

type keyState struct {
	bytes   int // 0 after a tombstone
	omitted []omission
	meaning *meaning // of a version in a context
}

// The kinds of records that are copied.
const (
	kindSchema = "SCHEMA"
	kindConfig = "CONFIG"
)

// mostSkipped bounds the names of skipped records.
const mostSkipped = 1000

func newFold() *fold {
	return &fold{registry: schema.New(nil), keys: map[rowKey]keyState{}, skipped: omissions{}}
}

func (f *fold) apply(r *record.Record) {
	var key struct {
		Kind    string `json:"keytype"`
		Subject string
		Version schema.Number
		Seq     *record.Offset
	}
	var value struct {
		schema.Schema
		ID, HighestID schema.ID
		extras
	}
	err := json.Unmarshal(r.Key, &key)
	switch key.Kind {
	case kindSchema, kindConfig, "DELETE_SUBJECT", "CLEAR_SUBJECT":
	case "NOOP": // Millstream's keeps the ID of a deleted schema
		if json.Unmarshal(r.Value, &value) == nil {
			f.highest = max(f.highest, value.HighestID)
		}
		return
	case "MODE", "CONTEXT":
		return
	case "":
		f.skip(omitMalformed, fmt.Sprint("offset ", r.Offset))
		return
	default:
		f.skip(omitUnknownRow, fmt.Sprintf("%.40q", key.Kind))
		return
	}
	if err == nil && r.Value != nil {
		err = json.Unmarshal(r.Value, &value)
	}
	// Redpanda's writers name the offset that they expect. One that gets another has lost, and tries again with the next ID.
	lostRace := key.Seq != nil && *key.Seq != r.Offset && r.Value != nil
	state := keyState{bytes: len(r.Value), omitted: value.omitted()}
	switch {
	case err != nil || lostRace:
	case inContext(key.Subject):
		state = keyState{bytes: min(1, state.bytes), omitted: []omission{omitContext}}
		if key.Kind == kindSchema && r.Value != nil {
			state.meaning = new(meaningOf(value.ID, value.Schema))
		}
		f.set(rowKey{key.Kind, place{key.Subject, key.Version}}, state)
		return
	case f.registry.Apply(schema.Row{Key: r.Key, Value: r.Value}) == nil:
		f.set(rowKey{key.Kind, place{key.Subject, key.Version}}, state)
		if key.Kind == kindSchema {
			f.highest = max(f.highest, value.ID)
		}
		return
	}
	f.skip(omitMalformed, fmt.Sprint("offset ", r.Offset))
}

func (f *fold) set(key rowKey, to keyState) {
	was, known := f.keys[key]
	if !known {
		f.bytes += int64(len(key.subject))
	}
	f.bytes += int64(to.bytes - was.bytes)
	f.keys[key] = to
}

func (f *fold) skip(kind omission, name string) {
	if len(f.skipped[kind]) < mostSkipped {
		f.skipped.add(kind, name)
	}
}

func (f *fold) hasTombstone(v schema.Version) bool {
	state, known := f.keys[rowKey{kindSchema, placeOf(v)}]
	return known && state.bytes == 0
}

// content has no origin and no position.
func (f *fold) content() *content {
	c := &content{omitted: omissions{}}
	c.Versions, c.Highest = f.registry.Versions("", schema.AlsoDeleted), f.highest
	c.Levels = map[string]schema.Level{}
	f.addLevel(c, schema.Global)
	for key, state := range f.keys {
		if state.bytes > 0 {
			c.omitted.addSubject(key.subject, state.omitted...)
		}
		if state.meaning != nil {
			c.inContexts = append(c.inContexts, contextVersion{key.subject, *state.meaning})
		}
		if (key.kind == kindConfig || state.bytes > 0) && !inContext(key.subject) {
			f.addLevel(c, key.subject)
		}
	}
	for kind, names := range f.skipped {
		for name := range names {
			c.omitted.add(kind, name)
		}
	}
	return c
}

func (f *fold) addLevel(c *content, subject string) {
	switch level, err := f.registry.OwnLevel(subject); {
	case err != nil:
		c.Levels[subject] = ""
	case isLevel(level):
		c.Levels[subject] = level
	default:
		c.omitted.addSubject(subject, omitSetting)
	}
}
