package router

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
)

// DocumentPath is where the OpenAPI document is served.
const DocumentPath = "/api/openapi.json"

//go:embed openapi.json
var head []byte

// document is the whole OpenAPI document, or one set's part of it.
type document struct {
	OpenAPI    string                                `json:"openapi"`
	Info       json.RawMessage                       `json:"info"`
	Security   json.RawMessage                       `json:"security"`
	Paths      map[string]map[string]json.RawMessage `json:"paths"`
	Components map[string]map[string]json.RawMessage `json:"components"`
	// Mounted lists the served patterns, which tests compare with Paths.
	Mounted []string `json:"x-mounted"`
}

// MountDocument adds the route that describes all sets, including those mounted later. The document is built on its first
// request.
func (d *Router) MountDocument() {
	made := sync.OnceValues(d.document)
	d.Mount(Set{OpenAPI: head, Routes: map[string]Route{"GET " + DocumentPath: func(c *Call) error {
		whole, err := made()
		if err != nil {
			return err
		}
		return c.JSON(http.StatusOK, whole)
	}}})
}

func (d *Router) document() (*document, error) {
	whole := &document{}
	if err := json.Unmarshal(head, whole); err != nil {
		return nil, err
	}
	whole.Paths, whole.Components = map[string]map[string]json.RawMessage{}, map[string]map[string]json.RawMessage{}
	for _, s := range d.sets {
		patterns := slices.Sorted(maps.Keys(s.Routes))
		whole.Mounted = append(whole.Mounted, patterns...)
		if err := whole.add(s.OpenAPI); err != nil {
			return nil, fmt.Errorf("describe %.60q: %w", patterns, err)
		}
	}
	slices.Sort(whole.Mounted)
	return whole, nil
}

func (d *document) add(text []byte) error {
	if text == nil {
		return nil
	}
	var part document
	if err := json.Unmarshal(text, &part); err != nil {
		return err
	}
	for _, item := range part.Paths {
		for method, operation := range item {
			item[method] = withDefault(operation)
		}
	}
	if err := join(d.Paths, part.Paths); err != nil {
		return err
	}
	return join(d.Components, part.Components)
}

// withDefault adds the default error response to an operation that has none. Anything but an operation stays unchanged.
func withDefault(text json.RawMessage) json.RawMessage {
	var operation, responses map[string]json.RawMessage
	if json.Unmarshal(text, &operation) != nil || json.Unmarshal(operation["responses"], &responses) != nil ||
		responses == nil || responses["default"] != nil {
		return text
	}
	responses["default"] = json.RawMessage(`{"$ref":"#/components/responses/Error"}`)
	operation["responses"] = AppendJSON(nil, responses)
	return AppendJSON(nil, operation)
}

func join(into, from map[string]map[string]json.RawMessage) error {
	for outer, entries := range from {
		if into[outer] == nil {
			into[outer] = map[string]json.RawMessage{}
		}
		for inner, v := range entries {
			if into[outer][inner] != nil {
				return fmt.Errorf("%s of %s is there twice", inner, outer)
			}
			into[outer][inner] = v
		}
	}
	return nil
}
