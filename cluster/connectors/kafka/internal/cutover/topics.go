package cutover

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxNamed limits the topics or the problems that one message names.
const maxNamed = 10

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// firstOf returns at most limit lines, and one that counts the rest.
func firstOf(lines []string, limit int) []string {
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit:limit], fmt.Sprintf("and %d more", len(lines)-limit))
}

func joined(lines []string, separator string) string {
	return strings.Join(firstOf(lines, maxNamed), separator)
}

// chosen returns the mirror's topics with these names, or all of them, and the names that are not among them.
func chosen(env *site.Env, names []string) (topics []mirror.Topic, absent []string) {
	if len(names) == 0 {
		return env.Target.Logs.Topics(), nil
	}
	for _, name := range names {
		if t, ok := env.Target.Logs.Topic(name); ok && t.Origin.Mirror == env.Task.Connector {
			topics = append(topics, t)
		} else {
			absent = append(absent, name)
		}
	}
	return topics, absent
}

// listed returns the argument of site.ListTopics for some names, or for all that concern the mirror.
func listed(env *site.Env, names []string) []string {
	if len(names) > 0 {
		return names
	}
	if len(env.Listed) > 0 {
		return distinct(slices.Concat(env.Listed, namesOf(env.Target.Logs.Topics())))
	}
	return nil
}

// selects reports whether a topic of the other cluster should be mirrored.
func selects(env *site.Env, listing site.Listing, name string) bool {
	t, ok := listing.Topics[name]
	return ok && !t.Missing() && !t.Internal && env.HasTopic(name)
}

// unmirrored returns the selected topics of a listing that the mirror has not created.
func unmirrored(env *site.Env, listing site.Listing) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(listing.Topics)), func(name string) bool {
		t, ok := env.Target.Logs.Topic(name)
		return !selects(env, listing, name) || ok && t.Origin.Mirror == env.Task.Connector
	})
}

// rejectUnknown fails unless all absent topics are going to be mirrored.
func rejectUnknown(env *site.Env, listing site.Listing, absent []string) error {
	var unknown []string
	for _, name := range absent {
		if !selects(env, listing, name) {
			unknown = append(unknown, fmt.Sprintf("%q", name))
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return fault.New(fault.UnknownTopicOrPartition, "the mirror %s has no topic %s", env.Task.Connector, joined(unknown, ", ")).
		WithHint("`millstream mirror status %s --all` lists its topics", env.Task.Connector)
}

// notOriginal returns why a listing does not have the topic from which t was copied, or "".
func notOriginal(listing site.Listing, t mirror.Topic) string {
	switch source, ok := listing.Topics[t.Name]; {
	case t.Origin.Cluster != "" && listing.ClusterID != t.Origin.Cluster:
		return fmt.Sprintf("it came from the cluster %q, but bootstrap.servers leads to %q", t.Origin.Cluster, listing.ClusterID)
	case !ok || source.Missing():
		return "the other cluster does not have it any more"
	case source.Err != nil:
		return fmt.Sprintf("the other cluster does not describe it: %v", source.Err)
	case source.Replaces(t.Origin.Topic):
		return "it has been recreated in the other cluster"
	}
	return ""
}

func namesOf(topics []mirror.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}

func partitionsOf(topics []mirror.Topic) (all []mirror.Partition) {
	for _, t := range topics {
		for n := range t.Partitions {
			all = append(all, t.Partition(n))
		}
	}
	return all
}

func matching(topics []mirror.Topic, match func(mirror.Topic) bool) []mirror.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t mirror.Topic) bool { return !match(t) })
}

func isPromoted(t mirror.Topic) bool { return t.Promotion != nil }

func isReversed(t mirror.Topic) bool { return t.Promotion != nil && t.Promotion.Reverse }

// cutOf takes a promoted topic. A partition that was added later has the cut 0.
func cutOf(t mirror.Topic, n int) record.Offset {
	if n < len(t.Promotion.Cut) {
		return t.Promotion.Cut[n]
	}
	return 0
}
