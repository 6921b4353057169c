package kafka

import (
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

var (
	topicName  = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)
	prefixForm = regexp.MustCompile(`^[a-zA-Z0-9._-]{0,99}[._-]$`)
)

// selection holds the topics and groups to mirror.
type selection struct {
	listed                 []string
	topics, exclude        *regexp.Regexp // nil matches nothing
	groups, groupsExcluded *regexp.Regexp
	prefix                 string
}

func newSelection(c connect.Config) (selection, []connect.Problem) {
	s := selection{listed: c.List("source.topics"), prefix: c["topic.prefix"]}
	var problems []connect.Problem
	whole := func(key string) *regexp.Regexp {
		if c[key] == "" {
			return nil
		}
		re, err := new(pattern.Budget).Whole(c[key])
		if err != nil {
			problems = append(problems, connect.Problem{Key: key, Message: err.Error()})
		}
		return re
	}
	s.topics, s.exclude = whole("source.topics.regex"), whole("source.topics.exclude")
	s.groups, s.groupsExcluded = whole("groups.regex"), whole("groups.exclude")
	if (len(s.listed) == 0) == (c["source.topics.regex"] == "") {
		problems = append(problems, connect.Problem{Key: "source.topics", Message: "is needed, or source.topics.regex, but not both"})
	}
	if s.prefix != "" && !prefixForm.MatchString(s.prefix) {
		return s, append(problems, connect.Problem{Key: "topic.prefix", Message: `takes letters and digits and ends in . _ or -, as "east."`})
	}
	for _, topic := range s.listed {
		if !topicName.MatchString(s.prefix + topic) {
			return s, append(problems, connect.Problemf("source.topics",
				"%.100q is not a valid name of a topic, or too long with the prefix; a pattern belongs into source.topics.regex", topic)...)
		}
	}
	return s, problems
}

func matches(re *regexp.Regexp, name string) bool { return re != nil && re.MatchString(name) }

// hasTopic excludes from a pattern the topics that already contain the prefix. Otherwise two mirrors would copy each other's
// topics under ever longer names.
func (s selection) hasTopic(name string) bool {
	if s.topics == nil {
		return slices.Contains(s.listed, name)
	}
	for _, before := range []string{".", "_", "-"} {
		if s.prefix != "" && strings.Contains(before+name, before+s.prefix) {
			return false
		}
	}
	return matches(s.topics, name) && !matches(s.exclude, name) && topicName.MatchString(s.prefix+name)
}

func (s selection) hasGroup(name string) bool {
	return matches(s.groups, name) && !matches(s.groupsExcluded, name)
}
