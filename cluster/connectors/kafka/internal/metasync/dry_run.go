package metasync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/schemasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/pattern"
)

// connectTopics matches the usual names of the topics in which Kafka Connect keeps its state.
var connectTopics = regexp.MustCompile(`(?i)connect.*[-_.](configs?|offsets?|status(es)?)$`)

// Plan adds the topics, the groups, the ACLs and the quotas to the result of a dry run. It changes nothing.
func Plan(ctx context.Context, env *site.Env, plan *mirror.Plan) error {
	p := newPass(env, &memory{}, nil)
	if err := p.survey(ctx); err != nil {
		return err
	}
	names := p.with(create, follow)
	settings := readSettings(ctx, env.Source, names)
	missing, _ := p.shapes(settings)
	for _, name := range names {
		for _, i := range reviewTopic(name, p.there[name], settings[name].values) {
			p.issues.add(i, name)
		}
	}
	for name, g := range p.readGrowths(ctx, names, p.checksGrowth()) {
		if isCompacted := strings.Contains(settings[name].values[config.KeyCleanupPolicy].value, "compact"); mayReorder(g, isCompacted) {
			p.issues.add(growthIssue(isCompacted, g.Ends, endGrowthWarning), name)
		}
	}
	planned := p.measure(ctx, names)
	for i, t := range planned {
		values := settings[t.Name].values
		planned[i].Validates = values[config.KeyKeyValidation].value == "true" || values[config.KeyValueValidation].value == "true"
	}
	p.checkCapacity(ctx, missing, planned)
	p.checkSelection(ctx)
	p.nameMovedGroups(ctx)
	if err := p.planGroups(ctx, missing); err != nil {
		return err
	}
	p.planAccess(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	plan.Topics = append(plan.Topics, planned...)
	for _, f := range slices.Concat(p.issues.forPlan().findings(), p.exclusions()) {
		f.Remedy = p.withMirrorName(f.Remedy)
		plan.Findings = append(plan.Findings, f)
	}
	maps.Copy(plan.Copied, p.copied)
	return nil
}

// exclusions names the topics and groups that the patterns select and the exclusions take away, since those have defaults.
func (p *pass) exclusions() (found []mirror.Finding) {
	const mostNames = 30
	c := p.env.Task.Config
	add := func(kind, key string, unselected []string) {
		selected, err := new(pattern.Budget).Whole(c[key+".regex"])
		if err != nil { // Validate reports it
			return
		}
		var names []string
		for _, name := range slices.Sorted(slices.Values(unselected)) {
			if selected.MatchString(name) {
				names = append(names, shown(name))
			}
		}
		if len(names) > 0 {
			found = append(found, mirror.Finding{
				Subject: subjects(kind, names, mostNames), What: fmt.Sprintf("not copied, because %s.exclude is %s", key, c[key+".exclude"]),
				Remedy: "if you need one, set " + key + ".exclude to a pattern that does not match it",
			})
		}
	}
	add(kindTopic, "source.topics", slices.DeleteFunc(p.unselectedTopics, func(name string) bool { return schemasync.Owns(c, name) }))
	add(kindGroup, "groups", p.unselectedGroups)
	return found
}

// forPlan marks as blocking what a promotion of the other topics would only warn about.
func (is issues) forPlan() issues {
	marked := issues{}
	for i, names := range is {
		i.blocks = i.blocks || i.lost
		marked[i] = names
	}
	return marked
}

// reviewTopic returns what a user should know about a topic before it is copied.
func reviewTopic(name string, t site.Topic, settings map[string]setting) (found []issue) {
	add := func(what, remedy string) { found = append(found, issue{kind: kindTopic, what: what, remedy: remedy}) }
	if size, _ := strconv.ParseInt(settings[config.KeyMaxMessageBytes].value, 10, 64); size > mirror.MaxBatchBytes {
		add(fmt.Sprintf("it takes batches of up to %d bytes, and this cluster up to 10 MiB: a larger one stops its partition", size),
			"check the largest batch, and limit max.request.size of the producers")
	}
	if version := settings[keyFormatVersion].value; isOldFormat(version) {
		found = append(found, oldFormat(keyFormatVersion+" is "+shown(version)))
	}
	if codec := settings[config.KeyCompressionType].value; !slices.Contains([]string{"", "producer", "uncompressed"}, codec) {
		add("the other cluster compresses its batches with "+shown(codec)+", and this one keeps them as producers send them",
			"set compression.type in the producers")
	}
	if settings[config.KeyRemoteStorage].value == "true" || settings["confluent.tier.enable"].value == "true" {
		add("it is tiered in the other cluster; its copy is not, and all its records go to the disks here",
			"set "+config.KeyRemoteStorage+" and "+config.KeyLocalRetention+" on the copy")
	}
	if connectTopics.MatchString(name) && strings.Contains(settings[config.KeyCleanupPolicy].value, "compact") {
		add("it looks like the state of Kafka Connect: Connect's workers can use the copy, but this cluster's own connectors do not read it",
			"to run the connectors here, create them again with `millstream connect`, and set their source offsets")
	}
	if t.Err == nil && t.ID.IsZero() {
		add("it has no topic ID, as before Kafka 2.8, so the mirror may not notice if it is recreated and refilled within seconds",
			"pause the mirror while you recreate it, and run `millstream mirror verify` before the promotion")
	}
	if replicasOf(t) == 2 {
		add("it has 2 replicas, and gets 3 if there are that many nodes, because writes need a majority", "plan the disks for that")
	}
	return found
}

func isOldFormat(version string) bool {
	return slices.ContainsFunc([]string{"0.8", "0.9", "0.10"}, func(old string) bool { return strings.HasPrefix(version, old) })
}

func oldFormat(evidence string) issue {
	return issue{
		kind: kindTopic, what: "its records predate format 2 of Kafka 0.11, and cannot be copied with their offsets: " + evidence,
		remedy: "let retention remove them, or copy the topic with the connector kafka-source", blocks: true,
	}
}

func (p *pass) checkCapacity(ctx context.Context, missing []mirror.NewTopic, planned []mirror.PlannedTopic) {
	capacity := p.env.Target.Capacity
	if capacity == nil || len(missing) == 0 {
		return
	}
	isMissing := map[string]bool{}
	for i, err := range capacity.Check(ctx, missing) {
		if isMissing[missing[i].Name] = true; err != nil {
			p.issues.add(uncreatable(err), missing[i].Name)
		}
	}
	var needed int64
	for _, t := range planned {
		if isMissing[t.Name] {
			needed += max(t.Bytes, 0)
		}
	}
	if free, err := capacity.FreeBytes(ctx); err == nil && needed > free {
		p.issues.addGeneral(issue{
			what:   fmt.Sprintf("its topics have %d MiB, and the disks here have room for about %d MiB", needed>>20, free>>20),
			remedy: "add disks or nodes, select fewer topics, or tier the copies", blocks: true,
		})
	}
}

func (p *pass) checkSelection(ctx context.Context) {
	if len(p.there) == 0 {
		p.issues.addGeneral(nothingSelected)
		return
	}
	if len(p.env.Listed) == 0 && site.HidesTopics(ctx, p.env.Source) {
		p.issues.addGeneral(issue{
			what:   "the mirror's user may not describe all topics of the other cluster, and the others are not mirrored",
			remedy: "allow it Describe, DescribeConfigs and Read on the topics there",
		})
	}
}

func (p *pass) planGroups(ctx context.Context, missing []mirror.NewTopic) error {
	for _, t := range missing {
		p.followed[t.Name] = mirror.Topic{Name: t.Name, Partitions: t.Partitions, Origin: t.Origin}
	}
	if _, err := (&groupPass{pass: p, dry: true}).run(ctx); err != nil {
		return err
	}
	if hidesGroups(ctx, p.env.Source) {
		p.issues.addGeneral(hiddenGroups)
	}
	if p.copied["share groups"] > 0 {
		p.issues.addGeneral(issue{
			what:   "of share groups only the start offsets are copied: later records that were acknowledged are delivered again",
			remedy: "let their members finish before they move, and repeat their settings with `millstream group config`",
		})
	}
	return nil
}

// planAccess also names the ACLs and the quotas that exist and are not requested.
func (p *pass) planAccess(ctx context.Context) {
	unrequested := func(count int, what, option, acl string, err error) {
		switch {
		case errors.Is(err, kerr.SecurityDisabled):
		case isDenied(err):
			p.issues.addGeneral(issue{
				what: "it may have " + what + ", which are not copied", remedy: "to copy them, allow the mirror's user " + acl + ", and add " + option,
			})
		case err == nil && count > 0:
			p.issues.addGeneral(issue{what: fmt.Sprintf("its %s (%d) are not copied", what, count), remedy: "add " + option})
		}
	}
	if p.env.Task.Config.Bool(site.KeyACLs) {
		p.compareACLs(ctx)
	} else {
		rules, err := readACLs(ctx, p.env.Source)
		unrequested(len(rules), "ACLs", "--acls", "Describe on the cluster", err)
	}
	if p.env.Task.Config.Bool(site.KeyQuotas) {
		p.compareQuotas(ctx)
	} else {
		quotas, others, err := readQuotas(ctx, p.env.Source)
		unrequested(len(quotas)+len(others), "quotas", "--quotas", "DescribeConfigs on the cluster", err)
	}
	p.findUsers(ctx)
}
