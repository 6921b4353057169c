package metasync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	excludeTopic = "leave it out with `millstream mirror alter NAME --exclude RE`"
	unwatched    = "a forgotten producer in the other cluster would go unnoticed"
)

var (
	collision = issue{
		kind: kindTopic, what: "it is not mirrored, because this cluster has another topic of that name",
		remedy: "delete that topic here if you do not need it, or " + excludeTopic,
	}
	retirement = issue{
		kind: kindTopic, what: "it was promoted and then deleted here, so it is not mirrored again, and " + unwatched,
		remedy: "to copy it anew, add a mirror of another name; otherwise " + excludeTopic,
	}
	renewal = issue{
		kind: kindTopic, what: "it was promoted and then created anew here, so " + unwatched,
		remedy: "when no producer is left there, delete it there, or " + excludeTopic,
	}
	lateness = issue{
		kind: kindTopic, what: "it has appeared in the other cluster after all topics were promoted, and is not mirrored",
		remedy: "find the client that still uses the other cluster; to copy the topic, add a mirror of another name for it",
	}
	replacement = issue{
		kind: kindTopic, what: "the other cluster no longer has the log that was copied, so its settings and groups are not copied",
		remedy: "`millstream mirror status` says what to do", lost: true, quiet: true,
	}
	// To compare the logs before each copy of an offset would fetch a batch of every active partition at every refresh.
	foreignOffsets = issue{
		kind: kindTopic, what: "its groups' last offsets may have been copied before the mirror found that the other cluster has another log, " +
			"so their consumers may skip or repeat records here",
		remedy: "if you keep this copy, check them with `millstream group lag GROUP` before their consumers start",
	}
)

// pass is one comparison of the two clusters.
type pass struct {
	env    *site.Env
	memory *memory
	named  []string // a promotion's topics; none stands for all

	clusterID string
	there     map[string]site.Topic // the selected topics
	verdicts  map[string]verdict
	followed  map[string]mirror.Topic // the copies whose groups are copied

	unselectedTopics, unselectedGroups []string // for a dry run

	issues  issues
	absent  []mirror.TopicProgress // the selected topics that have no copy
	copied  map[string]int64
	created bool // a topic or a partition
}

func newPass(env *site.Env, m *memory, named []string) *pass {
	return &pass{
		env: env, memory: m, named: named, there: map[string]site.Topic{}, verdicts: map[string]verdict{},
		followed: map[string]mirror.Topic{}, issues: issues{}, copied: map[string]int64{},
	}
}

var errOtherCluster = errors.New("bootstrap.servers leads to another cluster than the one that the topics were copied from; " +
	"correct it, or add another mirror")

// survey lists the selected topics, and decides about each. It changes nothing.
func (p *pass) survey(ctx context.Context) error {
	wanted := p.named
	if len(wanted) == 0 {
		wanted = p.env.Listed
	}
	if len(wanted) == 0 {
		wanted = nil // all
	}
	own := p.env.Target.Logs.Topics()
	listing, err := site.ListTopics(ctx, p.env.Source, wanted)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(own, func(t mirror.Topic) bool { return t.Mirrored() && t.Origin.Cluster != listing.ClusterID }) {
		return errOtherCluster
	}
	p.clusterID = listing.ClusterID
	var stored map[string]connect.Position
	if len(own) > 0 { // any task may have found that a topic has another log now
		if stored, err = p.env.Target.Offsets.Stored(ctx); err != nil {
			return err
		}
	}
	// A mirror that remembers no topic is new, even if one of the same name has promoted topics before.
	finished := allPromoted(own) && p.memory.surveyed
	for name, t := range listing.Topics {
		if t.Internal && wanted == nil {
			continue
		}
		if !p.env.HasTopic(name) {
			p.unselectedTopics = append(p.unselectedTopics, name)
			continue
		}
		here, exists := p.env.Target.Logs.Topic(name)
		if p.there[name] = t; t.Err != nil {
			p.noteUnlisted(name, here, exists)
			continue
		}
		v := topicFacts{t, here, exists, p.memory.note(prefixTopic + name), wanted != nil}.verdict(p.env.Task.Connector, finished)
		if v == follow && copier.Replaced(stored, here) {
			v = replaced
			p.issues.add(foreignOffsets, name)
		}
		p.decide(name, here, v)
	}
	return nil
}

// noteUnlisted reports a topic for which the other cluster has returned an error. If it has a copy, the copier shows that in the status.
func (p *pass) noteUnlisted(name string, here mirror.Topic, exists bool) {
	t := p.there[name]
	i := unreadable(kindTopic, "its partitions", "Describe, DescribeConfigs and Read on the topic", t.Err).blocking()
	if t.Missing() {
		i = issue{kind: kindTopic, what: "the other cluster does not have it", remedy: "create it there, or take it out of source.topics"}
	}
	if !exists {
		p.lack(name, mirror.StateWaiting, i)
	} else if here.Mirrored() && !t.Missing() {
		i.quiet = true
		p.issues.add(i, name)
	}
}

func (p *pass) decide(name string, here mirror.Topic, v verdict) {
	switch p.verdicts[name] = v; v {
	case follow:
		p.followed[name] = here
	case collides:
		i := collision
		i.blocks = len(p.named) > 0 // the other topics can be promoted
		p.lack(name, mirror.StateStopped, i)
	case replaced:
		p.issues.add(replacement, name)
	case retired:
		p.issues.add(retirement, name)
	case renewed:
		p.issues.add(renewal, name)
	case late:
		p.issues.add(lateness, name)
	case create, leave:
	}
}

// lack reports a selected topic that has no copy. The status shows it among the topics, and not as a warning.
func (p *pass) lack(name string, state mirror.State, i issue) {
	i.quiet, i.lost = true, true
	p.issues.add(i, name)
	reason := p.withMirrorName(i.text())
	p.absent = append(p.absent, mirror.TopicProgress{Name: name, Partitions: len(p.there[name].Partitions), State: state, Reason: reason})
}

// withMirrorName completes the commands of a remedy.
func (p *pass) withMirrorName(text string) string {
	return strings.ReplaceAll(text, "`millstream mirror alter NAME ", "`millstream mirror alter "+p.env.Task.Connector+" ")
}

// lines is issues.lines with the mirror's name.
func (p *pass) lines(chosen func(issue) bool) []string {
	lines := p.issues.lines(chosen)
	for i := range lines {
		lines[i] = p.withMirrorName(lines[i])
	}
	return lines
}

func (p *pass) with(verdicts ...verdict) []string {
	hasOther := func(name string) bool { return !slices.Contains(verdicts, p.verdicts[name]) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.verdicts)), hasOther)
}

// reshaping is a change of a copy.
type reshaping struct {
	topic      mirror.Topic
	partitions int
	settings   map[string]*string
}

// shapes returns the topics to create and to change.
func (p *pass) shapes(settings map[string]topicSettings) (missing []mirror.NewTopic, changed []reshaping) {
	for _, name := range p.with(create, follow) {
		there, s, here := p.there[name], settings[name], p.followed[name]
		var changes map[string]*string
		var found []issue
		if s.err == nil {
			changes, found = settingChanges(s.values, here.Settings, p.env.Target.Logs.Rejected)
		} else {
			found = []issue{unreadable(kindTopic, "its settings", "DescribeConfigs on the topic", s.err)}
		}
		if p.verdicts[name] == create && s.err != nil { // it would get a wrong cleanup policy
			p.lack(name, mirror.StateWaiting, found[0].blocking())
			continue
		}
		for _, i := range found {
			p.issues.add(i, name)
		}
		if p.verdicts[name] == create {
			missing = append(missing, p.newTopic(name, changes))
		} else if len(changes) > 0 || len(there.Partitions) > here.Partitions {
			changed = append(changed, reshaping{here, len(there.Partitions), changes})
		}
	}
	return missing, changed
}

func (p *pass) newTopic(name string, settings map[string]*string) mirror.NewTopic {
	there := p.there[name]
	t := mirror.NewTopic{
		Name: name, Partitions: len(there.Partitions), Replicas: replicasOf(there), Settings: map[string]string{},
		Origin: mirror.Origin{Mirror: p.env.Task.Connector, Cluster: p.clusterID, Topic: there.ID},
	}
	for key, value := range settings {
		t.Settings[key] = *value
	}
	return t
}

// copyTopics creates, changes and deletes the copies. It follows survey.
func (p *pass) copyTopics(ctx context.Context) error {
	if err := p.dropQueryTopics(ctx); err != nil {
		return err
	}
	missing, changed := p.shapes(readSettings(ctx, p.env.Source, p.with(create, follow)))
	p.addEarlierCounts(ctx, missing)
	var names []string
	for _, t := range missing {
		names = append(names, t.Name)
	}
	for _, r := range changed {
		names = append(names, r.topic.Name)
	}
	same, err := p.unchanged(ctx, names)
	if err != nil {
		return err
	}
	p.create(ctx, slices.DeleteFunc(missing, func(t mirror.NewTopic) bool { return !same[t.Name] }))
	return p.reshapeAll(ctx, slices.DeleteFunc(changed, func(r reshaping) bool { return !same[r.topic.Name] }))
}

var changing = issue{kind: kindTopic, what: "it has just changed in the other cluster", blocks: true, retriable: true, quiet: true}

// unchanged lists topics again. Settings and offsets are read by name, so they may be those of a topic that was recreated after the
// survey.
func (p *pass) unchanged(ctx context.Context, names []string) (map[string]bool, error) {
	if len(names) == 0 {
		return nil, nil
	}
	listing, err := site.ListTopics(ctx, p.env.Source, names)
	if err != nil {
		return nil, err
	}
	same := make(map[string]bool, len(names))
	for _, name := range names {
		now := listing.Topics[name]
		if same[name] = now.Err == nil && now.ID == p.there[name].ID && listing.ClusterID == p.clusterID; !same[name] {
			p.issues.add(changing, name)
		}
	}
	return same, nil
}

// reshapeAll compares the logs first. The copier needs a moment to find a recreation, and a new topic's shorter retention would delete
// the only copy of the old one.
func (p *pass) reshapeAll(ctx context.Context, changed []reshaping) error {
	if len(changed) == 0 {
		return nil
	}
	topics := make([]mirror.Topic, len(changed))
	for i, r := range changed {
		topics[i] = r.topic
	}
	standings, err := copier.Inspect(ctx, p.env, topics)
	if err != nil {
		return err
	}
	isUnknown := func(s copier.PartitionStanding) bool { return s.LocalErr != nil || s.SourceErr != nil }
	for i, s := range standings {
		switch {
		case s.Replaced():
			p.issues.add(replacement, s.Topic.Name)
			delete(p.followed, s.Topic.Name)
		case slices.ContainsFunc(s.Partitions, isUnknown):
			p.issues.add(uncompared, s.Topic.Name)
		case slices.ContainsFunc(s.Obstacles, func(o copier.Obstacle) bool { return o.Cause == copier.Unproven }):
			r, held := changed[i], []string(nil)
			if r.settings, held = withoutDeleting(r.settings, r.topic.Settings); len(held) > 0 {
				p.issues.add(heldSettings(held), s.Topic.Name)
			}
			p.reshape(ctx, r)
		default:
			p.reshape(ctx, changed[i])
		}
	}
	return nil
}

var uncompared = issue{
	kind: kindTopic, what: "its changed settings and new partitions are not copied while one of its partitions cannot be read",
	remedy: "`millstream mirror status` says why", blocks: true, retriable: true,
}

func (p *pass) create(ctx context.Context, missing []mirror.NewTopic) {
	if len(missing) == 0 {
		return
	}
	for i, err := range p.env.Target.Logs.Create(ctx, missing) {
		name := missing[i].Name
		t, exists := p.env.Target.Logs.Topic(name)
		switch isCopy := exists && t.Origin == missing[i].Origin; { // a promotion and the task may both have created it
		case isCopy && t.Mirrored():
			p.followed[name], p.created = t, true
			p.env.Task.Logger.Info("topic is mirrored", "topic", name)
		case isCopy:
		case exists:
			p.decide(name, t, collides)
		case err != nil:
			p.lack(name, mirror.StateWaiting, uncreatable(err))
		}
	}
}

func uncreatable(err error) issue {
	return issue{kind: kindTopic, what: fmt.Sprintf("it cannot be created here (%v)", err), blocks: true, retriable: isRetriable(err)}
}

func isRetriable(err error) bool { return fault.CodeOf(err).Retryable() }

// reshape changes settings and partitions apart, so that a rejected setting keeps no record from being copied.
func (p *pass) reshape(ctx context.Context, r reshaping) {
	logs, name := p.env.Target.Logs, r.topic.Name
	failed := func(what string, blocks bool, err error) {
		if err != nil && !errors.Is(err, mirror.ErrNotMirrored) {
			p.issues.add(issue{kind: kindTopic, what: fmt.Sprintf("%s (%v)", what, err), blocks: blocks, retriable: isRetriable(err)}, name)
		}
	}
	if len(r.settings) > 0 {
		failed("its changed settings cannot be set here", false, logs.Reshape(ctx, r.topic, r.topic.Partitions, r.settings))
	}
	if r.partitions > r.topic.Partitions {
		err := logs.Reshape(ctx, r.topic, r.partitions, nil)
		failed("its new partitions cannot be created here", true, err)
		p.created = p.created || err == nil
	}
	if now, ok := logs.Topic(name); ok && now.ID == r.topic.ID {
		p.followed[name] = now
	}
}

// rememberTopics stores which topics the mirror is expected to have, and forgets those that are gone from both clusters.
func (p *pass) rememberTopics(ctx context.Context) error {
	notes := map[string]string{}
	for _, name := range p.with(create, follow, collides, replaced) {
		notes[prefixTopic+name] = noteSelected
	}
	if err := p.memory.set(ctx, notes); err != nil {
		return err
	}
	p.memory.surveyed = true
	return p.memory.keepOnly(ctx, prefixTopic, func(key string) bool {
		name := strings.TrimPrefix(key, prefixTopic)
		there, selected := p.there[name]
		here, _ := p.env.Target.Logs.Topic(name)
		// A listing omits the topics that are denied, so a promotion is remembered for as long as its topic is selected.
		promoted := p.memory.note(key) != noteSelected && p.env.HasTopic(name)
		return selected && !there.Missing() || here.Origin.Mirror == p.env.Task.Connector || promoted
	})
}
