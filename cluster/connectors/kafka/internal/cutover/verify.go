package cutover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	parallelPartitions = 4
	maxDetails         = 10 // of a topic
	// tombstoneLife is the default of delete.retention.ms.
	tombstoneLife = 24 * time.Hour
)

// verifiedPartition is a partition that is to be compared, and then the result.
type verifiedPartition struct {
	topic     mirror.Topic
	number    int
	compacted bool // in either cluster
	local     mirror.Range
	source    site.Offsets

	records, behind, expired int64
	differences, doubts      []string
}

// Verify compares topics with their originals, up to the ends that they have now, or up to their cut. No topics stands for all that
// are selected. It changes nothing. Error for a name that the mirror does not know: fault.UnknownTopicOrPartition.
func Verify(ctx context.Context, env *site.Env, names []string) (mirror.Verification, error) {
	names = distinct(names)
	listing, err := site.ListTopics(ctx, env.Source, listed(env, names))
	if err != nil {
		return mirror.Verification{}, err
	}
	topics, absent := chosen(env, names)
	if len(names) == 0 {
		absent = unmirrored(env, listing)
	} else if err := rejectUnknown(env, listing, absent); err != nil {
		return mirror.Verification{}, err
	}
	result := mirror.Verification{Topics: []mirror.VerifiedTopic{}}
	incomparable := func(name, why string) {
		result.Topics = append(result.Topics, mirror.VerifiedTopic{Name: name, Verdict: mirror.Incomparable, Details: []string{why}})
	}
	whyAbsent := "it is not mirrored"
	if Advice(env) != "" && len(env.Listed) == 0 {
		whyAbsent += ", and the mirror takes no new topic since all are promoted"
	}
	for _, name := range absent {
		incomparable(name, fmt.Sprintf("%s: see `millstream mirror status %s`", whyAbsent, env.Task.Connector))
	}
	topics = slices.DeleteFunc(topics, func(t mirror.Topic) bool {
		why := notOriginal(listing, t)
		if why != "" {
			incomparable(t.Name, why)
		}
		return why != ""
	})
	parts, err := compareAll(ctx, env, listing, topics)
	if err != nil {
		return mirror.Verification{}, err
	}
	glances := map[string]glance{}
	for _, g := range lookOnce(ctx, env, topics, thoroughTime) {
		glances[g.Name] = g
	}
	for _, t := range topics {
		v := sumUp(t, parts[:t.Partitions], listing.Topics[t.Name])
		if g := glances[t.Name]; g.lacks() != "" {
			v.Verdict, v.Details = mirror.Differs, append(v.Details, "it "+g.lacks())
		} else if g.err != nil && v.Verdict == mirror.Equal {
			v.Verdict, v.Details = mirror.Incomparable, append(v.Details, fmt.Sprintf("it cannot be read beyond the cut: %v", g.err))
		}
		result.Topics, parts = append(result.Topics, v), parts[t.Partitions:]
	}
	slices.SortFunc(result.Topics, func(a, b mirror.VerifiedTopic) int { return cmp.Compare(a.Name, b.Name) })
	return result, nil
}

func compareAll(ctx context.Context, env *site.Env, listing site.Listing, topics []mirror.Topic) ([]verifiedPartition, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	source, err := newSourceLogs(ctx, env)
	if err != nil {
		return nil, err
	}
	defer source.client.Close()
	// Our ends come first, so that those of the other cluster cannot be lower.
	ranges := env.Target.Logs.Ranges(ctx, partitionsOf(topics))
	offsets := listing.Offsets(ctx, env.Source, partitionsOf(topics))
	compacted := compactedThere(ctx, env, topics)
	var parts []verifiedPartition
	for _, t := range topics {
		for n := range t.Partitions {
			i := len(parts)
			parts = append(parts, verifiedPartition{
				topic: t, number: n, compacted: t.Compacted || compacted[t.Name], local: ranges[i], source: offsets[i],
			})
		}
	}
	site.Each(len(parts), parallelPartitions, func(i int) { parts[i].compare(ctx, env, source) })
	return parts, ctx.Err()
}

// compactedThere leaves out a topic whose settings cannot be read. Ours then stand for them.
func compactedThere(ctx context.Context, env *site.Env, topics []mirror.Topic) map[string]bool {
	described, _ := kadm.NewClient(env.Source).DescribeTopicConfigs(ctx, namesOf(topics)...)
	compacted := map[string]bool{}
	for _, t := range described {
		compacted[t.Name] = slices.ContainsFunc(t.Configs, func(c kadm.Config) bool {
			return c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact")
		})
	}
	return compacted
}

func (p *verifiedPartition) compare(ctx context.Context, env *site.Env, source *sourceLogs) {
	t, to := p.topic, p.local.End
	if t.Promotion != nil {
		if to = cutOf(t, p.number); to == 0 && p.source.Err != nil { // it may have been added here
			return
		}
	}
	if err := cmp.Or(p.local.Err, p.source.Err); err != nil {
		p.doubts = append(p.doubts, fmt.Sprintf("partition %d cannot be read: %v", p.number, err))
		return
	}
	if t.Mirrored() {
		p.behind = int64(max(0, p.source.End-to))
	}
	for s, end := range [2]record.Offset{here: p.local.End, there: p.source.End} {
		if end < to {
			p.differences = append(p.differences, fmt.Sprintf("partition %d, offset %d: %s ends there, before %d", p.number, end, side(s), to))
			to = end
		}
	}
	c := comparison{
		from: p.source.Start, to: to, compacted: p.compacted, mirrored: t.Mirrored(), expiresHere: expires(t), limit: maxSuspects,
		forgets: t.Promotion != nil && env.Task.Now().Sub(t.Promotion.Time).Milliseconds() > tombstoneLifeMs(t),
	}
	c.logs[here] = patient(localLog(env.Target.Logs, t.Partition(p.number)), to)
	c.logs[there] = patient(source.log(t.Partition(p.number)), to)
	c.wasCopied = wasCopied(env.Target.Logs, t.Partition(p.number))
	if c.expiresHere {
		c.from = max(c.from, p.local.Start)
	}
	err := c.run(ctx)
	p.records, p.expired = c.compared, c.expired+int64(max(0, min(c.from, to)-min(p.local.Start, p.source.Start)))
	slices.SortFunc(c.differences, func(a, b difference) int { return cmp.Compare(a.offset, b.offset) })
	for _, d := range c.differences {
		p.differences = append(p.differences, fmt.Sprintf("partition %d, offset %d: %s", p.number, d.offset, d.what))
	}
	if c.erased > 0 {
		p.differences = append(p.differences, fmt.Sprintf("partition %d, offset %d: only the other cluster has a record, but its batch was "+
			"copied, so it seems to have been erased here (%s); if so, erase it there too", p.number, c.firstErased,
			site.Count(c.erased, "such record")))
	}
	for _, offset := range c.undecided {
		p.doubts = append(p.doubts, fmt.Sprintf("partition %d, offset %d: only one cluster has the record, but its key may have been "+
			"deleted after the cut", p.number, offset))
	}
	if err != nil {
		p.doubts = append(p.doubts, fmt.Sprintf("partition %d cannot be read %v", p.number, err))
	}
}

// expires reports whether anything but the mirror may move the start of a topic's partitions here.
func expires(t mirror.Topic) bool {
	unlimited := t.Settings["retention.ms"] == "-1" && cmp.Or(t.Settings["retention.bytes"], "-1") == "-1"
	onlyCompacted := t.Compacted && !strings.Contains(t.Settings["cleanup.policy"], "delete")
	return !t.Mirrored() || !unlimited && !onlyCompacted
}

func tombstoneLifeMs(t mirror.Topic) int64 {
	if ms, err := strconv.ParseInt(t.Settings["delete.retention.ms"], 10, 64); err == nil {
		return ms
	}
	return tombstoneLife.Milliseconds()
}

func sumUp(t mirror.Topic, parts []verifiedPartition, source site.Topic) mirror.VerifiedTopic {
	v := mirror.VerifiedTopic{Name: t.Name, Verdict: mirror.Equal}
	var differences, doubts, notes []string
	for _, p := range parts {
		v.Records, v.Behind, v.Expired = v.Records+p.records, v.Behind+p.behind, v.Expired+p.expired
		differences, doubts = append(differences, p.differences...), append(doubts, p.doubts...)
		if p.local.Start > p.source.Start && p.expired > 0 {
			notes = append(notes, fmt.Sprintf("partition %d begins at offset %d here, and at %d in the other cluster: retention has "+
				"deleted more here", p.number, p.local.Start, p.source.Start))
		}
	}
	if len(source.Partitions) > t.Partitions {
		doubts = append(doubts, fmt.Sprintf("it has %s in the other cluster, and %d here", site.Count(len(source.Partitions), "partition"),
			t.Partitions))
	}
	if v.Records == 0 && v.Behind+v.Expired > 0 {
		doubts = append(doubts, "no record is in both clusters")
	}
	if len(differences) > 0 {
		v.Verdict = mirror.Differs
	} else if len(doubts) > 0 {
		v.Verdict = mirror.Incomparable
	}
	v.Details = firstOf(slices.Concat(differences, doubts, notes), maxDetails)
	return v
}
