package plan

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
)

// JSONVersion is the Version of the descriptions that this build writes. It increases when a reader of the previous version would
// misinterpret a description, but not for a field that such a reader can ignore.
const JSONVersion = 1

// Describe returns the description of a graph, without its code.
func Describe(g *Graph) GraphJSON { return describe(g) }

// ParseJSON parses a UTF-8 description for Compare. Error: fault.InvalidRequest.
func ParseJSON(text []byte) (GraphJSON, error) {
	var g GraphJSON
	err := json.Unmarshal(text, &g)
	var syntax *json.SyntaxError
	var mistyped *json.UnmarshalTypeError
	line := func(offset int64) int {
		return 1 + bytes.Count(text[:min(max(offset-1, 0), int64(len(text)))], []byte("\n"))
	}
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return GraphJSON{}, noDescription("it is empty")
	case errors.As(err, &syntax):
		return GraphJSON{}, noDescription("line %d is not JSON: %v", line(syntax.Offset), err)
	case g.Version > JSONVersion:
		return GraphJSON{}, fault.New(fault.InvalidRequest, "the description has version %d, and this build knows %d", g.Version, JSONVersion).
			WithHint("compare it with a newer build")
	case errors.As(err, &mistyped):
		return GraphJSON{}, noDescription("line %d has a JSON %s where a description has none", line(mistyped.Offset), mistyped.Value)
	case err != nil:
		return GraphJSON{}, noDescription("%v", err)
	case g.App == "" || len(g.Subs) == 0:
		return GraphJSON{}, noDescription(`it has no "app", or no "subtopologies"`)
	case g.Version < 1:
		return GraphJSON{}, fault.New(fault.InvalidRequest, "the description is of an earlier build, and does not say what its stores mean").
			WithHint("build the program with this version of Millstream, and have it print Topology.JSON")
	}
	return g, g.check()
}

// check rejects a description that no graph would produce.
func (g GraphJSON) check() error {
	stores := map[string]bool{}
	for i, sub := range g.Subs {
		if sub.ID != i || len(sub.Nodes) == 0 {
			return noDescription("sub-topology %d is missing, or has no nodes", i)
		}
		for _, s := range sub.Stores {
			if s.Name == "" || s.Form == "" || stores[s.Name] {
				return noDescription("store %q is there twice, or has no name or no form", s.Name)
			}
			stores[s.Name] = true
		}
	}
	return nil
}

func noDescription(format string, args ...any) error {
	return fault.New(fault.InvalidRequest, format, args...).
		WithHint("save what Topology.JSON returns, or what `millstream app topology NAME --format json` prints, and nothing else")
}
