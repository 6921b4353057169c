package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/mirror"
)

func (s *shell) mirrorVerify(c *urfave.Context) error {
	name, topics, err := mirrorWords(c)
	if err != nil {
		return err
	}
	result, err := s.requestOfMirror(c, fmt.Sprintf("mirror %q could not be verified", name), name, "verify", map[string]any{"topics": topics})
	if err != nil {
		return err
	}
	if err := s.show(c.String("output"), verificationListing(*result.Verification)); err != nil {
		return err
	}
	return s.judgeVerification(name, *result.Verification)
}

// verificationListing has the equal topics first, so that the others are on the screen at the end.
func verificationListing(v mirror.Verification) listing {
	l := listing{columns: []string{"topic", "result", "records", "not copied yet", "expired", "details"}, value: v}
	order := []mirror.Verdict{mirror.Equal, mirror.Incomparable, mirror.Differs}
	for _, t := range slices.SortedStableFunc(slices.Values(v.Topics), func(a, b mirror.VerifiedTopic) int {
		return cmp.Or(slices.Index(order, a.Verdict)-slices.Index(order, b.Verdict), min(len(a.Details), 1)-min(len(b.Details), 1))
	}) {
		details := orDash(oneLine(strings.Join(t.Details, "; ")))
		l.rows = append(l.rows, []string{t.Name, string(t.Verdict), known(t.Records), known(t.Behind), known(t.Expired), details})
		l.names = append(l.names, t.Name)
	}
	return l
}

func (s *shell) judgeVerification(name string, v mirror.Verification) error {
	var differing, incomparable, doubted []string
	var records, behind int64
	for _, t := range v.Topics {
		records, behind = records+t.Records, behind+t.Behind
		if t.Verdict == mirror.Differs {
			differing = append(differing, t.Name)
		} else if t.Verdict != mirror.Equal {
			incomparable = append(incomparable, t.Name)
		} else if t.SchemaDoubts {
			doubted = append(doubted, t.Name)
		}
	}
	switch {
	case differing != nil:
		return fail(exitFailure, "not all topics equal their originals").because("%.300s", strings.Join(differing, ", ")).
			hint("`millstream mirror status %s` may say why", name)
	case incomparable != nil:
		return fail(exitPartial, "not all topics can be compared").because("%.300s", strings.Join(incomparable, ", "))
	case doubted != nil:
		return fail(exitPartial, "all records are equal, but some may be decoded with a wrong schema").
			because("%.300s", strings.Join(doubted, ", ")).hint("the details of those topics say what to do")
	case len(v.Topics) == 0:
		return fail(exitPartial, fmt.Sprintf("mirror %q has no topic to compare", name)).hint("millstream mirror status %s", name)
	}
	s.notef("%s in %s compared, and all are equal", count(records, "record"), count(int64(len(v.Topics)), "topic"))
	if behind > 0 {
		s.sayf("warning: not copied yet, and so not compared: %s", count(behind, "offset"))
	}
	return nil
}

func (s *shell) mirrorPromote(c *urfave.Context) error {
	name, topics, err := mirrorWords(c)
	if err != nil {
		return err
	}
	if c.Duration("wait") < 0 {
		return usage("--wait is negative").hint("--wait 30s")
	}
	if c.Bool("reverse") && c.Bool("end-reverse") {
		return usage("--reverse and --end-reverse exclude each other").hint("one of them")
	}
	asked := mirror.Promote{
		Topics: topics, Force: c.Bool("force"), Reverse: c.Bool("reverse"), EndReverse: c.Bool("end-reverse"),
		WaitMs: max(1, c.Duration("wait").Milliseconds()),
	}
	what := fmt.Sprintf("the promotion of mirror %q is not complete", name)
	if asked.EndReverse {
		what = fmt.Sprintf("mirror %q has not stopped copying back", name)
	}
	result, err := s.requestOfMirror(c, what, name, "promote", asked)
	if result.Promoted == nil {
		return err
	}
	done := *result.Promoted
	if err == nil || len(done.Topics) > 0 {
		if err := s.show(c.String("output"), promotionListing(done, asked.EndReverse, time.Now())); err != nil {
			return err
		}
	}
	s.noteSettings(done.Warnings, nil)
	if f, ok := errors.AsType[*failure](err); ok && len(done.Topics) > 0 {
		f.code = exitPartial
	}
	return err
}

func promotionListing(p mirror.Promoted, endsReverse bool, now time.Time) listing {
	const maxShownCuts = 8
	l := listing{columns: []string{"topic", "result", "end offsets", "note"}, value: p}
	for _, t := range p.Topics {
		ends := t.Cut
		if endsReverse {
			ends = t.End
		}
		result, cut := "promoted", orDash(strings.Trim(fmt.Sprint(ends[:min(len(ends), maxShownCuts)]), "[]"))
		if endsReverse && !t.Reverse {
			result = "no longer copied back"
		} else if t.Already {
			result = "promoted before"
		}
		if len(ends) > maxShownCuts {
			cut += fmt.Sprintf(" and %d more", len(ends)-maxShownCuts)
		}
		var notes []string
		if t.Forced {
			notes = append(notes, "forced; "+forcedLag(t, now))
		}
		if t.Reverse {
			notes = append(notes, "new records are copied to the source")
		}
		l.rows, l.names = append(l.rows, []string{t.Name, result, cut, orDash(strings.Join(notes, "; "))}), append(l.names, t.Name)
	}
	return l
}

// forcedLag says nothing of other losses, which are warnings. An idle topic's check is stored about once a minute, so its time is no lag.
func forcedLag(t mirror.PromotedTopic, now time.Time) string {
	switch {
	case t.LagRecords < 0:
		return "its lag is unknown"
	case t.LagRecords == 0 && t.LagKnownMs == 0:
		return "it had no lag"
	case t.LagRecords == 0:
		return "it had no lag when last checked, at " + time.UnixMilli(t.LagKnownMs).UTC().Format(time.RFC3339)
	case t.LagKnownMs > 0:
		return fmt.Sprintf("its lag was %s, %s ago", count(t.LagRecords, "record"), roughMs(new(now.UnixMilli()-t.LagKnownMs)))
	}
	return "its lag was " + count(t.LagRecords, "record")
}
