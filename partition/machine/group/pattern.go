package group

import (
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxPatternSize = 16 << 10    // in bytes, and with repetitions written out
	maxPatterns    = 100         // different ones in one group
	matchInterval  = time.Second // the least time between two matches for changed metadata
)

// subscriber is a regex subscription, with the user whose ACLs limit it.
type subscriber struct {
	pattern   string
	principal Principal
}

// patternMatch is the topics that a pattern matches. It is immutable, and its lists are ascending.
type patternMatch struct {
	topics []string               // those that at least one subscriber may describe
	hidden map[Principal][]string // for every subscriber, those of topics that it may not describe

	version uint64 // of the metadata
	atMs    int64
}

// CheckPattern validates a regex subscription. Error: fault.InvalidRegularExpression.
func CheckPattern(pattern string) error {
	_, err := compilePattern(pattern)
	return err
}

// compilePattern compiles a pattern so that it matches whole names, as in Kafka.
func compilePattern(pattern string) (*regexp.Regexp, error) {
	invalid := func(why string) error {
		return fault.New(fault.InvalidRegularExpression, "subscription pattern %q: %s", front(pattern), front(why)).
			WithHint("use RE2 syntax, and at most %d characters with repetitions written out", maxPatternSize)
	}
	if len(pattern) > maxPatternSize {
		return nil, invalid("it is too long")
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, invalid(err.Error())
	}
	if expandedSize(parsed) > maxPatternSize {
		return nil, invalid("it repeats too much")
	}
	re, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return nil, invalid(err.Error())
	}
	return re, nil
}

// expandedSize estimates the size of the compiled program, to which the time of a match is proportional.
func expandedSize(re *syntax.Regexp) int {
	if re.Op == syntax.OpLiteral {
		return len(re.Rune)
	}
	n := 0
	for _, sub := range re.Sub {
		n += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n + 1
}

// MatchPatterns is the effect that matches a group's patterns against all topics. That can take long, so the shell calls Run
// outside the actor, and passes the result to Step.
type MatchPatterns struct {
	table      *placement.Table
	principals map[string][]Principal // by pattern
}

// PatternsMatched is the result of MatchPatterns. The zero value says that it could not be run.
type PatternsMatched struct{ matches map[string]patternMatch }

func (PatternsMatched) input() {}

// Run may be called on any goroutine. A pattern matches an internal topic only if it spells out its name, so that ".*" does not
// read the commits that it causes.
func (e *MatchPatterns) Run() PatternsMatched {
	matches, all := map[string]patternMatch{}, e.table.TopicsByName()
	for pattern, principals := range e.principals {
		match := patternMatch{hidden: map[Principal][]string{}}
		for _, p := range principals {
			match.hidden[p] = nil
		}
		re, err := compilePattern(pattern)
		for _, t := range all {
			if err == nil && (!t.Internal || strings.Contains(pattern, t.Name)) && re.MatchString(t.Name) {
				match.add(e.table, t.Name, principals)
			}
		}
		matches[pattern] = match
	}
	return PatternsMatched{matches}
}

func (m *patternMatch) add(table *placement.Table, topic string, principals []Principal) {
	var denied []Principal
	for _, p := range principals {
		if p != (Principal{}) && !table.Access.Allows(p.Name, p.Host, access.Describe, access.Resource{Kind: access.Topic, Name: topic}) {
			denied = append(denied, p)
		}
	}
	if len(denied) == len(principals) {
		return
	}
	m.topics, m.version = append(m.topics, topic), table.Version
	for _, p := range denied {
		m.hidden[p] = append(m.hidden[p], topic)
	}
}

// covers reports whether m has the same topics as newer for each subscriber of newer.
func (m *patternMatch) covers(newer patternMatch) bool {
	for p, hidden := range newer.hidden {
		if was, ok := m.hidden[p]; !ok || !slices.Equal(was, hidden) {
			return false
		}
	}
	return slices.Equal(m.topics, newer.topics)
}

// topicsOf returns the topics that a member subscribes to, possibly with duplicates.
func (s *managedGroup) topicsOf(m *managedMember) []string {
	topics, match := slices.Clip(m.topics), s.matches[m.pattern]
	hidden := match.hidden[m.principal]
	for _, name := range match.topics {
		if _, found := slices.BinarySearch(hidden, name); !found {
			topics = append(topics, name)
		}
	}
	return topics
}

func (s *managedGroup) hasUnmatched() bool {
	for sub := range s.subscribers {
		if _, ok := s.matches[sub.pattern].hidden[sub.principal]; !ok {
			return true
		}
	}
	return false
}

// patterns returns the patterns in use, each with its subscribers.
func (s *managedGroup) patterns() map[string][]Principal {
	all := map[string][]Principal{}
	for sub := range s.subscribers {
		all[sub.pattern] = append(all[sub.pattern], sub.principal)
	}
	return all
}

func (g *Coordinator) checkPatternRoom(pattern string) error {
	if pattern == "" || g.managed == nil {
		return nil
	}
	if used := g.managed.patterns(); used[pattern] == nil && len(used) >= maxPatterns {
		return fault.New(fault.GroupMaxSizeReached, "the members of group %q already use %d different patterns", g.name, len(used)).
			WithHint("give the members the same pattern, or split the group")
	}
	return nil
}

// matchPatterns emits MatchPatterns if a subscriber has no result yet, or if the metadata has changed.
func (g *Coordinator) matchPatterns(unmatched bool) {
	s := g.managed
	switch {
	case g.matching, len(s.subscribers) == 0, !unmatched && s.matchedFor == g.table:
	case (!unmatched || s.matchedFor == nil) && g.waitUntil(s.matchAt): // matchedFor is nil after a failure
	default:
		g.matching, s.matchedFor, s.matchAt = true, g.table, g.now.Add(matchInterval)
		g.eff.Match = &MatchPatterns{g.table, s.patterns()}
	}
}

func (g *Coordinator) onPatternsMatched(in PatternsMatched) {
	g.matching = false
	s := g.managed
	if s == nil {
		return
	}
	if in.matches == nil {
		s.matchedFor = nil
	}
	used := s.patterns()
	for _, pattern := range slices.Sorted(maps.Keys(in.matches)) {
		if used[pattern] == nil {
			continue
		}
		was, match := s.matches[pattern], in.matches[pattern]
		match.atMs = g.wall().UnixMilli()
		s.matches[pattern] = match
		if !was.covers(match) {
			s.recheck = true
			g.mark(rowPattern, pattern)
			g.outdateTarget("a pattern matches other topics")
		}
	}
	if s.hasUnmatched() { // a former subscriber came back meanwhile, and was assigned by its old result
		g.outdateTarget("a pattern has a new subscriber")
	}
}

func (g *Coordinator) dropUnusedMatches() {
	used := g.managed.patterns()
	for pattern := range g.managed.matches {
		if used[pattern] == nil {
			delete(g.managed.matches, pattern)
			g.mark(rowPattern, pattern)
		}
	}
}
