package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// The limits of one Resend.
const (
	maxResendRecords = 10_000
	maxResendBytes   = 16 << 20
	maxSkipReasons   = 20
)

// DeadLetterAPI has the calls for dead letters. They are not in API, because programs implement that. Both need Read on the
// dead-letter topic, and return the errors of API.
type DeadLetterAPI interface {
	DeadLetters(ctx context.Context, who caller.Who, name string) (report.DeadLetters, error)
	// Resend appends the records of dead letters to their topics, on which it needs Write. Error if a concurrent request sends
	// one of them first: fault.ConditionFailed.
	Resend(ctx context.Context, who caller.Who, name string, r report.Resend) (report.Resent, error)
}

// deadLetterTopic is a connector's dead-letter topic during one request.
type deadLetterTopic struct {
	requester
	setup    *setup
	topic    *placement.Topic // nil if it does not exist
	resent   resentOffsets
	resender *runner.Resender
}

func (w *Worker) openDeadLetters(ctx context.Context, who caller.Who, name string) (*deadLetterTopic, error) {
	a, d, err := w.look(ctx, who, name)
	if err != nil {
		return nil, err
	}
	plugin, linked := w.plugin(d.Plugin)
	if !linked {
		return nil, fault.New(fault.InvalidRequest, "%s", w.noPlugin(d.Plugin)).WithHint("ask a node that has it")
	}
	acls := w.newACLCheck(a.owner, nil) // the caller writes the records, whoever owns the connector
	s := w.prepare(plugin, d.Config, w.formatsOver(untypedRegistry{w.ports.Registry(a.owner)}))
	if err := invalid(s.problems); err != nil {
		return nil, err
	}
	if err := a.need(permission{access.Read, topicNamed(s.deadLetters())}); err != nil {
		return nil, err
	}
	attempt, table := s.attempt(w.ports.Port, w.task(s, 0, 1)), w.ports.Port.Table()
	acls.setup, attempt.Allow = s, acls.allow
	t := &deadLetterTopic{requester: a, setup: s, topic: table.Topics[s.deadLetters()], resender: runner.NewResender(attempt)}
	if t.topic != nil {
		t.resent, err = readResent(table, t.topic)
	}
	return t, err
}

// untypedRegistry keeps a schema that is guessed from a dead letter's text out of its subject.
type untypedRegistry struct{ registered.Registry }

// Register implements registered.Registry.
func (untypedRegistry) Register(context.Context, string, schema.Schema) (schema.Version, error) {
	return schema.Version{}, registered.Unusable(errors.New("a source's dead letter has lost the types that a schema needs"))
}

// DeadLetters implements DeadLetterAPI.
func (w *Worker) DeadLetters(ctx context.Context, who caller.Who, name string) (report.DeadLetters, error) {
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	t, err := w.openDeadLetters(ctx, who, name)
	if err != nil {
		return report.DeadLetters{}, err
	}
	all := report.DeadLetters{Topic: t.setup.deadLetters(), Partitions: []report.DeadLetterPartition{}}
	if t.topic == nil {
		return all, nil
	}
	for p := range record.Partition(len(t.topic.Partitions)) {
		start, end, err := t.resender.Bounds(ctx, t.topic, int(p))
		if err != nil {
			return all, w.clientError(err)
		}
		all.Partitions = append(all.Partitions, report.DeadLetterPartition{
			Partition: p, Start: start, End: end,
			Attempted: append(offsetRanges{}, t.resent.Attempted[p]...), Sent: append(offsetRanges{}, t.resent.Sent[p]...),
		})
	}
	return all, nil
}

// Resend implements DeadLetterAPI.
func (w *Worker) Resend(ctx context.Context, who caller.Who, name string, r report.Resend) (report.Resent, error) {
	t, err := w.openDeadLetters(ctx, who, name)
	switch {
	case err != nil:
		return report.Resent{}, err
	case len(r.Offsets) > maxResendRecords:
		return report.Resent{}, fault.New(fault.InvalidRequest, "a request sends at most %d dead letters", maxResendRecords)
	case r.Repeat && len(r.Offsets) == 0:
		return report.Resent{}, fault.New(fault.InvalidRequest, "repeat needs the offsets of the dead letters")
	case t.topic == nil || r.Partition < 0 || int(r.Partition) >= len(t.topic.Partitions):
		return report.Resent{}, fault.New(fault.UnknownTopicOrPartition, "there is no partition %d of topic %s",
			r.Partition, t.setup.deadLetters())
	}
	r.Offsets = slices.Compact(slices.Sorted(slices.Values(r.Offsets)))
	s := &resend{deadLetterTopic: t, request: r, identities: map[string]bool{}}
	s.result = report.Resent{Offsets: []record.Offset{}, Targets: []report.ResendTarget{}, Skipped: []report.ResendSkip{}}
	failed, refused := w.try(ctx, requestTime, s.run)
	if err = w.clientError(cmp.Or(refused, failed)); r.Execute {
		t.note("resend dead letters", name, fmt.Sprintf("%d records", len(s.records)), err)
	}
	if err != nil {
		return report.Resent{}, err
	}
	return s.result, nil
}

// resend is one call of Resend.
type resend struct {
	*deadLetterTopic
	request report.Resend
	result  report.Resent

	start      record.Offset // of the partition
	records    []runner.Restored
	bytes      int
	identities map[string]bool
}

func (s *resend) run(ctx context.Context) error {
	if err := s.collect(ctx); err != nil {
		return err
	}
	counts := map[string]int{}
	for _, r := range s.records {
		counts[r.Topic]++
	}
	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		if err := s.need(permission{access.Write, topicNamed(topic)}); err != nil {
			return err
		}
		s.result.Targets = append(s.result.Targets, report.ResendTarget{Topic: topic, Records: counts[topic]})
	}
	if len(s.records) == 0 {
		return nil
	}
	if err := s.addReaders(ctx, s.result.Targets); err != nil || !s.request.Execute {
		return err
	}
	return s.write(ctx)
}

// collect reads the requested dead letters.
func (s *resend) collect(ctx context.Context) error {
	p, wanted := s.request.Partition, s.request.Offsets
	start, end, err := s.resender.Bounds(ctx, s.topic, int(p))
	if s.start = start; err != nil {
		return err
	}
	if attempted := s.resent.Attempted[p]; len(wanted) == 0 {
		return s.resender.Scan(ctx, s.topic, int(p), attempted.skip(start), end, func(letter *record.Record) bool {
			return attempted.has(letter.Offset) || s.take(letter)
		})
	}
	const missing = "the topic has no such record"
	from, to := max(start, wanted[0]), min(end-1, wanted[len(wanted)-1])+1
	err = s.resender.Scan(ctx, s.topic, int(p), from, to, func(letter *record.Record) bool {
		for ; wanted[0] < letter.Offset; wanted = wanted[1:] {
			s.skip(wanted[0], missing)
		}
		if wanted[0] > letter.Offset {
			return true
		}
		wanted = wanted[1:]
		return s.take(letter)
	})
	for ; len(wanted) > 0 && !s.result.More; wanted = wanted[1:] {
		s.skip(wanted[0], missing)
	}
	return err
}

// take adds or skips a dead letter, and returns false if the request is full.
func (s *resend) take(letter *record.Record) bool {
	if s.result.More = len(s.result.Offsets) == maxResendRecords || s.bytes >= maxResendBytes; s.result.More {
		return false
	}
	if s.resent.Attempted[s.request.Partition].has(letter.Offset) && !s.request.Repeat {
		s.skip(letter.Offset, "it was sent before")
		return true
	}
	r, err := s.resender.Restore(letter)
	if err != nil {
		s.skip(letter.Offset, s.setup.scrub.told(err))
		return true
	}
	s.result.Offsets = append(s.result.Offsets, letter.Offset)
	if r.Identity == "" || !s.identities[r.Identity] {
		s.records, s.bytes, s.identities[r.Identity] = append(s.records, r), s.bytes+r.Bytes(), true
	}
	return true
}

func (s *resend) skip(offset record.Offset, reason string) {
	all := s.result.Skipped
	i := slices.IndexFunc(all, func(k report.ResendSkip) bool { return k.Reason == reason })
	switch {
	case i >= 0:
		all[i].Records++
	case len(all) < maxSkipReasons:
		s.result.Skipped = append(all, report.ResendSkip{Reason: reason, Records: 1, FirstOffset: offset})
	case len(all) == maxSkipReasons:
		s.result.Skipped = append(all, report.ResendSkip{Reason: "other reasons", Records: 1, FirstOffset: offset})
	default:
		all[maxSkipReasons].Records++
	}
}

// write stores the attempt first, so that neither a concurrent request nor a crash leads to an unnoticed second copy.
func (s *resend) write(ctx context.Context) error {
	if err := meta.KnowWorkers(s.w.ports.Port.Table()); err != nil {
		return err
	}
	for i := range s.records {
		if err := s.resender.Add(ctx, &s.records[i]); err != nil {
			return err
		}
	}
	ctx, cancel := s.w.request(context.WithoutCancel(ctx), requestTime) // it continues if the caller disconnects
	defer cancel()
	p, offsets := s.request.Partition, s.result.Offsets
	// Half of the definition stays free, so that the second change fits.
	if err := s.w.changeResent(ctx, s.topic, definition.MaxBytes/2, func(r resentOffsets) error {
		if !s.request.Repeat && slices.ContainsFunc(offsets, r.Attempted[p].has) {
			return fault.New(fault.ConditionFailed, "another request has just sent some of these dead letters").WithHint("list them again")
		}
		r.Attempted[p], r.Sent[p] = r.Attempted[p].with(offsets, s.start), r.Sent[p].with(nil, s.start)
		return nil
	}); err != nil {
		return err
	}
	if err := s.resender.Flush(ctx); err != nil {
		return fmt.Errorf("some of the records may be written: %w", err)
	}
	s.result.Executed = true
	return wrapped(s.w.changeResent(ctx, s.topic, definition.MaxBytes, func(r resentOffsets) error {
		r.Sent[p] = r.Sent[p].with(offsets, s.start)
		return nil
	}), "the records are written, but not marked as sent")
}
