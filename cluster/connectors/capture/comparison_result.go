package capture

// What a comparison means for the readers of a table:
//
//	it has found                            readers are told           until
//	a new difference, at two looks          it differs                 a snapshot, --dismiss, or a comparison that finds it equal
//	a new difference, and then failed       it may differ              a comparison ends, which is tried with backoff
//	no proof of equality after an upgrade   it may differ (unproven)   as for a difference
//	only failures after an upgrade          it is being compared       as for a failure
//	nothing yet, see continuity.go          it is not yet verified     as for a failure
//	no answer to that doubt                 it may differ              as for a difference
//
// A difference is new unless it is among comparisonState.Known. So --dismiss accepts the differences of that time, and no later ones.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// maxPassFailures is how often a pass may fail before its comparison ends.
const maxPassFailures = 3

// unproven is a syncState.Omitted. Release 0.3.0 did not notice a new key, a replaced column, changed settings, a start-over, or a
// truncation in a shared topic.
const unproven = "an earlier release captured it, which missed some changes of keys, columns and settings, and a comparison at the " +
	"upgrade could not prove them equal"

// foundDifferent is a Gap.Why.
const foundDifferent = "a comparison has found missing, surplus or different rows, as after a change that the database did not log"

// convertingTransform matches the types of transforms, beside those of staticTransform, that treat all records of a row alike.
var convertingTransform = regexp.MustCompile(`(Cast|TimestampConverter|Flatten)(\$Key|\$Value)?$`)

// excuse returns why a table may differ from its topic although capture has missed nothing, or "".
func (s *source) excuse(p *progress) string {
	unpredictable := func(alias string) bool {
		c := s.settings.Below("transforms." + alias + ".")
		kind := strings.TrimSpace(c["type"])
		return c["predicate"] != "" || !staticTransform.MatchString(kind) && !convertingTransform.MatchString(kind)
	}
	switch {
	case slices.ContainsFunc(s.settings.List("transforms"), unpredictable):
		return "a transform or a predicate may treat a change differently from the row that it leaves"
	case len(p.Partial) > 0:
		return p.Partial[0]
	}
	return ""
}

// endPass stores the outcome of a pass.
func (s *source) endPass(ctx context.Context, job comparisonJob, r passResult, failure error) error {
	n, p := job.name, s.tables[job.name]
	if _, there := s.ids[n]; !there || s.isPending(n) || p.Comparing.Starts == 0 { // a snapshot ends a comparison
		return nil
	}
	if r.differs() && failure == nil && p.version != job.version {
		failure = errAltered
	}
	if errors.Is(failure, errLarge) {
		p.lane, p.Comparing = capturestate.LongLane, job.before
		return nil
	}
	excuse := s.excuse(p)
	isNew := r.differs() && excuse == "" && !s.expectsDifference(n, p) && r.exceeds(p.Known)
	if failure != nil {
		why, permanent := errors.AsType[incomparable](failure)
		if p.failures++; !permanent && p.failures < maxPassFailures {
			return nil
		}
		p.Suspected = p.Suspected || isNew
		return s.conclude(ctx, n, ending{stopped: s.comparer.Scrub(cmp.Or(string(why), failure.Error())), transient: !permanent})
	}
	if r.differs() && excuse != "" {
		return s.conclude(ctx, n, ending{stopped: excuse})
	}
	if isNew {
		s.task.Logger.Warn("table differs from its topic", "topic", s.settings.Topic(n))
		p.Gap = p.Plus(Gap{Why: foundDifferent, Removed: r.Surplus > 0})
	}
	return s.conclude(ctx, n, ending{passResult: r})
}

// expectsDifference reports whether a table's readers have another warning that explains a difference, or a user has just dismissed one.
func (s *source) expectsDifference(n Name, p *progress) bool {
	return p.Tolerated || p.Unverified || p.Unread || p.Omitted != "" && p.Omitted != unproven || len(s.databaseWarnings(n)) > 0
}

// ending is how a comparison has ended.
type ending struct {
	passResult        // empty if it has stopped
	stopped    string // why it has no findings, or ""
	transient  bool   // another try may have some
}

func (e ending) describe() (result, detail string) {
	switch doubt := cmp.Or(e.stopped, e.Doubt); {
	case e.differs():
		detail = fmt.Sprintf("rows in the topic: %d missing, %d surplus, %d different", e.Missing, e.Surplus, e.Different)
		if doubt != "" {
			detail += "; others cannot be compared: " + doubt
		}
		return capturestate.Differs, detail
	case doubt != "":
		return capturestate.Incomparable, doubt
	case e.rows == 1:
		return capturestate.Equal, "1 row"
	}
	return capturestate.Equal, fmt.Sprintf("%d rows", e.rows)
}

// conclude ends a comparison.
func (s *source) conclude(ctx context.Context, n Name, e ending) error {
	p := s.tables[n]
	result, detail := e.describe()
	if dismissed := p.Why == "" && p.Omitted == "" && (p.Tolerated || !e.exceeds(p.Known)); dismissed && e.differs() {
		detail += "; readers are not warned, because of --dismiss"
		if e.hidesDifferences() {
			detail += fmt.Sprintf("; among over %d, a new difference may stay unnoticed until %s --truncate", maxSample, s.command(n.String()))
		}
	}
	s.task.Logger.Info("table was compared with its topic", "topic", s.settings.Topic(n), "result", result, "detail", detail)
	p.Compared = capturestate.Comparison{Result: result, Detail: detail, EndedMs: s.task.Now().UnixMilli(), Request: p.Comparing.Request}
	// A warning of the database ends by itself, and the differences that it has explained are new then.
	if e.stopped == "" && (p.Tolerated || !e.differs() || len(s.databaseWarnings(n)) == 0) {
		p.Known, p.Tolerated = e.findings, false
	}
	p.Suspected = p.Suspected && e.stopped != ""
	p.Comparing, p.lane, p.failures = partialComparison{}, capturestate.ShortLane, 0
	switch {
	case result == capturestate.Equal:
		if p.Unverified = false; !e.Incomplete {
			p.clearRefuted()
		}
	case p.Unverified && !e.transient:
		p.Omitted, p.Unverified = cmp.Or(p.Omitted, unproven), false
	}
	if !e.transient {
		mayHideLoss := p.UncheckedMs != 0 && e.Incomplete // retention may have taken the record of a lost row since
		p.endDoubt(e.stopped == "" && e.Doubt == "" && !mayHideLoss)
	}
	if p.unsettledRounds++; !p.unsettled() {
		p.unsettledRounds = 0
	}
	return s.save(ctx, n)
}

// clearRefuted ends the warnings of earlier comparisons.
func (p *progress) clearRefuted() {
	if p.Why == foundDifferent {
		p.Gap = Gap{}
	}
	if p.Omitted == unproven {
		p.Omitted = ""
	}
}

// acceptDifferences belongs to --dismiss, before that clears the other warnings.
func (p *progress) acceptDifferences() {
	ofComparison := p.Why == foundDifferent || p.Omitted == unproven
	ofOtherCause := p.Why != "" && p.Why != foundDifferent || p.Omitted != "" && p.Omitted != unproven || p.Stale || p.Unread
	counted := p.Known.differs()
	p.Tolerated = p.Tolerated || ofOtherCause || p.unsettled() || ofComparison && !counted
	p.Comparing = partialComparison{}
	p.clearDoubts()
}

func (p *progress) clearDoubts() {
	p.Unverified, p.Suspected, p.Doubted, p.UncheckedMs = false, false, false, 0
}

// unsettled reports whether a table's readers are warned until a comparison has ended without a failure.
func (p *progress) unsettled() bool { return p.Unverified || p.Suspected || p.Doubted }

func (s *source) unsettledWarning(n Name, p *progress) string {
	state := "is being compared with its topic after an upgrade"
	if p.Suspected {
		state = "may differ from its topic: a comparison could not confirm a difference, and is repeated"
	} else if p.Doubted {
		state = "is not yet verified, and is being compared with its topic, since " + mayHaveGoneBack
	}
	if p.Compared.Result != "" && !p.newlyDoubted() {
		state += " (the last try: " + p.Compared.Detail + ")"
	}
	return fmt.Sprintf("table %q %s: wait for that, or accept it with %s --dismiss", n, state, s.command(n.String()))
}

// hidesDifferences reports whether a new difference may pass for an accepted one: see findings.exceeds.
func (f findings) hidesDifferences() bool {
	return len(f.Sample) == maxSample && f.Missing+f.Surplus+f.Different > maxSample
}

// comparisonCaveat returns a capturestate.Table.Caveat if the periodic comparison may miss an unlogged change. That is no warning, since
// nothing is known to be wrong. It names no connector, because any reader gets it.
func (s *source) comparisonCaveat(p *progress) string {
	const unnoticed = ", so a change that the database has not logged may stay unnoticed; "
	switch {
	case s.settings.Duration(keyCompareInterval) == 0 || p.Why != "":
	case p.Known.hidesDifferences():
		return fmt.Sprintf("has over %d dismissed differences in the table%srun %s --truncate", maxSample, unnoticed,
			capturestate.SnapshotCommand("CONNECTOR", "TABLE"))
	case p.Compared.Result == capturestate.Incomparable:
		return "cannot compare the table with its topic" + unnoticed + "`millstream connect describe` says why, and " +
			keyCompareInterval + "=0 accepts that"
	}
	return ""
}
