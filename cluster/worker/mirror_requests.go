package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// The limits of requests for mirrors.
const (
	// maxMirrorRequests is how many of each kind a node runs at once. So verifications cannot keep out an urgent promotion.
	maxMirrorRequests = 4

	planTime       = 10 * time.Minute
	verifyTime     = 7 * 24 * time.Hour
	promoteTime    = 30 * time.Minute // beside its wait
	maxPromoteWait = 24 * time.Hour
)

// The kinds of requests for mirrors.
const (
	kindPlan      = "dry runs"
	kindVerify    = "verifications"
	kindPromotion = "promotions"
)

func newMirrorTurns() map[string]chan struct{} {
	turns := map[string]chan struct{}{}
	for _, kind := range []string{kindPlan, kindVerify, kindPromotion} {
		turns[kind] = make(chan struct{}, maxMirrorRequests)
	}
	return turns
}

// MirrorRequest is an authorized request, which may take hours. It is called once, and ends with its context.
//
// Unstable: it is for the node's gateways.
type MirrorRequest func(context.Context) (mirror.Result, error)

// mirrorRequest is what a request needs to run.
type mirrorRequest struct {
	requester
	kind   string
	limit  time.Duration
	setup  *setup
	hidden map[string]bool // the mirror's topics that the caller may not describe
}

// run bounds a request, and takes secrets and hidden names out of its result and its error.
func (r mirrorRequest) run(ctx context.Context, do func(context.Context, *mirror.Result) error) (result mirror.Result, err error) {
	select {
	case r.w.mirrorTurns[r.kind] <- struct{}{}:
		defer func() { <-r.w.mirrorTurns[r.kind] }()
	default:
		return result, fault.New(fault.ThrottlingQuotaExceeded, "this node runs %d %s of mirrors already", maxMirrorRequests, r.kind).
			WithHint("wait for one to end, or use another node")
	}
	ctx, cancel := r.w.request(ctx, r.limit)
	defer cancel()
	err = do(ctx, &result)
	r.cleanResult(&result)
	switch code := fault.CodeOf(err); {
	case err == nil:
		return result, nil
	case r.w.ctx.Err() != nil:
		return result, errClosed
	case ctx.Err() != nil:
		return result, fault.New(fault.RequestTimedOut, "the request was canceled, or has taken over %s: %s", r.limit, r.clean(err.Error()))
	case code.Denied() || code == fault.ResourceNotFound:
		return result, fault.New(code, "%s", r.clean(err.Error()))
	}
	// Any other code may be that of the source, and would tell the client that this node is unavailable.
	return result, fault.New(fault.InvalidRequest, "%s", r.clean(err.Error()))
}

func (r mirrorRequest) clean(text string) string {
	return fmt.Sprintf("%.*s", maxErrorRunes, mirrorstatus.Hide(r.setup.scrub.text(text), r.hidden))
}

// cleanResult also replaces nil by an empty list of topics, for JSON.
func (r mirrorRequest) cleanResult(result *mirror.Result) {
	cleanAll := func(texts []string) {
		for i, text := range texts {
			texts[i] = r.clean(text)
		}
	}
	if p := result.Plan; p != nil {
		p.Topics = append([]mirror.PlannedTopic{}, p.Topics...)
		for i := range p.Findings {
			f := &p.Findings[i]
			f.Subject, f.What, f.Remedy = r.clean(f.Subject), r.clean(f.What), r.clean(f.Remedy)
		}
	}
	if v := result.Verification; v != nil {
		v.Topics = append([]mirror.VerifiedTopic{}, v.Topics...)
		for _, t := range v.Topics {
			cleanAll(t.Details)
		}
	}
	if p := result.Promoted; p != nil {
		p.Topics = append([]mirror.PromotedTopic{}, p.Topics...)
		cleanAll(p.Warnings)
	}
}

// Plan lists what a mirror with these settings would copy, with the caller as its owner. It changes nothing.
func (ms Mirrors) Plan(ctx context.Context, who caller.Who, name string, config map[string]string) (MirrorRequest, error) {
	w, given := ms.w, connect.Config{}
	maps.Copy(given, config)
	given[keyName] = name
	plugin := mirror.Plugin
	if given[keyClass] == mirror.NATSPlugin {
		plugin = mirror.NATSPlugin
	}
	t, err := w.newTrial(ctx, who, plugin, given)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(t.admitBesideMirrors(name, plugin), invalid(t.setup.problems)); err != nil {
		return nil, err
	}
	r := mirrorRequest{requester: t.requester, kind: kindPlan, limit: planTime, setup: t.setup}
	attempt := t.setup.attempt(w.ports.Port, w.task(t.setup, 0, t.setup.tasks))
	attempt.Allow, attempt.MayWrite, attempt.Memory = t.allow, t.mayWrite, w.ports.Memory
	attempt.Schemas = w.schemaAccess(t.requester.owner, 0)
	return func(ctx context.Context) (mirror.Result, error) {
		return r.run(ctx, func(ctx context.Context, result *mirror.Result) error {
			return runner.Operate(ctx, attempt, func(ctx context.Context, o mirror.Operator) error {
				plan, err := o.Plan(ctx)
				if err == nil {
					result.Plan = &plan
				}
				return err
			})
		})
	}, nil
}

// Verify compares topics with their originals; none stands for all. The caller needs Read on them.
func (ms Mirrors) Verify(ctx context.Context, who caller.Who, name string, topics []string) (MirrorRequest, error) {
	a, m, err := ms.w.lookForMirror(ctx, who, name)
	if err != nil {
		return nil, err
	}
	if m.removed {
		return nil, removedMirror(name)
	}
	if err := a.needOnTopics(m, topics, access.Read); err != nil {
		return nil, err
	}
	attempt, s, err := a.operatorAttempt(m)
	if err != nil {
		return nil, err
	}
	r := mirrorRequest{requester: a, kind: kindVerify, limit: verifyTime, setup: s, hidden: a.hiddenTopics(m)}
	return func(ctx context.Context) (mirror.Result, error) {
		result, err := r.run(ctx, func(ctx context.Context, result *mirror.Result) error {
			stored, err := a.w.storedOffsets(ctx, m.defined)
			if err != nil {
				return fmt.Errorf("read the mirror's source offsets: %w", err)
			}
			return runner.Operate(ctx, attempt, func(ctx context.Context, o mirror.Operator) error {
				v, err := o.Verify(ctx, stored, topics)
				if err == nil {
					result.Verification = a.readableOf(v)
				}
				return err
			})
		})
		a.note("verify mirror", name, topicsDetail(topics), err)
		return result, err
	}, nil
}

// readableOf withholds the results of topics that were not here when the caller was authorized, and that it may not read. They still
// count, or the rest would pass for the whole.
func (a requester) readableOf(v mirror.Verification) *mirror.Verification {
	all := len(v.Topics)
	v.Topics = slices.DeleteFunc(v.Topics, func(t mirror.VerifiedTopic) bool { return !a.may(access.Read, t.Name) })
	if withheld := all - len(v.Topics); withheld > 0 {
		v.Topics = append(v.Topics, mirror.VerifiedTopic{
			Name: report.Hidden, Verdict: mirror.Incomparable, Details: []string{fmt.Sprintf("topics that you may not read: %d", withheld)},
		})
	}
	return &v
}

// Promote makes topics writable. The caller needs Alter on them, and Read if their records are to be copied back.
func (ms Mirrors) Promote(ctx context.Context, who caller.Who, name string, p mirror.Promote) (MirrorRequest, error) {
	a, m, err := ms.w.lookForMirror(ctx, who, name)
	if err != nil {
		return nil, err
	}
	detail := fmt.Sprintf("force: %t, reverse: %t, end reverse: %t, %s", p.Force, p.Reverse, p.EndReverse, topicsDetail(p.Topics))
	do, s, err := a.promotion(m, p)
	if err != nil {
		a.note("promote mirror", name, detail, err)
		return nil, err
	}
	r := mirrorRequest{
		requester: a, kind: kindPromotion, limit: promoteTime + time.Duration(p.WaitMs)*time.Millisecond, setup: s, hidden: a.hiddenTopics(m),
	}
	return func(ctx context.Context) (mirror.Result, error) {
		result, err := r.run(ctx, func(ctx context.Context, result *mirror.Result) error {
			done, err := do(ctx)
			if err == nil || len(done.Topics)+len(done.Warnings) > 0 {
				result.Promoted = &done
			}
			return err
		})
		a.note("promote mirror", name, detail, err)
		return result, err
	}, nil
}

// promotion authorizes a promotion, and chooses who carries it out. A forced one must work also if the plugin cannot run.
func (a requester) promotion(m knownMirror, p mirror.Promote) (do func(context.Context) (mirror.Promoted, error), _ *setup, err error) {
	switch {
	case p.WaitMs < 0 || p.WaitMs > maxPromoteWait.Milliseconds():
		err = fault.New(fault.InvalidRequest, "a promotion waits between 0 and %s", maxPromoteWait)
	case p.Reverse && p.EndReverse:
		err = fault.New(fault.InvalidRequest, "reverse and end_reverse exclude each other")
	case p.Reverse:
		err = cmp.Or(a.needOnTopics(m, p.Topics, access.Alter), a.needOnTopics(m, p.Topics, access.Read))
	default:
		err = a.needOnTopics(m, p.Topics, access.Alter)
	}
	if err != nil {
		return nil, nil, err
	}
	attempt, s, err := a.operatorAttempt(m)
	mustWork := p.Force && !p.Reverse
	if mustWork && err == nil && !a.w.ownerMayPromote(m, p.Topics) {
		err = errors.New("its owner may not alter the topics")
	}
	switch unusable := err; {
	case err != nil && mustWork:
		return func(ctx context.Context) (mirror.Promoted, error) { return a.promoteWithoutPlugin(ctx, m, p, unusable) }, &setup{}, nil
	case err != nil:
		return nil, nil, err
	}
	return func(ctx context.Context) (mirror.Promoted, error) { return a.promoteByPlugin(ctx, m, attempt, p) }, s, nil
}

func (w *Worker) ownerMayPromote(m knownMirror, named []string) bool {
	return !slices.ContainsFunc(m.topics, func(t mirror.Topic) bool {
		on := topicNamed(t.Name)
		denied := cmp.Or(w.ports.Allows(m.owner, access.Alter, on), w.ports.Allows(m.owner, access.AlterConfigs, on)) != nil
		return denied && (len(named) == 0 || slices.Contains(named, t.Name))
	})
}

func (a requester) promoteByPlugin(ctx context.Context, m knownMirror, l runner.Attempt, p mirror.Promote) (done mirror.Promoted, _ error) {
	stored, warnings, err := a.w.storedForPromotion(ctx, m, p)
	if err != nil {
		return done, err
	}
	err = runner.Operate(ctx, l, func(ctx context.Context, o mirror.Operator) (err error) {
		done, err = o.Promote(ctx, stored, p)
		return err
	})
	if p.Reverse && m.Target != report.Running && len(done.Topics) > 0 {
		warnings = append(warnings, "the mirror is paused, and copies nothing back until `millstream mirror resume "+m.name+"`")
	}
	done.Warnings = append(done.Warnings, warnings...)
	return done, err
}

// storedForPromotion lets a forced promotion go on without the stored offsets: they only tell its lag.
func (w *Worker) storedForPromotion(ctx context.Context, m knownMirror, p mirror.Promote) (connect.Resume, []string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	stored, err := w.storedOffsets(ctx, m.defined)
	switch {
	case err == nil:
		return stored, nil, nil
	case p.Force && !p.Reverse:
		return stored, []string{"the last known lag and losses cannot be read: " + err.Error()}, nil
	}
	return stored, nil, fmt.Errorf("read the mirror's source offsets: %w", err)
}

func removedMirror(name string) error {
	return fault.New(fault.InvalidRequest, "mirror %s has been removed, so its source is unknown", name).
		WithHint("add it again; only a promotion works without it, if you add --force to the command and leave out --reverse")
}

// operatorAttempt gives the plugin the permissions of the mirror's owner, since it acts on what the owner's source says. It reads and
// alters only topics that the caller may too.
func (a requester) operatorAttempt(m knownMirror) (runner.Attempt, *setup, error) {
	if m.removed {
		return runner.Attempt{}, nil, removedMirror(m.name)
	}
	if _, linked := a.w.plugin(m.Plugin); !linked {
		return runner.Attempt{}, nil, fault.New(fault.InvalidRequest, "%s", a.w.noPlugin(m.Plugin)).WithHint("ask another node")
	}
	owners := a.w.newACLCheck(m.owner, nil)
	s := owners.prepare(m.defined)
	if err := cmp.Or(invalid(s.problems), owners.needKnown()); err != nil {
		return runner.Attempt{}, nil, err
	}
	attempt := s.attempt(a.w.ports.Port, a.w.task(s, 0, m.Tasks))
	attempt.MayWrite, attempt.Memory, attempt.Schemas = owners.mayWrite, a.w.ports.Memory, a.w.schemaAccess(m.owner, m.ID)
	attempt.Owner = m.owner
	attempt.Allow = func(use runner.Use, name string) error {
		if err := owners.allow(use, name); fault.CodeOf(err).Denied() {
			return fmt.Errorf("the mirror's owner lacks a permission: %w", err)
		} else if err != nil {
			return err
		}
		if use == runner.AlterTopic {
			return a.need(permission{access.Alter, topicNamed(name)})
		}
		return nil
	}
	return attempt, s, nil
}

// needOnTopics checks a permission on the named topics of a mirror, or on all. Its error names no topic that the caller has not named
// and may not describe.
func (a requester) needOnTopics(m knownMirror, named []string, op access.Operation) error {
	for _, name := range named {
		if err := a.need(permission{op, topicNamed(name)}); err != nil {
			return err
		}
		if _, has := m.topic(name); !has {
			return fault.New(fault.ResourceNotFound, "mirror %s has no topic %.250q", m.name, name).
				WithHint("`millstream mirror status %s --all` lists its topics", m.name)
		}
	}
	for i := 0; i < len(m.topics) && len(named) == 0; i++ {
		name := m.topics[i].Name
		if a.may(op, name) {
			continue
		}
		if err := a.need(permission{op, topicNamed(name)}); a.may(access.Describe, name) {
			return err
		}
		return fault.New(fault.TopicDenied, "mirror %s has topics that you may not describe", m.name).WithHint("name the topics")
	}
	return nil
}

func (m knownMirror) topic(name string) (mirror.Topic, bool) {
	at, found := slices.BinarySearchFunc(m.topics, name, func(t mirror.Topic, name string) int { return strings.Compare(t.Name, name) })
	if !found {
		return mirror.Topic{}, false
	}
	return m.topics[at], true
}

func (a requester) hiddenTopics(m knownMirror) map[string]bool {
	hidden := map[string]bool{}
	for _, t := range m.topics {
		if !a.owns(m.owner) && !a.may(access.Describe, t.Name) {
			hidden[t.Name] = true
		}
	}
	return hidden
}

func topicsDetail(topics []string) string {
	if len(topics) == 0 {
		return "all topics"
	}
	return fmt.Sprintf("%d topics: %s", len(topics), strings.Join(topics[:min(len(topics), 100)], " "))
}
