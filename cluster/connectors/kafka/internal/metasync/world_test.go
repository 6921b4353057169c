package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// world is a mirror between kfake and a cluster in memory. The test runs each refresh itself, so nothing needs a lock or a wait.
type world struct {
	*sitetest.Site
	t      *testing.T
	config connect.Config
	listed []string
	here   *localCluster
	part   *refresher
}

func newWorld(t *testing.T, config connect.Config, options ...kfake.Opt) *world {
	t.Parallel()
	w := &world{Site: sitetest.New(t, options...), t: t, config: config}
	w.here = &localCluster{groups: map[string]*mirror.Group{}, limits: map[limit]float64{}}
	w.Logs.SetHook(func(_ context.Context, method string, _ mirror.Partition) error {
		if method == "Create" || method == "Reshape" {
			w.here.writes++
		}
		return nil
	})
	w.restart()
	return w
}

func (w *world) env() *site.Env {
	env := w.Env(w.config)
	env.Target.Groups, env.Target.Access, env.Listed = w.here, w.here, w.listed
	store := env.Store
	env.Store = func(ctx context.Context, positions ...connect.Position) error {
		w.here.writes++
		return store(ctx, positions...)
	}
	return env
}

// request returns the environment of a promotion or a dry run.
func (w *world) request() *site.Env {
	env := w.env()
	env.Store = nil
	return env
}

func (w *world) restart() { w.part = New(w.env()).(*refresher) }

func (w *world) must(err error) {
	w.t.Helper()
	sitetest.Must(w.t, err)
}

func (w *world) refresh() {
	w.t.Helper()
	w.must(w.part.refresh(w.t.Context(), newPass(w.part.env, w.part.memory, nil)))
}

// rests checks that a refresh writes nothing.
func (w *world) rests() {
	w.t.Helper()
	before := w.here.writes
	if w.refresh(); w.here.writes != before {
		w.t.Fatalf("a refresh without a change has made %d writes", w.here.writes-before)
	}
}

func (w *world) equal(what string, got any, want string) {
	w.t.Helper()
	if fmt.Sprint(got) != want {
		w.t.Fatalf("%s: got %v, want %s", what, got, want)
	}
}

func (w *world) warns(texts ...string) {
	w.t.Helper()
	if !sitetest.Warns(w.part, texts...) {
		w.t.Fatalf("no warning has %q: %q", texts, w.part.Warnings())
	}
}

func (w *world) healthy() {
	w.t.Helper()
	w.equal("warnings", w.part.Warnings(), "[]")
	w.equal("topics without a copy", sitetest.Progress(w.part).Topics, "[]")
}

func (w *world) lacks(name string, state mirror.State, reason string) {
	w.t.Helper()
	topics := sitetest.Progress(w.part).Topics
	if !slices.ContainsFunc(topics, func(t mirror.TopicProgress) bool {
		return t.Name == name && t.State == state && strings.Contains(t.Reason, reason)
	}) {
		w.t.Fatalf("%s is not %s because of %q: %+v", name, state, reason, topics)
	}
}

func (w *world) create(name string, partitions int32, settings ...string) {
	w.t.Helper()
	w.must(w.Source.CreateTopic(name, partitions, pairs(settings...)))
}

func pairs(words ...string) map[string]string {
	all := map[string]string{}
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		all[key] = value
	}
	return all
}

func (w *world) alter(name, key, value string) {
	w.t.Helper()
	results, err := w.Admin.AlterTopicConfigs(w.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, name)
	w.must(err)
	w.must(results[0].Err)
}

func (w *world) grow(name string, partitions int) {
	w.t.Helper()
	results, err := w.Admin.UpdatePartitions(w.t.Context(), partitions, name)
	w.must(cmp.Or(err, results.Error()))
}

func (w *world) topic(name string) mirror.Topic {
	t, _ := w.Logs.Topic(name)
	return t
}

func (w *world) promote(name string) {
	w.t.Helper()
	t := w.topic(name)
	w.must(w.Logs.Promote(w.t.Context(), t, mirror.Promotion{Cut: make([]record.Offset, t.Partitions)}))
}

// fill adds records to partition 0 there, and lets the copy reach an offset.
func (w *world) fill(name string, records int, copied record.Offset) {
	w.t.Helper()
	if records > 0 {
		w.Produce(name, 0, strings.Repeat("v ", records))
	}
	if _, end := w.Logs.Range(name, 0); copied > end {
		w.Logs.Skip(name, 0, int(copied-end))
	}
}

// commit commits for partition 0 in the other cluster.
func (w *world) commit(group, topic string, offset int64, metadata string) {
	w.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: metadata})
	w.must(w.Admin.CommitAllOffsets(w.t.Context(), group, offsets))
}

// joinThere has a member join a group in the other cluster, and leave.
func (w *world) joinThere(group string) {
	w.t.Helper()
	joined := make(chan struct{}, 1)
	member, err := kgo.NewClient(kgo.SeedBrokers(w.Source.ListenAddrs()...), kgo.ConsumerGroup(group), kgo.ConsumeTopics("a"),
		kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { joined <- struct{}{} }))
	w.must(err)
	<-joined
	member.Close()
}

func (w *world) fail(key kmsg.Key, err *kerr.Error, f kfake.Fault) *kfake.FaultHandle {
	f.Keys, f.Err, f.Count = []kmsg.Key{key}, err, cmp.Or(f.Count, -1)
	return w.Source.Fault(f)
}

// has checks a group here. An offset that was committed here has an exclamation mark.
func (w *world) has(group, want string) {
	w.t.Helper()
	var words []string
	for _, o := range w.here.group(group).Offsets {
		word := fmt.Sprintf("%s/%d@%d", o.Topic, o.Partition, o.Offset)
		if o.Metadata != "" {
			word += ":" + o.Metadata
		}
		if !o.Copied {
			word += "!"
		}
		words = append(words, word)
	}
	slices.Sort(words)
	w.equal("group "+group, strings.Join(words, " "), want)
}

// localCluster implements mirror.Groups and mirror.Access. Its Copy protects no offset, so that the tests show that the plan does.
type localCluster struct {
	groups map[string]*mirror.Group
	rules  []access.Rule
	limits map[limit]float64
	users  []string

	writes  int
	denied  error             // of every read
	failing func(string) bool // a write, by a group's name or the name in an ACL
	changes []string          // of ACLs, in order
}

var errInjected = errors.New("injected")

func (c *localCluster) outcome(name string) error {
	if c.writes++; c.failing != nil && c.failing(name) {
		return errInjected
	}
	return nil
}

func (c *localCluster) group(name string) *mirror.Group {
	if c.groups[name] == nil {
		c.groups[name] = &mirror.Group{Name: name}
	}
	return c.groups[name]
}

func (c *localCluster) set(group string, o mirror.GroupOffset) {
	g := c.group(group)
	g.Offsets = slices.DeleteFunc(g.Offsets, func(was mirror.GroupOffset) bool { return was.Topic == o.Topic && was.Partition == o.Partition })
	g.Offsets = append(g.Offsets, o)
	g.OnlyMembersCommit = g.OnlyMembersCommit || g.HasMembers && !o.Copied
}

func (c *localCluster) List(context.Context) ([]string, error) {
	return slices.Sorted(maps.Keys(c.groups)), nil
}

func (c *localCluster) Describe(_ context.Context, names []string) (all []mirror.Group) {
	for _, name := range names {
		g := *c.group(name)
		g.Offsets, g.Err, g.Joined = slices.Clone(g.Offsets), c.denied, g.Joined || g.HasMembers
		all = append(all, g)
	}
	return all
}

func (c *localCluster) Copy(_ context.Context, groups []mirror.GroupCopy) []error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		if errs[i] = c.outcome(g.Name); errs[i] != nil {
			continue
		}
		c.group(g.Name).Share = g.Share
		for _, o := range g.Offsets {
			c.set(g.Name, mirror.GroupOffset{Topic: o.Topic, Partition: o.Number, Offset: o.Offset, Metadata: o.Metadata, Copied: true})
		}
	}
	return errs
}

func (c *localCluster) ACLs() ([]access.Rule, error) { return slices.Clone(c.rules), c.denied }

func (c *localCluster) CreateACLs(_ context.Context, rules []access.Rule) []error {
	errs := make([]error, len(rules))
	for i, r := range rules {
		if errs[i] = cmp.Or(permit.CheckRule(r), c.outcome(r.Name)); errs[i] == nil {
			c.rules, c.changes = append(c.rules, permit.Canonical(r)), append(c.changes, "+"+r.Permission.String())
		}
	}
	return errs
}

func (c *localCluster) DeleteACLs(_ context.Context, rules []access.Rule) []error {
	errs := make([]error, len(rules))
	for i, r := range rules {
		if errs[i] = c.outcome(r.Name); errs[i] == nil {
			c.rules = slices.DeleteFunc(c.rules, func(is access.Rule) bool { return is == r })
			c.changes = append(c.changes, "-"+r.Permission.String())
		}
	}
	return errs
}

func (c *localCluster) Quotas() (all []access.Quota, _ error) {
	for l, value := range c.limits {
		all = append(all, access.Quota{Entity: l.entity, Limits: map[string]float64{l.name: value}})
	}
	return all, c.denied
}

func (c *localCluster) AlterQuotas(_ context.Context, changes []access.QuotaChange) []error {
	errs := make([]error, len(changes))
	for i, change := range changes {
		if errs[i] = cmp.Or(permit.CheckQuota(change), c.outcome(change.Entity.User.Name)); errs[i] != nil {
			continue
		}
		for name, value := range change.Set {
			c.limits[limit{change.Entity, name}] = value
		}
		for _, name := range change.Remove {
			delete(c.limits, limit{change.Entity, name})
		}
	}
	return errs
}

func (c *localCluster) Users() ([]string, error) { return c.users, c.denied }
