package lint

import (
	"strconv"
	"testing"
)

// Goal: "door" and a node's "member" are caught in prose, and names and members of groups are not. Method: one literal at a time.
func TestNegativeControlOldWords(t *testing.T) {
	const product, groups = "cluster/a.go", "cluster/groups.go"
	for _, c := range []struct{ file, text, want string }{
		{product, "address of the Kafka door; empty closes it", "kafka-door"},
		{product, "Doors need attention", "doors-need"},
		{product, "the member is down", "the-member-is"},
		{product, "address for other members", "other-members"},
		{product, "look at the member's output.", "the-member-output"},
		{product, "start a member.", "a-member"},
		{product, "group %q: the member is starting", "member-is-starting"},
		{groups, "it is not up on this member", "this-member"},
		{groups, "a member at the door", "the-door"},
		{groups, "stop the other members", ""},
		{product, "stop the other members of that group", ""},
		{product, "the members of an object", ""},
		{product, "door", ""},
		{product, "use --door or --members, member.key, or GET /members/{member}; remember the membership", ""},
		{"cluster/a_test.go", "the door is closed", ""},
		{"cluster/clustertest/a.go", "the door is closed", ""},
	} {
		var got string
		for _, f := range oldWords(parsed(t, c.file, "package p; const text = "+strconv.Quote(c.text))[0]) {
			got += f.subject
		}
		if got != c.want {
			t.Errorf("%q in %s: found %q, want %q", c.text, c.file, got, c.want)
		}
	}
}

// Goal: the same holds in files that are not Go, where comments and code do not count. Method: one line at a time.
func TestNegativeControlOldWordsInText(t *testing.T) {
	const page = "cluster/gateway/http/console/page/a.js"
	for line, want := range map[string]int{
		`h('p', 'No member answers.');`:    1,
		"return `The ${name} door is off`": 1,
		`"summary": "Stop this member",`:   1,
		"return `Node ${a ?? member} is`":  0,
		`['Runs on', 'member', t.member]`:  0,
		`// 'the door is closed'`:          0,
	} {
		if found := oldWordsInText(page, line); len(found) != want {
			t.Errorf("%s: found %v", line, found)
		}
	}
	if !hasUserText(page) || hasUserText("cluster/client/python/tests/a.py") {
		t.Error("the rule reads the wrong files")
	}
}
