package statements

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// identity is what another cluster needs to recognize a query. It is the label of the query's offsets, which a mirror copies. Its parts
// are digests that depend neither on the query's number nor on the spelling of its statement. The zero value is an unknown identity.
type identity struct {
	state  string // queries with the same one can take over each other's state and topic, as in canFollow
	plan   string // those with the same one also compute the same rows
	output string // of the topic's name
}

func (id identity) label() string { return id.state + "." + id.plan + "." + id.output }

func factsDigest(facts ...any) string {
	text, _ := json.Marshal(facts) // plain values always have one
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

func (q *query) identity() identity {
	s := q.Sink
	return identity{
		state: factsDigest(q.Planner, q.Materialized, q.State, s.Table, s.KeyFormat, s.ValueFormat, s.WindowMs),
		plan:  factsDigest(q.portablePlan()), output: factsDigest(s.Topic),
	}
}

// portablePlan returns the stored plan without what differs between two clusters that run the same statement.
func (q *query) portablePlan() any {
	var described any = []any{q.Statement, q.Revision, q.Inputs}
	if q.Planner == relationalPlanner {
		if plan, err := q.inflated(); err == nil && plan.Sink != nil {
			plan.Sink.Topic, described = "", plan
		}
	}
	text, _ := json.Marshal(described) // it was stored as JSON
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.UseNumber()
	var tree any
	_ = decoder.Decode(&tree)
	dropLocalFields(tree)
	return tree
}

// mayCall returns the user-defined functions that a query's plan names. Its identity cannot cover their code.
func (q *query) mayCall(functions []expr.Function) (names []string) {
	text, _ := json.Marshal(q.portablePlan()) // it was decoded from JSON
	for _, f := range functions {
		// A relational plan has the name of a call as an object. An earlier one has the statement.
		call := regexp.MustCompile(fmt.Sprintf(`(?i)"text":"%s"|(\b|\\[nt])%[1]s[^\w,]*\(`, regexp.QuoteMeta(f.Name())))
		if call.Match(text) && !slices.Contains(names, f.Name()) {
			names = append(names, f.Name())
		}
	}
	return names
}

// dropLocalFields removes positions in the statement, and what describes a source's topic instead of its declaration.
func dropLocalFields(tree any) {
	switch tree := tree.(type) {
	case []any:
		for _, child := range tree {
			dropLocalFields(child)
		}
	case map[string]any:
		for _, name := range []string{"at", "partitions", "replicas", "hashed"} {
			delete(tree, name)
		}
		for _, child := range tree {
			dropLocalFields(child)
		}
	}
}

// identityOf returns what the labels of a group's offsets agree on. An offset has none if release 0.3.0 has committed it, or if a
// mirror has moved it to the end of its copy. The others then vouch for it, since an application keeps its state and its topic for life.
func identityOf(offsets []client.GroupOffset) (id identity) {
	const mixed = "mixed"
	agree := func(known *string, part string) {
		if *known != "" && *known != part {
			part = mixed
		}
		*known = part
	}
	for _, o := range offsets {
		if parts := strings.Split(host.ReadLabel(o.Metadata), "."); len(parts) >= 3 {
			agree(&id.state, parts[0])
			agree(&id.plan, parts[1])
			agree(&id.output, parts[2])
		}
	}
	return id
}
