package metasync

// Millstream records where a topic's partitions end when it gets more, and so knows which of a key's records in two partitions is the
// later one; see placement.Ends. A copy lacks those ends, and SQL then orders the records by their timestamps:
//
//	partition 0 has key 2 = "old", and the topic grows
//	partition 1 gets key 2 = "new" with an earlier timestamp     the original's row is "new", and the copy's is "old"
//
// Applications and sinks do not wait for the earlier records either. So each topic with such a growth is named, a stream only while it has
// such records. That is stored, because it matters most when the other cluster is lost.
// A new copy also gets the earlier partition counts, by which its readers warn.

import (
	"context"
	"maps"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/proto/record"
)

// growthTimeout is how long a pass waits to hear of growths. The next one asks again.
const growthTimeout = 2 * time.Second

var unorderedGrowth = issue{
	kind: kindTopic, what: "it has gained partitions in the other cluster, and a copy lacks the record of which changes came before that. " +
		"For a key that has moved, SQL and sinks here may take an older record for the newest, although `verify` finds all records equal",
	remedy: "save the table with a SELECT in the other cluster, or get its rows from their producer. After the promotion, run a SELECT of " +
		"it here; if that warns of a guess, wait a minute, write the saved rows again, and delete the others. An UPDATE from the rows here " +
		"would make stale ones permanent",
}

// growthIssue is for a topic whose partitions had some ends when it last grew. ending is endGrowthWarning, or empty.
func growthIssue(isCompacted bool, ends copies, ending string) issue {
	i := unorderedGrowth
	if !isCompacted {
		where := "up to PARTITION=OFFSET " + ends.String()
		if len(ends) == 0 || len(ends) > copiesInWarning {
			where = "past the growth"
		}
		i = issue{
			kind: kindTopic, what: "it has gained partitions in the other cluster, and a copy lacks the record of which records came before " +
				"that. Applications, queries and sinks that read across that growth here may get a key's later records before its earlier ones",
			remedy: "let them read " + where + " in the other cluster before they move, or start them here from there on",
		}
	}
	i.remedy += ending
	return i
}

// endGrowthWarning does not apply to a removed mirror.
const endGrowthWarning = ". Then, or if nobody needs that order, end this warning with `millstream mirror alter NAME " +
	site.KeyGrowthUnchecked + "=RE`"

var unknownGrowth = issue{
	kind: kindTopic, what: "the other cluster has not said in time whether it has gained partitions. If it has, SQL and sinks here may take " +
		"an older record of a key for the newest",
	remedy: "if it has, and is a table, compare a SELECT of it in both clusters, and write the rows that differ again here; let the " +
		"readers of a stream pass the growth before they move",
}

func grownKey(id record.TopicID) string { return prefixGrown + topicMark(id) }

// checksGrowth returns whether a topic's growth is to be named. A query keeps the keys of its own topics in place.
func (p *pass) checksGrowth() func(topic string) bool {
	unchecked, err := new(pattern.Budget).Whole(p.env.Task.Config[site.KeyGrowthUnchecked]) // Validate reports the error
	return func(topic string) bool {
		return !site.IsOfQuery(topic) && (err != nil || !unchecked.MatchString(topic))
	}
}

// readGrowths is site.Growths for those of some topics that are wanted, and have several partitions. It follows survey.
func (p *pass) readGrowths(ctx context.Context, names []string, wanted func(topic string) bool) map[string]site.Growth {
	asked := map[string]site.Topic{}
	for _, name := range names {
		if len(p.there[name].Partitions) > 1 && wanted(name) {
			asked[name] = p.there[name]
		}
	}
	ctx, cancel := context.WithTimeout(ctx, growthTimeout)
	defer cancel()
	return site.Growths(ctx, p.env.Source, asked)
}

// addEarlierCounts completes topics that are about to be created. If the other cluster does not respond, only the mirror warns.
func (p *pass) addEarlierCounts(ctx context.Context, missing []mirror.NewTopic) {
	names := make([]string, len(missing))
	for i, t := range missing {
		names[i] = t.Name
	}
	growths := p.readGrowths(ctx, names, func(string) bool { return true })
	for i, t := range missing {
		missing[i].GrownFrom = growths[t.Name].From
	}
}

// mayReorder reports whether a growth matters to the readers of a copy.
func mayReorder(g site.Growth, isCompacted bool) bool {
	return g.HasEarlier || isCompacted && len(g.Ends) > 0
}

// rememberGrowths follows copyTopics. It asks about a topic once for each number of partitions, which it notes in asked.
func (p *pass) rememberGrowths(ctx context.Context, asked map[record.TopicID]int) error {
	var due []string
	exists := map[record.TopicID]bool{}
	for name, t := range p.followed {
		if exists[t.ID] = true; asked[t.ID] != len(p.there[name].Partitions) {
			due = append(due, name)
		}
	}
	maps.DeleteFunc(asked, func(id record.TopicID, _ int) bool { return !exists[id] })
	notes := map[string]string{}
	for name, g := range p.readGrowths(ctx, due, p.checksGrowth()) {
		t := p.followed[name]
		if asked[t.ID] = len(p.there[name].Partitions); mayReorder(g, t.Compacted) {
			notes[grownKey(t.ID)] = "grown " + copies(g.Ends).String()
		}
	}
	return p.memory.set(ctx, notes)
}

// nameUnanswered follows the rememberGrowths of a promotion, after which nobody asks again.
func (p *pass) nameUnanswered(ctx context.Context, asked map[record.TopicID]int) {
	checks := p.checksGrowth()
	var names []string
	for name, t := range p.followed {
		if len(p.there[name].Partitions) > 1 && checks(name) && asked[t.ID] == 0 && !p.memory.has(grownKey(t.ID)) {
			names = append(names, name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, growthTimeout)
	defer cancel()
	if len(names) > 0 && site.MayRecordGrowth(ctx, p.env.Source) {
		for _, name := range names {
			p.issues.add(unknownGrowth, name)
		}
	}
}

// nameGrowths adds an issue for those of some topics that are remembered as grown, and returns their keys. It needs no other cluster.
func (p *pass) nameGrowths(ctx context.Context, topics []mirror.Topic, ending string) (named map[string]bool) {
	checks, named := p.checksGrowth(), map[string]bool{}
	for _, t := range topics {
		key := grownKey(t.ID)
		if !p.memory.has(key) || !checks(t.Name) {
			continue
		}
		if ends := parseCopies(p.memory.note(key)); t.Compacted || p.mayHaveRecordsBefore(ctx, t, ends) {
			named[key] = true
			p.issues.add(growthIssue(t.Compacted, ends, ending), t.Name)
		}
	}
	return named
}

// mayHaveRecordsBefore reports whether some partition of a copy starts before its end at a growth, or cannot be read.
func (p *pass) mayHaveRecordsBefore(ctx context.Context, t mirror.Topic, ends copies) bool {
	var parts []mirror.Partition
	for n := range ends {
		parts = append(parts, t.Partition(int(n)))
	}
	for i, has := range p.env.Target.Logs.Ranges(ctx, parts) {
		if has.Err != nil || has.Start < ends[parts[i].Number] {
			return true
		}
	}
	return len(ends) == 0
}

// growthWarnings concerns all topics of the mirror, also the promoted ones. It forgets those that it does not name.
func growthWarnings(ctx context.Context, env *site.Env, m *memory, ending string) ([]string, error) {
	p := newPass(env, m, nil)
	named := p.nameGrowths(ctx, env.Target.Logs.Topics(), ending)
	return limited(p.lines(everyIssue)), m.keepOnly(ctx, prefixGrown, func(key string) bool { return named[key] })
}
