package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
)

// Without --all, a status fits a screen or two.
const (
	maxShownProblems = 8
	maxShownTopics   = 20
)

func (s *shell) mirrorList(c *urfave.Context) error {
	if err := cmp.Or(noArguments(c), checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.callMirrors(c, "the mirrors could not be listed", func(ctx context.Context, w way) error {
		var all mirrorListResponse
		if err := w.getMirrors(ctx, "", &all); err != nil {
			return err
		}
		return s.show(c.String("output"), mirrorListing(all.Mirrors, time.Now()))
	})
}

func mirrorListing(all []mirror.Status, now time.Time) listing {
	l := listing{columns: slices.Concat([]string{"name", "source", "state", "topics"}, figureColumns, []string{"problem"}), value: all}
	for _, m := range all {
		problem := "-"
		if len(m.Problems) > 0 {
			problem = fmt.Sprintf("%.100s", oneLine(m.Problems[0].What))
		}
		row := []string{m.Name, orDash(fmt.Sprintf("%.60s", m.Source)), string(m.State), strconv.Itoa(topicsOfMirror(m))}
		l.rows, l.names = append(l.rows, append(append(row, figureCells(m.Figures, now)...), problem)), append(l.names, m.Name)
	}
	return l
}

func topicsOfMirror(m mirror.Status) (n int) {
	for _, count := range m.States {
		n += count
	}
	return n
}

var figureColumns = []string{"copied", "lag", "lag time", "rate", "left"}

func figureCells(f mirror.Figures, now time.Time) []string {
	cells := []string{"-", "-", roughMs(f.LagMs), "-", "-"}
	if f.Percent != nil {
		cells[0] = fmt.Sprintf("%d%%", *f.Percent)
	}
	if f.LagRecords != nil {
		cells[1] = strconv.FormatInt(*f.LagRecords, 10)
		if f.Stale {
			cells[1] += " (" + lagAge(f, now) + ")"
		}
	}
	if f.BytesPerSecond >= 1 {
		cells[3] = humanize.IBytes(uint64(f.BytesPerSecond)) + "/s"
	}
	if f.LeftMs != nil && *f.LeftMs > 0 {
		cells[4] = roughMs(f.LeftMs)
	}
	return cells
}

func lagAge(f mirror.Figures, now time.Time) string {
	if f.Checked.IsZero() {
		return "last known"
	}
	return roughMs(new(now.Sub(f.Checked).Milliseconds())) + " ago"
}

// roughMs writes a duration with no more precision than its size deserves, or "-" for nil.
func roughMs(ms *int64) string {
	if ms == nil {
		return "-"
	}
	switch d := time.Duration(max(0, *ms)) * time.Millisecond; {
	case d >= time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	case d >= 10*time.Second:
		return d.Round(time.Second).String()
	default:
		return strconv.FormatFloat(d.Round(100*time.Millisecond).Seconds(), 'f', -1, 64) + "s"
	}
}

func (s *shell) mirrorStatus(c *urfave.Context) error {
	name, topics, err := mirrorWords(c)
	if err != nil {
		return err
	}
	status, caughtUp, err := s.awaitCaughtUp(c, name, topics)
	if err != nil {
		return err
	}
	if status, err = withOnlyTopics(status, topics); err != nil {
		return err
	}
	if form := c.String("output"); form != "table" {
		err = s.show(form, listing{names: mirrorTopicListing(status.Topics, time.Now()).names, value: status})
	} else {
		err = s.printMirror(status, c.Bool("all") || len(topics) > 0, time.Now())
	}
	if err == nil && c.IsSet("wait") && !caughtUp {
		state := string(status.State)
		if status.GroupsPending {
			state += ", and has yet to copy the groups or to check the schema ids"
		} else if status.State == mirror.StatePromoted || status.CaughtUp {
			state += ", and has yet to look for records beyond the cut"
		}
		return fail(exitPartial, fmt.Sprintf("mirror %q has not caught up within %s", name, c.Duration("wait"))).because("it is %s", state)
	}
	return err
}

// awaitCaughtUp returns the status when some topics, or all, have caught up, or when --wait has passed.
func (s *shell) awaitCaughtUp(c *urfave.Context, name string, topics []string) (mirror.Status, bool, error) {
	policy := backoff.Policy{Min: statusPollInterval, Max: time.Second}
	var began time.Time // by the node's clock
	for attempt, until := 0, time.Now().Add(c.Duration("wait")); ; attempt++ {
		status, err := s.readMirror(c, fmt.Sprintf("the status of mirror %q could not be read", name), name)
		began = cmp.Or(began, status.Time)
		caughtUp := hasCaughtUp(status, topics) && hasLookedSince(began, status, topics)
		if err != nil || caughtUp || !time.Now().Before(until) {
			return status, caughtUp, err
		}
		if err := policy.Wait(c.Context, attempt); err != nil {
			return status, false, err
		}
	}
}

// hasCaughtUp judges some topics, or all. One that is missing may not have been created yet.
func hasCaughtUp(status mirror.Status, topics []string) bool {
	if len(topics) == 0 {
		return status.CaughtUp
	}
	// The first look at the originals of promoted topics ends GroupsPending, or without a mirrored topic is part of CaughtUp.
	hasMirrored := slices.ContainsFunc(status.Topics, func(t mirror.TopicStatus) bool { return t.Promoted.IsZero() })
	looked := status.CaughtUp || hasMirrored && !status.GroupsPending
	named, missing := withOnlyTopics(status, topics)
	return missing == nil && !slices.ContainsFunc(named.Topics, func(t mirror.TopicStatus) bool {
		return !t.CaughtUp() || t.State == mirror.StateFollowing && status.GroupsPending || t.State == mirror.StatePromoted && !looked
	})
}

// hasLookedSince reports whether the originals of the promoted ones of some topics, or of all, have been looked at after a time.
func hasLookedSince(since time.Time, status mirror.Status, topics []string) bool {
	if anyPromoted := status.States[mirror.StatePromoted]+status.States[mirror.StateReversed] > 0; anyPromoted && len(topics) == 0 &&
		!status.Looked.After(since) { // also those that the caller may not describe
		return false
	}
	named, _ := withOnlyTopics(status, topics)
	return !slices.ContainsFunc(named.Topics, func(t mirror.TopicStatus) bool {
		return !t.Promoted.IsZero() && (!status.Looked.After(since) || !status.Looked.After(t.Promoted))
	})
}

func withOnlyTopics(status mirror.Status, names []string) (mirror.Status, error) {
	if len(names) == 0 {
		return status, nil
	}
	status.Topics = slices.DeleteFunc(slices.Clone(status.Topics), func(t mirror.TopicStatus) bool { return !slices.Contains(names, t.Name) })
	for _, name := range names {
		if !slices.ContainsFunc(status.Topics, func(t mirror.TopicStatus) bool { return t.Name == name }) {
			return status, fail(exitNotFound, fmt.Sprintf("mirror %q has no topic %q", status.Name, name)).
				hint("`millstream mirror status %s --all` lists them", status.Name)
		}
	}
	return status, nil
}

// printMirror begins with what is wrong. Unless all is set, it lists only the gravest problems and topics.
func (s *shell) printMirror(m mirror.Status, all bool, now time.Time) error {
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(s.Stdout, "%-8s %s\n", label, printable(oneLine(text)))
		}
	}
	for i, p := range m.Problems {
		if i == maxShownProblems && !all {
			line("problem", fmt.Sprintf("and %d more: --all lists them", len(m.Problems)-i))
			break
		}
		line("problem", p.What)
		line("    try", p.Remedy)
	}
	if len(m.Problems) > 0 {
		fmt.Fprintln(s.Stdout)
	}
	for _, fact := range mirrorFacts(m, now) {
		line(fact[0], fact[1])
	}
	if m.WithoutID > 0 {
		line("note", fmt.Sprintf("the source gives no ID for %s, so one that is recreated and refilled within seconds may go unnoticed; "+
			"`millstream mirror verify %s` compares all records", count(int64(m.WithoutID), "topic"), m.Name))
	}
	if len(m.Topics) == 0 {
		return nil
	}
	topics := slices.SortedStableFunc(slices.Values(m.Topics), byGravity)
	more := len(topics) - maxShownTopics
	if more > 0 && !all {
		topics = topics[:maxShownTopics]
		defer fmt.Fprintf(s.Stdout, "and %s: --all lists them\n", count(int64(more), "more topic"))
	}
	fmt.Fprintln(s.Stdout)
	return s.show("table", mirrorTopicListing(topics, now))
}

// byGravity orders topics by state, then those with lost records first, then by descending lag.
func byGravity(a, b mirror.TopicStatus) int {
	lag := func(t mirror.TopicStatus) int64 { return *cmp.Or(t.LagRecords, new(int64)) }
	return cmp.Or(cmp.Compare(slices.Index(mirror.ByGravity, a.State), slices.Index(mirror.ByGravity, b.State)),
		cmp.Compare(b.Missed+b.MayLack+b.BeyondCut, a.Missed+a.MayLack+a.BeyondCut), cmp.Compare(lag(b), lag(a)))
}

// mirrorFacts returns labels and texts. An empty text is not shown.
func mirrorFacts(m mirror.Status, now time.Time) [][2]string {
	var states []string
	for _, state := range mirror.ByGravity {
		if n := m.States[state]; n > 0 {
			states = append(states, fmt.Sprintf("%d %s", n, state))
		}
	}
	topics := cmp.Or(strings.Join(states, ", "), "none")
	if m.HiddenTopics > 0 {
		topics += fmt.Sprintf("; you may not describe %d of them", m.HiddenTopics)
	}
	source, copied, lag, rate, left := m.Source, "", "", "", ""
	if m.SourceCluster != "" {
		source += " (cluster " + m.SourceCluster + ")"
	}
	if m.Percent != nil {
		copied = fmt.Sprintf("%d%% of %s in %s", *m.Percent, count(m.Offsets, "offset"), count(int64(m.Partitions), "partition"))
	}
	switch {
	case m.LagRecords == nil && m.Partitions > 0:
		lag = "unknown"
	case m.LagRecords == nil:
	case m.Stale:
		lag = fmt.Sprintf("%s (%s); it may have grown since", count(*m.LagRecords, "record"), lagAge(m.Figures, now))
	default:
		lag = count(*m.LagRecords, "record") + ", " + roughMs(m.LagMs)
	}
	if m.LagRecords != nil && m.LagUnknown > 0 {
		lag += "; unknown for " + count(int64(m.LagUnknown), "more topic")
	}
	if m.OffsetsPerSecond >= 0.5 {
		rate = fmt.Sprintf("%.0f records/s, %s/s", m.OffsetsPerSecond, humanize.IBytes(uint64(m.BytesPerSecond)))
	}
	if m.LeftMs != nil && *m.LeftMs > 0 {
		left = "about " + roughMs(m.LeftMs)
	} else if m.LeftMs == nil && m.State == mirror.StateCopying {
		left = "unknown: the lag has not shrunk lately"
	}
	return [][2]string{
		{"mirror", m.Name}, {"source", source}, {"owner", m.Owner}, {"state", string(m.State)}, {"topics", topics}, {"copied", copied},
		{"lag", lag}, {"rate", rate}, {"left", left}, {"also", copiedKinds(m.Copied)},
	}
}

// copiedKinds lists what is kept in step beside topics.
func copiedKinds(copied map[string]int64) string {
	var all []string
	for _, kind := range slices.Sorted(maps.Keys(copied)) {
		if n := copied[kind]; n > 0 {
			all = append(all, count(n, strings.Replace(strings.TrimSuffix(kind, "s"), "acl", "ACL", 1)))
		}
	}
	return strings.Join(all, ", ")
}

func mirrorTopicListing(topics []mirror.TopicStatus, now time.Time) listing {
	l := listing{columns: slices.Concat([]string{"topic", "state", "partitions"}, figureColumns, []string{"note"})}
	for _, t := range topics {
		row := append([]string{t.Name, string(t.State), strconv.Itoa(t.Partitions)}, figureCells(t.Figures, now)...)
		l.rows, l.names = append(l.rows, append(row, orDash(mirrorTopicNote(t)))), append(l.names, t.Name)
	}
	return l
}

// mirrorTopicNote shortens the reason, which the problems have in full.
func mirrorTopicNote(t mirror.TopicStatus) string {
	var notes []string
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	why, _, _ := strings.Cut(oneLine(t.Reason), "; ")
	note(why != "", fmt.Sprintf("%.80s", why))
	note(t.Missed > 0, count(t.Missed, "offset")+" missed")
	note(t.MayLack > 0, "may lack "+count(t.MayLack, "message"))
	note(t.BeyondCut > 0, count(t.BeyondCut, "offset")+" beyond the cut")
	note(t.GroupsBehind > 0, count(t.GroupsBehind, "committed offset")+" not copied back")
	note(t.Forced, "forced")
	note(t.State == mirror.StateReversed && !t.Shifted, "same offsets in the source")
	note(t.Shifted, "other offsets in the source: groups are translated")
	return strings.Join(notes, ", ")
}
