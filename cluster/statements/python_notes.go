package statements

// The Python package adds notes to a state: see its _notes.py and _placeholders.py. They are a tree like the JSON, in which a key with a
// dot leads to a field or an item. They have the secrets in plain text, which must not reach a view's topic, since that has other ACLs.
// The JSON has stars in a secret's place, except between an edit that writes a new secret there and the actor's next message:
//
//	{"pins":["new"],"$millstream":{".pins":{".0":{"secret":"old"}}}}  →  {"pins":["**********"]}

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

const (
	notesKey, wrappedKey = "$millstream", "$value"
	secretStars          = `"**********"`
)

// withoutPythonNotes returns a state's JSON without its notes, and with stars wherever they name a secret.
func withoutPythonNotes(state []byte) ([]byte, error) {
	if !bytes.Contains(state, []byte(`"`+notesKey+`"`)) {
		return state, nil
	}
	var fields map[string]json.RawMessage
	isObject := json.Unmarshal(state, &fields) == nil
	notes := fields[notesKey]
	if !isObject || !bytes.HasPrefix(notes, []byte("{")) {
		return state, nil
	}
	delete(fields, notesKey)
	plain, isWrapped := fields[wrappedKey]
	var err error
	if !isWrapped || len(fields) > 1 {
		if plain, err = marshalUnescaped(fields); err != nil {
			return nil, err
		}
	}
	if !bytes.Contains(notes, []byte(`"secret`)) {
		return plain, nil
	}
	var tree map[string]any
	decoder := json.NewDecoder(bytes.NewReader(notes))
	decoder.UseNumber() // an attribute may be too large for a float
	if err := decoder.Decode(&tree); err != nil {
		return nil, err
	}
	root := secretPlacesOf(tree)
	return root.conceal(plain, []*secretPlaces{root})
}

// marshalUnescaped leaves <, > and & alone, because a VARCHAR column shows the JSON of a field as it is.
func marshalUnescaped(v any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return bytes.TrimSpace(text.Bytes()), err
}

// secretPlaces is what the notes of a value say about secrets.
type secretPlaces struct {
	isSecret bool
	parts    map[string]*secretPlaces // by key or index
	same     []any                    // the steps to the first place of a shared object; only that has the notes of its parts
}

func secretPlacesOf(notes map[string]any) *secretPlaces {
	// An attribute that is no field is stored in its note, with notes of its own. An edit replaces it with a key of the JSON.
	attribute, _ := notes["value"].(map[string]any)
	if own, ok := attribute[notesKey].(map[string]any); ok {
		return secretPlacesOf(own)
	}
	_, isText := notes["secret"]
	_, isBytes := notes["secret_bytes"]
	p := &secretPlaces{isSecret: isText || isBytes, parts: map[string]*secretPlaces{}}
	p.same, _ = notes["same"].([]any)
	for step, note := range notes {
		key, isStep := strings.CutPrefix(step, ".")
		if below, ok := note.(map[string]any); ok && isStep {
			p.parts[key] = secretPlacesOf(below)
		}
	}
	return p
}

// follow returns nil if the steps lead to no notes.
func (p *secretPlaces) follow(steps []any) *secretPlaces {
	for _, step := range steps {
		text, _ := step.(string)
		if p = p.parts[strings.TrimPrefix(text, ".")]; p == nil {
			return nil
		}
	}
	return p
}

// conceal returns a part of the state whose notes are p, with stars for its secrets. here has the notes that apply to that part.
// A part without an edited secret keeps its bytes, and so the order of its keys.
func (p *secretPlaces) conceal(value json.RawMessage, here []*secretPlaces) (json.RawMessage, error) {
	if len(here) == 0 || string(value) == "null" {
		return value, nil
	}
	for i := 0; i < len(here); i++ {
		if here[i].isSecret {
			return json.RawMessage(secretStars), nil
		}
		if first := p.follow(here[i].same); here[i].same != nil && first != nil && !slices.Contains(here, first) {
			here = append(here, first)
		}
	}
	hasChanged := false
	concealPart := func(key string, part json.RawMessage) (json.RawMessage, error) {
		var below []*secretPlaces
		for _, notes := range here {
			if found := notes.parts[key]; found != nil {
				below = append(below, found)
			}
		}
		concealed, err := p.conceal(part, below)
		hasChanged = hasChanged || !bytes.Equal(concealed, part)
		return concealed, err
	}
	var (
		fields map[string]json.RawMessage
		items  []json.RawMessage
		parsed any
		err    error
	)
	if json.Unmarshal(value, &fields) == nil {
		parsed = fields
	} else if json.Unmarshal(value, &items) == nil {
		parsed = items
	}
	for key, field := range fields {
		if fields[key], err = concealPart(key, field); err != nil {
			return nil, err
		}
	}
	for i, item := range items {
		if items[i], err = concealPart(strconv.Itoa(i), item); err != nil {
			return nil, err
		}
	}
	if !hasChanged {
		return value, nil
	}
	return marshalUnescaped(parsed)
}
