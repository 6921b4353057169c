package mirrorstatus

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// maxOfKind limits the problems of one kind. Each topic still has its own reason.
	maxOfKind = 100
	// maxNamed is how many topics or tasks one problem names.
	maxNamed = 5
)

// problems returns an empty list rather than nil, for JSON.
func (in *Input) problems(topics []topic) []mirror.Problem {
	warnings := slices.Clone(in.Warnings)
	for _, t := range in.Tasks {
		warnings = append(warnings, t.Warnings...)
	}
	ofTasks := in.taskProblems()
	waits := func(t topic) bool { return t.State == mirror.StateWaiting && (!t.unreported || len(ofTasks) == 0) }
	all := slices.Concat(
		in.ownProblems(topics, len(ofTasks) == 0 && len(warnings) == 0), ofTasks,
		byReason(mirror.ProblemStopped, "stopped", topics, func(t topic) bool { return t.State == mirror.StateStopped }),
		lossProblems(topics), byReason(mirror.ProblemWaiting, "waiting", topics, waits),
	)
	var rest []mirror.Problem
	reasons := map[string]bool{}
	for _, t := range topics {
		if t.Reason != "" && !t.hidden {
			reasons[t.Reason] = true
		}
	}
	for _, text := range slices.Compact(slices.Sorted(slices.Values(warnings))) {
		if !repeats(text, reasons) && !strings.Contains(text, notCopied(in.Name)) {
			rest = append(rest, mirror.Problem{Kind: mirror.ProblemWarning, What: text})
		}
	}
	return append(append([]mirror.Problem{}, all...), bounded(rest)...)
}

// repeats reports whether a warning is the reason of a topic, alone or after "SUBJECT: ". Tasks warn of those for the connector's status.
func repeats(warning string, reasons map[string]bool) bool {
	_, afterSubject, _ := strings.Cut(warning, ": ")
	return reasons[warning] || reasons[afterSubject]
}

// ownProblems are those of the mirror as a whole. unexplained means that nothing else would say why it has no topics.
func (in *Input) ownProblems(topics []topic, unexplained bool) (all []mirror.Problem) {
	var readOnly, reversed int64
	for _, t := range in.Topics {
		if t.Mirrored() {
			readOnly++
		} else if t.Promotion != nil && t.Promotion.Reverse {
			reversed++
		}
	}
	say := func(kind mirror.ProblemKind, what, remedy string) {
		all = append(all, mirror.Problem{Kind: kind, What: what, Remedy: strings.ReplaceAll(remedy, "NAME", in.Name)})
	}
	const addAgain = "`millstream mirror add NAME --from …` continues the copy"
	switch {
	case in.Halted == mirror.StatePaused:
		say(mirror.ProblemPaused, "the mirror is paused, and misses what the source deletes meanwhile", "millstream mirror resume NAME")
	case in.Halted == mirror.StateRemoved:
		if readOnly > 0 {
			say(mirror.ProblemRemoved, "the mirror is removed, and has left "+count(readOnly, "read-only topic"),
				addAgain+", and `millstream mirror promote NAME --force` makes the topics writable as they are")
		}
		if reversed > 0 {
			say(mirror.ProblemRemoved, "the mirror is removed, so nothing is copied back from "+count(reversed, "reversed topic"),
				addAgain+", and `millstream mirror promote NAME --end-reverse --force` gives the way back up")
		}
	case len(topics) == 0 && unexplained:
		say(mirror.ProblemWaiting, "the mirror has no topic yet",
			"if the source has topics, check --topics and --exclude, and that its user there may describe them")
	}
	return all
}

func (in *Input) taskProblems() (all []mirror.Problem) {
	if in.Halted != "" {
		return nil
	}
	type cause struct {
		text                 string
		failed, disconnected bool
	}
	var causes []cause
	numbers := map[cause][]string{}
	for n, t := range in.Tasks {
		if t.Report != nil && t.Trouble == "" {
			continue
		}
		c := cause{cmp.Or(t.Trouble, "it is starting"), t.Failed, t.Disconnected && t.Trouble != ""}
		if numbers[c] == nil {
			causes = append(causes, c)
		}
		numbers[c] = append(numbers[c], strconv.Itoa(n))
	}
	for _, c := range causes {
		p := mirror.Problem{Kind: mirror.ProblemTask, What: named("task", numbers[c], 0) + ": " + c.text}
		switch {
		case c.failed:
			p.Remedy = fmt.Sprintf("correct the cause, then run `millstream mirror resume %s`", in.Name)
		case c.disconnected:
			p.Kind, p.What, p.Remedy = mirror.ProblemSource, "no connection to the source in "+p.What, in.withoutSource()
		}
		all = append(all, p)
	}
	return bounded(all)
}

func (in *Input) withoutSource() (remedy string) {
	ifLost := "promote %[1]s --force"
	if len(in.Topics) > 0 && !slices.ContainsFunc(in.Topics, mirror.Topic.Mirrored) {
		ifLost = "rm %[1]s"
	}
	return fmt.Sprintf("it is retried; `millstream mirror alter %[1]s` changes addresses and credentials. If the source is gone for good, "+
		"run `millstream mirror "+ifLost+"`", in.Name)
}

// byReason returns one problem for all topics with the same reason. The reason of a hidden topic may name it, so it is left out.
func byReason(kind mirror.ProblemKind, state string, topics []topic, applies func(topic) bool) (all []mirror.Problem) {
	var reasons []string
	same := map[string][]topic{}
	for _, t := range topics {
		if !applies(t) {
			continue
		}
		if t.hidden {
			t.Reason = "a user who may describe them sees why"
		}
		if same[t.Reason] == nil {
			reasons = append(reasons, t.Reason)
		}
		same[t.Reason] = append(same[t.Reason], t)
	}
	for _, reason := range reasons {
		verb, why := " is ", withPronoun(same[reason][0].Name, reason)
		if len(same[reason]) > 1 {
			verb, why = " are ", reason
		}
		all = append(all, mirror.Problem{Kind: kind, What: strings.TrimSuffix(topicNames(same[reason])+verb+state+": "+why, ": ")})
	}
	return bounded(all)
}

// withPronoun is for a reason that follows the name of its topic.
func withPronoun(topic, reason string) string {
	if rest, ok := strings.CutPrefix(reason, "topic "+topic+" "); ok {
		return "it " + rest
	}
	return reason
}

// lossProblems leaves out what a promoted topic has missed, since its promotion has accepted that.
func lossProblems(topics []topic) (all []mirror.Problem) {
	var missing, written []topic
	var missed, beyond int64
	for _, t := range topics {
		if t.Missed > 0 && t.Promoted.IsZero() {
			missing, missed = append(missing, t), missed+t.Missed
		}
		if t.BeyondCut > 0 {
			written, beyond = append(written, t), beyond+t.BeyondCut
		}
	}
	if missed > 0 {
		all = append(all, mirror.Problem{
			Kind:   mirror.ProblemMissed,
			What:   fmt.Sprintf("the source has deleted %s of %s before the copy", count(missed, "offset"), topicNames(missing)),
			Remedy: "they cannot be recovered; against more, raise the retention there, or the mirror's rate and tasks",
		})
	}
	if beyond > 0 {
		all = append(all, mirror.Problem{
			Kind:   mirror.ProblemBeyondCut,
			What:   fmt.Sprintf("the source has %s of %s beyond the cut", count(beyond, "offset"), topicNames(written)),
			Remedy: "stop the producers that still write there, and save those records as docs/operate/mirrors.md says",
		})
	}
	return all
}

// bounded takes problems of about one kind.
func bounded(all []mirror.Problem) []mirror.Problem {
	if more := len(all) - maxOfKind; more > 0 {
		return append(all[:maxOfKind], mirror.Problem{Kind: all[maxOfKind].Kind, What: count(int64(more), "more problem") + " of this kind"})
	}
	return all
}

func topicNames(topics []topic) string {
	var names []string
	for _, t := range topics {
		if !t.hidden {
			names = append(names, t.Name)
		}
	}
	return named("topic", names, len(topics)-len(names))
}

// named returns "task 1", "tasks 1, 2", "topics a, b and 7 more", or without names "7 topics".
func named(noun string, names []string, unnamed int) string {
	shown := names[:min(len(names), maxNamed)]
	switch more := unnamed + len(names) - len(shown); {
	case len(shown) == 0:
		return count(int64(more), noun)
	case more > 0:
		return fmt.Sprintf("%ss %s and %d more", noun, strings.Join(shown, ", "), more)
	case len(shown) > 1:
		return noun + "s " + strings.Join(shown, ", ")
	}
	return noun + " " + shown[0]
}

func count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
