package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// lastLookTime bounds the look at the source when a mirror is removed.
const lastLookTime = 20 * time.Second

var (
	_ mirror.Operator = (*mirrorTask)(nil)
	_ mirror.Reporter = (*mirrorTask)(nil)
)

// begin connects for a request, and returns its context.
func (m *mirrorTask) begin(ctx context.Context, stored connect.Resume) (_ context.Context, err error) {
	if m.site, err = newSite(m.task, stored); err == nil {
		ctx, m.stop, err = m.site.connect(ctx, &m.connection)
	}
	return ctx, err
}

// Plan implements mirror.Operator.
func (m *mirrorTask) Plan(ctx context.Context) (mirror.Plan, error) {
	p := planner{Plan: mirror.Plan{SourceCluster: mirror.FromJetStream, Copied: map[string]int64{}}}
	ctx, err := m.begin(ctx, connect.Resume{})
	if err != nil {
		return p.Plan, err
	}
	names, err := m.site.source.names(ctx)
	if p.site = m.site; err != nil {
		return p.Plan, err
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, p.listed)))) {
		if !p.hasStream(name) {
			if matches(p.streams, name) {
				p.note("stream "+name, "it is excluded", "")
			}
		} else if err := p.planStream(ctx, name); err != nil {
			return p.Plan, fmt.Errorf("stream %s: %w", name, err)
		}
	}
	for i, err := range p.target.Capacity.Check(ctx, p.created) {
		if err != nil {
			p.block("stream "+p.created[i].Name, "its topic cannot be created: "+err.Error(), "change that, or exclude the stream")
		}
	}
	if free, err := p.target.Capacity.FreeBytes(ctx); err == nil && p.bytes > free {
		p.block("disks", fmt.Sprintf("the streams have %d bytes, and %d are free", p.bytes, free), "add disk space, or exclude streams")
	}
	if most := m.client.MaxPayload(); most > nats.MaxPayloadBytes {
		p.note("max_payload", fmt.Sprintf("the source takes messages of %d bytes; here clients publish at most %d, and the mirror copies at "+
			"most %d", most, nats.MaxPayloadBytes, maxMessageBytes), "keep larger payloads in an object store")
	}
	p.note("users", "accounts, users and permissions are not copied, nor are the streams of other accounts", "create users and ACLs here")
	return p.Plan, nil
}

type planner struct {
	*site
	mirror.Plan
	created []mirror.NewTopic
	bytes   int64 // of those
}

func (p *planner) note(subject, what, remedy string) {
	p.Findings = append(p.Findings, mirror.Finding{Subject: subject, What: what, Remedy: remedy})
}

func (p *planner) block(subject, what, remedy string) {
	p.Findings = append(p.Findings, mirror.Finding{Subject: subject, What: what, Remedy: remedy, Blocks: true})
}

func (p *planner) planStream(ctx context.Context, name string) error {
	subject := "stream " + name
	o, err := p.source.describe(ctx, name, false)
	if _, isStop := errors.AsType[stop](err); isStop || errors.Is(err, errNoStream) {
		p.block(subject, err.Error(), "")
		return nil
	} else if err != nil {
		return err
	}
	wanted, err := p.newTopic(o)
	switch t, exists := p.target.Logs.Topic(name); {
	case err != nil:
		p.block(subject, "this cluster rejects its settings: "+err.Error(), "change that, or exclude the stream")
		return nil
	case exists && !p.owns(t):
		p.block(subject, "another topic of that name exists here", "delete it, or exclude the stream")
		return nil
	case exists && !t.Mirrored():
		p.note(subject, "it is promoted, and is not copied again", "")
		return nil
	case !exists:
		p.created, p.bytes = append(p.created, wanted), p.bytes+int64(o.State.Bytes)
	}
	offsets := int64(o.end() - o.first())
	p.Topics = append(p.Topics, mirror.PlannedTopic{Name: name, Partitions: 1, Offsets: offsets, Bytes: int64(o.State.Bytes)})
	if dropped := o.droppedWarning(); dropped != "" {
		p.note(subject, dropped, "after the promotion, an update can add sources, with opt_start_seq after what they have brought")
	}
	if o.config.AllowMsgTTL && o.config.MaxAge > 0 {
		p.note(subject, "no message outlives max_age here, not even with Nats-TTL: never", "if it has such messages, remove max_age first")
	}
	if o.config.AllowMsgSchedules {
		p.note(subject, "its schedules fire here from the promotion on", "then delete the stream at the source, where they fire too")
	}
	return p.planConsumers(ctx, o)
}

func (p *planner) planConsumers(ctx context.Context, o *original) error {
	all, err := p.source.consumers(ctx, o.config.Name)
	var ephemeral, excluded int
	for _, c := range all {
		subject := fmt.Sprintf("consumer %s of stream %s", c.Name, o.config.Name)
		switch err := cmp.Or(c.unreadable, p.target.Streams.CheckConsumer(o.config, c.config)); {
		case !c.durable():
			ephemeral++
		case !p.hasConsumer(c.Name):
			excluded++
		case err != nil:
			p.block(subject, "it cannot be copied: "+err.Error(), "change that, or leave it out with --exclude-groups")
		default:
			p.Copied["consumers"]++
			if field := unknownField(c.RawConfig, new(jsapi.ConsumerConfig)); field != "" {
				p.note(subject, "its setting "+field+" does not exist here", "")
			}
		}
	}
	if ephemeral+excluded > 0 {
		what := fmt.Sprintf("its ephemeral (%d) and excluded (%d) consumers are not copied", ephemeral, excluded)
		if o.config.Retention == jsapi.InterestPolicy {
			what += ", so the promotion removes the messages that only they need"
		}
		p.note("stream "+o.config.Name, what, "")
	}
	return err
}

// chosen returns the mirror's topics with some names, or all.
func (s *site) chosen(names []string) []mirror.Topic {
	return slices.DeleteFunc(s.topics(), func(t mirror.Topic) bool { return len(names) > 0 && !slices.Contains(names, t.Name) })
}

// uncopied returns the selected streams of the source that have no topic of this mirror, and never had a promoted one.
func (s *site) uncopied(ctx context.Context) ([]string, error) {
	names, err := s.source.names(ctx)
	return slices.DeleteFunc(names, func(name string) bool {
		t, _ := s.target.Logs.Topic(name)
		_, wasPromoted := s.stored[promotedMark+name]
		return !s.hasStream(name) || s.owns(t) || wasPromoted
	}), err
}

// endOf returns the end of a mirrored topic, or the cut of a promoted one.
func (s *site) endOf(ctx context.Context, t mirror.Topic) (record.Offset, error) {
	if t.Promotion != nil {
		return t.Promotion.Cut[0], nil
	}
	r := s.target.Logs.Attach(ctx, []mirror.Partition{t.Partition(0)})[0]
	return r.End, r.Err
}

// Verify implements mirror.Operator.
func (m *mirrorTask) Verify(ctx context.Context, stored connect.Resume, topics []string) (v mirror.Verification, _ error) {
	ctx, err := m.begin(ctx, stored)
	if err != nil {
		return v, err
	}
	m.limitRate(1)
	for _, t := range m.site.chosen(topics) {
		result, err := m.verify(ctx, t)
		if ctx.Err() != nil {
			return v, context.Cause(ctx)
		} else if s, _ := errors.AsType[stop](err); s.Cause == causeDiverged || s.Cause == causeTruncated {
			result.Verdict, result.Details = mirror.Differs, append(result.Details, err.Error())
		} else if err != nil {
			result.Verdict, result.Details = mirror.Incomparable, append(result.Details, err.Error())
		}
		v.Topics = append(v.Topics, result)
	}
	if len(topics) > 0 {
		return v, nil
	}
	names, err := m.site.uncopied(ctx)
	for _, name := range names {
		v.Topics = append(v.Topics, mirror.VerifiedTopic{Name: name, Verdict: mirror.Incomparable, Details: []string{"it is not copied"}})
	}
	return v, err
}

// verify counts as expired what either side has removed for a reason. After the promotion, clients may have removed anything here.
func (m *mirrorTask) verify(ctx context.Context, t mirror.Topic) (mirror.VerifiedTopic, error) {
	v, c := mirror.VerifiedTopic{Name: t.Name, Verdict: mirror.Equal}, m.site.newCopy(t)
	c.pager.budget = m.pageBudget()
	end, err := m.site.endOf(ctx, t)
	if err == nil {
		err = c.examine(ctx, end)
	}
	if err != nil {
		return v, err
	}
	sum := comparison{fetched: func(bytes int) error { return m.throttle(ctx, bytes) }}
	sum.onlyThere = func(offsets []record.Offset) (err error) {
		var lacking []record.Offset
		if t.Mirrored() {
			lacking, err = c.unexplained(ctx, offsets, len(offsets))
		}
		for _, o := range lacking {
			sum.count(o, false)
		}
		v.Expired += int64(len(offsets) - len(lacking))
		return err
	}
	err = c.compare(ctx, 0, end, &sum)
	v.Records, v.Expired, v.Behind = sum.equal+sum.differing, v.Expired+sum.onlyHere, int64(c.original.end()-end)
	for _, o := range sum.offsets {
		v.Verdict, v.Details = mirror.Differs, append(v.Details, fmt.Sprintf("the message with sequence %d differs or is missing here", o+1))
	}
	if sum.onlyHere > 0 {
		v.Details = append(v.Details, onlyHereWarning(t, &sum))
	}
	v.Details = append(v.Details, mirrorstatus.LossWarnings(m.site.stored, []mirror.Topic{t})...) // both sides lack those
	if !t.Mirrored() && v.Behind > 0 {
		v.Verdict, v.Details, v.Behind = mirror.Differs, append(v.Details, beyondWarning(t, v.Behind)), 0
	}
	return v, err
}

// onlyHereWarning is no difference, since a busy source is always ahead with its removals.
func onlyHereWarning(t mirror.Topic, sum *comparison) string {
	remedy := "a running mirror, or a promotion that reaches the source, removes them here too"
	if !t.Mirrored() {
		remedy = "if consumers must not get them, remove them here with `nats stream rmm`, or those at the stream's start with " +
			"`nats stream purge --seq`, and verify again. A bucket, or a stream that denies deletions, allows neither: repeat here what " +
			"clients have written or deleted at the source, as with `nats kv put` and `nats kv del`, and delete the stream there"
	}
	var sequences []string
	unnamed := sum.onlyHere
	for _, run := range sum.runsOnlyHere {
		text := fmt.Sprint(run[0] + 1)
		if run[1] > run[0] {
			text += fmt.Sprint(" to ", run[1]+1)
		}
		sequences, unnamed = append(sequences, text), unnamed-int64(run[1]-run[0]+1)
	}
	if unnamed > 0 {
		sequences = append(sequences, fmt.Sprint("and ", unnamed, " later ones"))
	}
	return fmt.Sprintf("the source has removed messages that are still here (sequences %s); %s", strings.Join(sequences, ", "), remedy)
}

func beyondWarning(t mirror.Topic, n int64) string {
	return fmt.Sprintf("stream %s has got sequences %d to %d at the source, which are beyond the cut and not here", t.Name,
		t.Promotion.Cut[0]+1, int64(t.Promotion.Cut[0])+n)
}

// LastLook implements mirror.Operator.
func (m *mirrorTask) LastLook(ctx context.Context, stored connect.Resume) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, lastLookTime)
	defer cancel()
	ctx, err := m.begin(ctx, stored)
	if err != nil {
		return nil, err
	}
	topics := m.site.topics()
	warnings, err = m.site.lookBeyondCuts(ctx, topics)
	promoted := slices.DeleteFunc(slices.Clone(topics), mirror.Topic.Mirrored)
	if err == nil {
		for _, t := range promoted { // they share half of the time, since each may overrun its part by a page
			warnings = append(warnings, m.lookForRemovals(ctx, t, extent{}, lastLookTime/2/time.Duration(len(promoted)))...)
		}
	}
	return append(warnings, m.site.unwatched()...), err
}

func (s *site) lookBeyondCuts(ctx context.Context, topics []mirror.Topic) (warnings []string, _ error) {
	for _, t := range topics {
		if t.Mirrored() {
			continue
		}
		n, more, err := s.beyondCut(ctx, t)
		if warnings = append(warnings, more...); err != nil {
			return warnings, err
		} else if n > 0 {
			warnings = append(warnings, beyondWarning(t, n))
		}
	}
	return warnings, nil
}

// Unwatched implements mirror.Operator. Without the source it can only say what may be wrong.
func (m *mirrorTask) Unwatched(_ context.Context, stored connect.Resume) ([]string, error) {
	s, err := newSite(m.task, stored)
	if err != nil {
		return nil, err
	}
	return s.unwatched(), nil
}

// unwatched repeats the warnings of dropped messages, which otherwise only a running task gives.
func (s *site) unwatched() []string {
	mirrored := slices.DeleteFunc(slices.Clone(s.topics()), func(t mirror.Topic) bool { return !t.Mirrored() })
	if len(mirrored) == 0 {
		return nil
	}
	return append(mirrorstatus.DropWarnings(s.stored, mirrored), "while the mirror does not run, its copies keep the messages that are "+
		"purged, deleted or acknowledged at the source, and so does a promotion that does not reach the source")
}
