package transform

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// test is a predicate with its settings.
type test func(*connect.Record) bool

type predicate struct {
	name string
	keys []connect.Key
	new  func(connect.Config) (test, []connect.Problem)
}

var predicateType = connect.Key{Name: "type", Required: true, Doc: "HasHeaderKey, RecordIsTombstone or TopicNameMatches"}

var predicates = []predicate{
	{"HasHeaderKey", []connect.Key{{Name: "name", Required: true, Doc: "the name of the header"}}, hasHeaderKey},
	{"RecordIsTombstone", nil, recordIsTombstone},
	{"TopicNameMatches", []connect.Key{{Name: "pattern", Required: true, Doc: "a regular expression for the whole name"}}, topicNameMatches},
}

func findPredicate(name string) (predicate, bool) {
	name = strings.TrimPrefix(strings.TrimSpace(name), kafkaPackage+"predicates.")
	for _, p := range predicates {
		if p.name == name {
			return p, true
		}
	}
	return predicate{}, false
}

// testsTopic reports whether the predicate of an alias has one result for all records of a topic.
func testsTopic(c connect.Config, alias string) bool {
	p, _ := findPredicate(c["predicates."+strings.TrimSpace(alias)+".type"])
	return p.name == "TopicNameMatches"
}

// newTests has an entry for each alias, also for one with problems.
func newTests(c connect.Config) (map[string]test, []connect.Problem) {
	tests := map[string]test{}
	names, problems := aliases(c, "predicates")
	for _, alias := range names {
		prefix := "predicates." + alias + "."
		t, more := newTest(c.Below(prefix))
		tests[alias] = t
		problems = append(problems, below(prefix, more)...)
	}
	return tests, problems
}

func newTest(c connect.Config) (test, []connect.Problem) {
	kind, ok := findPredicate(c["type"])
	if !ok {
		return nil, connect.Problemf("type", "takes %s", predicateType.Doc)
	}
	c, problems := connect.Settle(kind.keys, c)
	if len(problems) > 0 {
		return nil, problems
	}
	return kind.new(c)
}

func hasHeaderKey(c connect.Config) (test, []connect.Problem) {
	name := strings.TrimSpace(c["name"])
	return func(r *connect.Record) bool {
		return slices.ContainsFunc(r.Headers, func(h record.Header) bool { return h.Key == name })
	}, nil
}

func recordIsTombstone(connect.Config) (test, []connect.Problem) {
	return func(r *connect.Record) bool { return r.Value.Tree == nil }, nil
}

func topicNameMatches(c connect.Config) (test, []connect.Problem) {
	matches, err := compileWhole(strings.TrimSpace(c["pattern"]))
	if err != nil {
		return nil, connect.Problemf("pattern", "%v", err)
	}
	return func(r *connect.Record) bool { return matches(r.Topic) }, nil
}
