package metasync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// renewInterval is how often unchanged offsets are stored again. Those of a group without members expire here, although the group
	// may be active in the other cluster.
	renewInterval = time.Hour
	// probeInterval is how often the mirror asks whether it is denied groups. Each denial is a line in the other cluster's log.
	probeInterval = time.Minute
	// firstDelay follows the creation of a topic, and doubles up to the refresh interval. The groups of a new topic are held back at
	// its end, and should follow as soon as its records are here.
	firstDelay = 100 * time.Millisecond
)

var nothingSelected = issue{
	what:   "no topic of the other cluster is selected",
	remedy: "check source.topics.regex, in which | separates names, and that the mirror's user is allowed Describe on the topics there",
}

var startGuessed = issue{
	kind: kindTopic, what: "its first records were already deleted when the mirror's user could first see it, and do not count as missed",
	remedy: "if the topic is older than that permission, nothing is wrong; otherwise keep its records longer there; this warning ends " +
		"after an hour",
}

// refresher implements site.Part. All fields but status, late and grown belong to the goroutine of Run.
type refresher struct {
	env    *site.Env
	memory *memory
	starts *copier.Starts
	status atomic.Pointer[status]
	late   atomic.Pointer[[]string] // the warnings about the groups of promoted topics
	grown  atomic.Pointer[[]string] // those of growth.go

	growthsAsked    map[record.TopicID]int
	groups          groupMemory
	committed       map[string]time.Time // see lateWatch
	reviewed        map[string]time.Time // likewise
	renewed, probed time.Time
	groupsHidden    bool
	wasFinished     bool // all topics were promoted when the previous refresh began
}

// status is the result of a refresh. It is immutable.
type status struct {
	warnings []string
	doubts   map[string]string
	absent   []mirror.TopicProgress
	copied   map[string]int64
	pending  bool // the groups have not been copied since the start, or since a topic was created
}

// New returns the part that refreshes topics, groups, ACLs and quotas. Only one task of a mirror may run it.
func New(env *site.Env) site.Part {
	r := &refresher{env: env, memory: newMemory(env), starts: copier.NewStarts(env), renewed: env.Task.Now()}
	r.wasFinished, r.committed, r.reviewed = r.finished(), map[string]time.Time{}, map[string]time.Time{}
	r.growthsAsked = map[record.TopicID]int{}
	r.late.Store(new([]string))
	r.grown.Store(new([]string))
	r.status.Store(&status{pending: true})
	return r
}

// Run implements site.Part. It fails only if source offsets cannot be stored.
func (r *refresher) Run(ctx context.Context) error {
	interval := r.env.Task.Config.Duration(site.KeyRefresh)
	pace := backoff.Policy{Min: min(firstDelay, interval), Max: interval}
	for delay := interval; ; {
		p := newPass(r.env, r.memory, nil)
		if err := r.refresh(ctx, p); err != nil && ctx.Err() == nil {
			return err
		}
		if delay = pace.Next(delay); p.created {
			delay = pace.Min
		}
		if backoff.Sleep(ctx, delay) != nil {
			return nil
		}
	}
}

func (r *refresher) finished() bool {
	return r.memory.surveyed && allPromoted(r.env.Target.Logs.Topics())
}

func (r *refresher) refresh(ctx context.Context, p *pass) error {
	if err := cmp.Or(r.watchPromoted(ctx), r.publishGrowths(ctx)); err != nil {
		return err
	}
	// ACLs and quotas get one more refresh after the last promotion. Later changes there, as the cluster is taken apart, stay there.
	copiesAccess := !r.wasFinished || !r.finished()
	r.wasFinished = r.finished()
	if err := p.survey(ctx); err != nil {
		r.publishFailure(ctx, err)
		return nil
	}
	if err := p.rememberTopics(ctx); err != nil {
		return err
	}
	if err := r.starts.Remember(ctx, p.there); err != nil {
		return err
	}
	for _, name := range r.starts.Guessed() {
		p.issues.add(startGuessed, name)
	}
	if len(p.there) == 0 && len(r.env.Target.Logs.Topics()) == 0 {
		p.issues.addGeneral(nothingSelected)
	}
	if len(p.with(create)) > 0 {
		s := *r.status.Load()
		s.pending = true
		r.publish(ctx, &s)
	}
	var grouped []mirror.Topic
	failure := p.copyTopics(ctx)
	if failure == nil && len(p.followed) > 0 {
		grouped, failure = r.copyGroups(ctx, p)
	}
	if p.created { // the starts now belong to those copies
		if err := r.starts.Remember(ctx, p.there); err != nil {
			return err
		}
	}
	if failure != nil {
		r.publishFailure(ctx, failure)
		return nil
	}
	if err := cmp.Or(r.starts.GroupsCopied(ctx, grouped), p.rememberGrowths(ctx, r.growthsAsked), r.publishGrowths(ctx)); err != nil {
		return err
	}
	if copiesAccess {
		if err := p.copyAccess(ctx); err != nil {
			return err
		}
	}
	slices.SortFunc(p.absent, func(a, b mirror.TopicProgress) int { return cmp.Compare(a.Name, b.Name) })
	warnings := limited(p.lines(func(i issue) bool { return !i.quiet }))
	pending := p.groupsFailed() && r.status.Load().pending
	r.publish(ctx, &status{warnings: warnings, doubts: p.issues.doubts(), absent: p.absent, copied: p.copied, pending: pending})
	return nil
}

// watchPromoted needs no other cluster, which may be lost.
func (r *refresher) watchPromoted(ctx context.Context) error {
	w, err := promotedWatch(ctx, r.env, r.memory)
	if err != nil {
		return err
	}
	w.late, w.committed, w.reviewed = r.groups.late, r.committed, r.reviewed
	unread, err := w.run(ctx)
	if err != nil || ctx.Err() != nil || isRetriable(unread) { // while a coordinator moves, the last warnings stay
		return err
	}
	warnings := limited(w.issues.allLines())
	if unread != nil {
		warnings = append(warnings, uncheckedCommits(unread).Error())
	}
	r.logNew(*r.late.Swap(&warnings), warnings)
	return nil
}

func (r *refresher) publishGrowths(ctx context.Context) error {
	warnings, err := growthWarnings(ctx, r.env, r.memory, endGrowthWarning)
	r.logNew(*r.grown.Swap(&warnings), warnings)
	return err
}

// watchMirrored follows a group pass, which has already warned of groups that cannot be read.
func (r *refresher) watchMirrored(ctx context.Context, g *groupPass) error {
	w := lateWatch{env: r.env, memory: r.memory, topics: slices.Collect(maps.Values(g.followed)), examined: g.copiedTopics}
	w.late, w.committed = g.after.late, r.committed
	_, err := w.run(ctx)
	maps.Copy(g.issues, w.issues)
	return err
}

// copyGroups returns the topics whose groups need no retry.
func (r *refresher) copyGroups(ctx context.Context, p *pass) ([]mirror.Topic, error) {
	now := r.env.Task.Now()
	g := groupPass{pass: p, before: r.groups, renew: now.Sub(r.renewed) >= renewInterval}
	listed, err := g.run(ctx)
	if err != nil {
		return nil, err
	}
	if err := g.rememberCopies(ctx); err != nil {
		return nil, err
	}
	if err := r.watchMirrored(ctx, &g); err != nil {
		return nil, err
	}
	if r.groups = g.after; g.renew {
		r.renewed = now
	}
	// A user who is allowed only some groups on purpose gets no lasting warning. The dry run and the promotion name that case.
	if listed == 0 && r.env.HasGroup(probeName) {
		if now.Sub(r.probed) >= probeInterval {
			r.probed, r.groupsHidden = now, hidesGroups(ctx, r.env.Source)
		}
		if r.groupsHidden {
			p.issues.addGeneral(hiddenGroups)
		}
	}
	return g.settledTopics(), nil
}

func (p *pass) copyAccess(ctx context.Context) error {
	if p.env.Task.Config.Bool(site.KeyACLs) {
		if err := p.copyACLs(ctx); err != nil {
			return err
		}
		p.findUsers(ctx)
	}
	if p.env.Task.Config.Bool(site.KeyQuotas) {
		return p.copyQuotas(ctx)
	}
	return nil
}

// publishFailure keeps what the last complete refresh has found.
func (r *refresher) publishFailure(ctx context.Context, err error) {
	const intro = "topics, settings and groups are not refreshed: "
	s := *r.status.Load()
	s.warnings = slices.DeleteFunc(slices.Clone(s.warnings), func(w string) bool { return strings.HasPrefix(w, intro) })
	if r.finished() { // the other cluster may be gone for good
		s.warnings, s.pending = nil, false
	} else {
		s.warnings = append(s.warnings, intro+err.Error())
	}
	r.publish(ctx, &s)
}

// limited bounds the warnings. Those that quote an error may differ for each of many groups.
func limited(warnings []string) []string {
	const most = 50
	if len(warnings) <= most {
		return warnings
	}
	return append(warnings[:most], "not shown: "+site.Count(len(warnings)-most, "more warning")+" about topics, groups, ACLs and quotas")
}

func (r *refresher) publish(ctx context.Context, s *status) {
	if ctx.Err() != nil { // the failures are those of the stop
		return
	}
	r.logNew(r.status.Swap(s).warnings, s.warnings)
}

func (r *refresher) logNew(before, warnings []string) {
	for _, w := range warnings {
		if !slices.Contains(before, w) {
			r.env.Task.Logger.Warn("mirror cannot copy everything", "err", site.Redact(w))
		}
	}
}

// Warnings implements site.Part.
func (r *refresher) Warnings() []string {
	return slices.Concat(*r.late.Load(), *r.grown.Load(), r.status.Load().warnings)
}

// Report implements site.Part.
func (r *refresher) Report(progress *mirror.Progress) {
	s := r.status.Load()
	for _, t := range s.absent {
		if here, _ := r.env.Target.Logs.Topic(t.Name); here.Origin.Mirror != r.env.Task.Connector { // else the copier reports it by now
			progress.Topics = append(progress.Topics, t)
		}
	}
	maps.Copy(progress.Copied, s.copied)
	progress.AddDoubts(s.doubts)
	progress.FirstRefresh = progress.FirstRefresh || s.pending
}
