package metasync

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// copiesInWarning keeps a warning short enough for the node to show all of it.
const copiesInWarning = 16

// copies has a group's last copied offsets in one topic. Its text is "PARTITION=OFFSET PARTITION=OFFSET".
type copies map[record.Partition]record.Offset

// parseCopies leaves out what it cannot read, which only makes a remedy less exact.
func parseCopies(note string) copies {
	c := copies{}
	for word := range strings.FieldsSeq(note) {
		var n record.Partition
		var offset record.Offset
		if _, err := fmt.Sscanf(word, "%d=%d", &n, &offset); err == nil && n >= 0 && offset >= 0 {
			c[n] = offset
		}
	}
	return c
}

func (c copies) String() string {
	var words []string
	for _, n := range slices.Sorted(maps.Keys(c)) {
		words = append(words, fmt.Sprintf("%d=%d", n, c[n]))
	}
	return strings.Join(words, " ")
}

// suspect is a group in one topic, whose consumer may have started before the copy. See late_watch.go.
type suspect struct {
	topic       mirror.Topic
	late, early bool // its marks
	used        bool // it has committed here
	simple      bool // nobody has ever joined it in the other cluster
	complete    bool // copies has all of its offsets in the other cluster
	copies      copies
	own         copies // what it has committed here
}

// These words may follow the copies in a suspect's note.
const noteSimple, noteComplete = " simple", " complete"

func storedSuspect(t mirror.Topic, note string) suspect {
	return suspect{
		topic: t, copies: parseCopies(note), simple: strings.Contains(note, noteSimple), complete: strings.Contains(note, noteComplete),
	}
}

func (s *suspect) note() string {
	note := s.copies.String()
	if s.simple {
		note += noteSimple
	}
	if s.complete {
		note += noteComplete
	}
	return note
}

// membersContinue reports whether members have continued at the copies. Those of a simple group are not meant for members.
func (s *suspect) membersContinue(here mirror.Group) bool {
	return here.OnlyMembersCommit && s.used && !s.simple
}

// learn takes what the last refresh has seen in the other cluster. It precedes observe, whose copies count more.
func (s *suspect) learn(l *lateGroup) {
	if s.topic.Mirrored() {
		s.simple = l.simple
	}
	for p, offset := range l.originals {
		if _, isKnown := s.copies[p.number]; p.topic == s.topic.Name && (!isKnown || s.topic.Mirrored()) {
			s.copies[p.number] = offset
		}
	}
}

// observe takes the group's offsets here.
func (s *suspect) observe(offsets []mirror.GroupOffset) {
	s.own = copies{}
	for _, o := range offsets {
		if !o.Copied {
			s.used, s.own[o.Partition] = true, o.Offset
		} else if o.Offset >= 0 {
			s.copies[o.Partition] = o.Offset
		}
	}
}

// isExact reports whether the other cluster's offsets are the last copies. The way back may have brought a commit there, and a forced
// promotion may have kept another log or older offsets.
func (s *suspect) isExact() bool {
	return s.topic.Mirrored() || !s.topic.Promotion.Reverse && !s.topic.Promotion.Forced
}

// lacksCopies reports whether a commit may have replaced a copy that is unknown, such as one that the promotion has made.
func (s *suspect) lacksCopies() bool {
	for n := range s.own {
		if _, has := s.copies[n]; !has {
			return !s.topic.Mirrored() && !s.complete
		}
	}
	return false
}

// review finds what the promotion may have copied. recorded means that a refresh has seen a copy in the topic. there is zero if the
// other cluster was not asked. doubts means that a commit of which it cannot tell is suspect even without an early start.
func (s *suspect) review(offsets []mirror.GroupOffset, recorded, doubts bool, there sourceGroup) {
	for _, o := range offsets {
		original, hasOriginal := there.offsets[partition{o.Topic, o.Partition}]
		if isUntouched := !recorded && !s.topic.Promotion.Forced; hasOriginal && !o.Copied && (s.isExact() || isUntouched) {
			s.copies[o.Partition] = s.withinCut(o.Partition, original.offset)
		}
		if o.Copied || hasOriginal {
			s.late, s.early = s.late || !recorded, s.early || o.Early
			s.early = s.early || !recorded && !o.Copied // it may have appeared there after the promotion, and so have had no copy
		} else if there.err != nil {
			s.late = s.late || !recorded && doubts || o.Early
		}
	}
}

// takeOriginals suspects a group without a copy if it has offsets in the other cluster.
func (s *suspect) takeOriginals(there sourceGroup) {
	for p, original := range there.offsets {
		if p.topic == s.topic.Name {
			s.copies[p.number], s.complete, s.early = s.withinCut(p.number, original.offset), true, true
		}
	}
}

// withinCut limits an offset of the other cluster, whose records beyond the cut are not those here unless a way back writes them.
func (s *suspect) withinCut(n record.Partition, offset record.Offset) record.Offset {
	switch cut := s.topic.Promotion.Cut; {
	case s.topic.Promotion.Reverse:
		return offset
	case int(n) >= len(cut): // it was added there
		return 0
	default:
		return min(offset, cut[n])
	}
}

// isBack reports whether the group has committed at or below each of its copies, as after the reset. It then skips nothing.
func (s *suspect) isBack() bool {
	for n, copied := range s.copies {
		if own, has := s.own[n]; !has || own < 0 || own > copied {
			return false
		}
	}
	return len(s.copies) > 0 && !s.lacksCopies()
}

// isHarmless reports whether the copies in a promoted topic had passed all that was here at the first one. ends has the partitions that
// were late then, if that is still known; the cut is at least as high.
func (s *suspect) isHarmless(ends map[partition]record.Offset) bool {
	if s.topic.Mirrored() || len(s.copies) == 0 || s.lacksCopies() {
		return false
	}
	limits := copies{}
	for p, end := range ends {
		if p.topic == s.topic.Name {
			limits[p.number] = end
		}
	}
	if len(limits) == 0 {
		for n, end := range s.topic.Promotion.Cut {
			if _, reads := s.copies[record.Partition(n)]; reads {
				limits[record.Partition(n)] = end
			}
		}
	}
	for n, end := range limits {
		if s.copies[n] < end {
			return false
		}
	}
	return true
}

// warning is for a suspect that has committed. The reset may have been made unseen, and a second one would repeat records.
func (s *suspect) warning() issue {
	what := "a consumer, such as Flink, may have started here before its offsets were copied, and then may have skipped records"
	harmless := "if you have reset it since, or its consumers were started from a checkpoint of the other cluster, or after `millstream " +
		"group lag GROUP` showed the copied offsets"
	switch {
	case s.early:
		what = "its consumers seem to have started without a copied offset, by auto.offset.reset, and may have skipped records"
		harmless = "if you have reset it, or `millstream group lag GROUP` showed its offsets before they started"
	case len(s.copies) == 0:
		what = "the mirror cannot tell whether it has skipped records, because its offsets in the other cluster at the promotion are unknown"
		harmless = strings.Replace(harmless, "if", "if it is a new group, or", 1)
	}
	return issue{
		kind: kindGroup, what: fmt.Sprintf("it has committed in topic %s, and %s", s.topic.Name, what),
		remedy: harmless + ", nothing is wrong; otherwise " + s.restart(),
	}
}

// undecided is for a suspect that has not committed, while no task watches it.
func (s *suspect) undecided() issue {
	if s.early {
		return issue{
			kind: kindGroup, what: "its consumers begin, or have begun, by auto.offset.reset in topic " + s.topic.Name + ", because its " +
				"offsets were not copied in time",
			remedy: "if it stays in the other cluster, or is meant to begin anew here, nothing is wrong; otherwise " + s.restart(),
		}
	}
	return issue{
		kind: kindGroup, what: "it has yet to commit in topic " + s.topic.Name + ", and may have been copied after later records; no task " +
			"watches its first commit",
		remedy: "unless a consumer that does not join it, such as Flink, was started here before `millstream group lag GROUP` showed " +
			"offsets, nothing is wrong; otherwise " + s.restart(),
	}
}

func (s *suspect) restart() string {
	return "stop its consumers, " + s.reset() + ", and start them without a checkpoint of that run"
}

// reset returns the commands that take the group back to its copies.
func (s *suspect) reset() string {
	command := func(where, to string) string {
		return fmt.Sprintf("run `millstream group reset GROUP --topic %s%s %s --execute`", s.topic.Name, where, to)
	}
	byTime := command("", "--to-time TIME") + " with a time before that of the oldest record that they had not read in the other cluster"
	switch numbers := slices.Sorted(maps.Keys(s.copies)); {
	case len(numbers) == 0 || s.lacksCopies() && len(numbers) > copiesInWarning:
		return byTime
	case s.lacksCopies():
		return byTime + ", then " + (&suspect{topic: s.topic, copies: s.copies}).reset()
	case len(numbers) == 1:
		return command(fmt.Sprint(":", numbers[0]), fmt.Sprint("--to-offset ", s.copies[numbers[0]]))
	case len(numbers) <= copiesInWarning:
		return command(":PARTITION", "--to-offset OFFSET") + " for each PARTITION=OFFSET of " + s.copies.String()
	}
	return command("", fmt.Sprint("--to-offset ", slices.Min(slices.Collect(maps.Values(s.copies))))) + ", which is the lowest of its copies"
}
