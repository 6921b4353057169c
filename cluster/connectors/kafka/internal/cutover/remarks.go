package cutover

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// remarksTimeout is short, because producers stand still meanwhile.
const remarksTimeout = 2 * time.Second

// remarks returns warnings about what stays behind in the other cluster. last means that no mirrored topic will remain.
func (p *promotion) remarks(ctx context.Context, last bool) (warnings []string) {
	topics := distinct(namesOf(p.mirrored()))
	if p.env.Source == nil || len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, remarksTimeout)
	defer cancel()
	groups, err := consumingGroups(ctx, p.env, topics)
	if len(groups) > 0 {
		warnings = append(warnings, fmt.Sprintf("groups still consume the promoted topics in the other cluster: %s. What they commit there "+
			"from now on is not copied, so they repeat those records when they move", joined(groups, ", ")))
	} else if err != nil {
		warnings = append(warnings, fmt.Sprintf("whether groups still consume in the other cluster is unknown (%v). What they commit "+
			"there from now on is not copied", err))
	}
	if !last || len(p.Topics) == 0 {
		return warnings
	}
	if listing, err := site.ListTopics(ctx, p.env.Source, listed(p.env, nil)); err == nil {
		if names := unmirrored(p.env, listing); len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("the other cluster has selected topics that are not mirrored: %s. "+
				"`millstream mirror status %s` says why", joined(names, ", "), p.env.Task.Connector))
		}
	}
	return warnings
}

// consumingGroups returns the quoted names of the selected groups that have members, and offsets in one of the topics, which ascend.
func consumingGroups(ctx context.Context, env *site.Env, topics []string) (found []string, _ error) {
	admin := kadm.NewClient(env.Source)
	groups, err := admin.ListGroups(ctx)
	names := slices.DeleteFunc(groups.Groups(), func(name string) bool { return !env.HasGroup(name) })
	states := map[string]string{}
	if len(names) > 0 && groups[names[0]].State == "" { // before Kafka 2.6
		var described kadm.DescribedGroups
		described, err = admin.DescribeGroups(ctx, names...)
		for name, g := range described {
			states[name] = g.State
		}
	}
	active := map[bool][]string{} // by whether they are share groups
	for _, name := range names {
		if state := groups[name].State + states[name]; state != "" && state != "Empty" && state != "Dead" {
			share := groups[name].ProtocolType == "share"
			active[share] = append(active[share], name)
		}
	}
	note := func(group, topic string) {
		if _, ok := slices.BinarySearch(topics, topic); ok {
			found = append(found, fmt.Sprintf("%q", group))
		}
	}
	for name, g := range admin.FetchManyOffsets(ctx, active[false]...) {
		if g.Fetched.Each(func(o kadm.OffsetResponse) { note(name, o.Topic) }); g.Err != nil {
			err = g.Err
		}
	}
	if len(active[true]) > 0 {
		shares, sharesErr := admin.DescribeShareGroupOffsets(ctx, active[true]...)
		for name, g := range shares {
			g.Offsets.Each(func(o kadm.ShareOffset) { note(name, o.Topic) })
		}
		if sharesErr != nil {
			err = sharesErr
		}
	}
	return distinct(found), err
}

// unidentified returns a warning about the topics that were copied without an ID. A fetch by name does not notice a quick recreation,
// and afterwards the copy's end agrees with the new log.
func (p *promotion) unidentified() []string {
	topics := matching(p.mirrored(), func(t mirror.Topic) bool { return t.Origin.Topic.IsZero() })
	if len(topics) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the other cluster has given no topic ID for %s, so a topic that was recreated there and refilled within "+
		"seconds may have gone unnoticed. `millstream mirror verify %s` compares all records", joined(namesOf(topics), ", "),
		p.env.Task.Connector)}
}
