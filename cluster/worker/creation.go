package worker

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

// creationGroups returns the setting prefixes of Kafka Connect's topic creation groups (KIP-158).
func creationGroups(c connect.Config) (prefixes []string) {
	for _, name := range c.List(keyCreationGroups) {
		if name != "default" {
			prefixes = append(prefixes, "topic.creation."+name+".")
		}
	}
	return prefixes
}

func creationKeys(given connect.Config) (keys []connect.Key) {
	for _, prefix := range creationGroups(given) {
		keys = append(keys,
			connect.Key{Name: prefix + "include", Type: connect.List, Doc: "patterns of the topics of the group"},
			connect.Key{Name: prefix + "exclude", Type: connect.List, Doc: "patterns of topics that it leaves out"},
			connect.Key{Name: prefix + "partitions", Type: connect.Int, Min: -1, Max: placement.MaxPartitions, Doc: "partitions of its topics"},
			connect.Key{Name: prefix + "replication.factor", Type: connect.Int, Min: -1, Max: 1<<15 - 1, Doc: "replicas of its topics"},
			connect.Key{Name: prefix, Prefix: true, Doc: "further settings of its topics"})
	}
	return keys
}

// readCreation detects topic settings now that the cluster would reject at the first record.
func (s *setup) readCreation() {
	_, problems := connect.Settle(creationKeys(s.config), s.config)
	s.problems = append(s.problems, problems...)
	s.creation = s.creationOf(keyCreation)
	for _, prefix := range creationGroups(s.config) {
		include, exclude := s.patterns(prefix+"include"), s.patterns(prefix+"exclude")
		s.creation.Groups = append(s.creation.Groups, runner.CreationGroup{
			Creation: s.creationOf(prefix),
			Takes: func(topic string) bool {
				matches := func(p *regexp.Regexp) bool { return p.MatchString(topic) }
				return slices.ContainsFunc(include, matches) && !slices.ContainsFunc(exclude, matches)
			},
		})
	}
}

func (s *setup) patterns(key string) (all []*regexp.Regexp) {
	var budget pattern.Budget
	for _, text := range s.config.List(key) {
		p, err := budget.Whole(text)
		if err != nil {
			s.problemf(key, "has no regular expression: %v", err)
			return nil
		}
		all = append(all, p)
	}
	return all
}

// creationOf reads the settings with a prefix. They override those of the default group.
func (s *setup) creationOf(prefix string) runner.Creation {
	all := s.config.Below(keyCreation)
	maps.Copy(all, s.config.Below(prefix))
	c := runner.Creation{
		Partitions: max(0, all.Int("partitions")), Replicas: max(0, all.Int("replication.factor")), Settings: all,
		Never: !s.config.Bool(keyCreate),
	}
	maps.DeleteFunc(all, func(key, v string) bool {
		return v == "" || slices.Contains([]string{"partitions", "replication.factor", "include", "exclude"}, key)
	})
	settings := map[string]*string{}
	for key, v := range all {
		settings[key] = &v
	}
	if _, err := config.Parse(settings); err != nil {
		keys := slices.Sorted(maps.Keys(settings))
		named := slices.IndexFunc(keys, func(key string) bool { return strings.Contains(err.Error(), key) })
		s.problemf(prefix+keys[max(0, named)], "%v", err)
	}
	return c
}
