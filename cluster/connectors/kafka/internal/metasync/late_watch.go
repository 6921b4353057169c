package metasync

// A consumer that has started early may commit for the first time when its group is no longer copied: after the promotion, or after the
// other cluster has deleted the group. The marks of late_copy.go and early_start.go therefore outlast both, and are watched here without
// the other cluster. The commit replaces the copied offset, which is the remedy, so that is stored beside the mark:
//
//	orders is late for the group, whose copy is 5      "0=5" is stored
//	orders is promoted at 20                           the mark stays; the copy 20 would end it, since nothing could be skipped
//	a consumer commits without joining the group       a warning for an hour, which names offset 5
//	it is seen at or below offset 5                    the mark ends
//	no task runs before that commit                    the status and the removal name the group; see unwatched.go
//
// A group may also have no mark, although it has offsets in the other cluster: a promotion cannot store one, and a group that appears
// there afterwards is never copied. So each look reviews the groups that have offsets of a promoted topic here, and no recorded copy.
// If the group has committed, only the other cluster can tell it from a new one, and so is asked. A way back waits for that before it
// replaces the offsets there; see NeverCopied.
//
// The first review after the promotion must have a response. Without one, a group that has had no members is marked without copies:
// nobody can tell. The task then repeats it for reviewRetries. A request cannot store that it has reviewed, so it doubts such commits
// until a task has run, or the mirror is removed.
//
// A mirror that is added after the promotion does not know what was copied. In place of the first review, it records the groups that have
// offsets here, as if it had copied those. It then reviews the others like any mirror. See also moved_groups.go.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// reviewTimeout is how long a review waits for the other cluster.
const reviewTimeout = 3 * time.Second

// reviewRetries is for how long a review is repeated while the other cluster does not respond.
const reviewRetries = 5 * time.Minute

// reviewInterval is how often a later review looks at a group that has committed, and is no suspect.
const reviewInterval = time.Minute

// The notes of a reviewKey, before and after the first review.
const reviewDue, reviewDone = "due", "done"

// reviewKey exists from a topic's promotion on. A mirror that is added after that has it once it has recorded the groups here.
func reviewKey(mark string) string { return prefixLate + mark }

// copiesKey has the last copied offsets of a marked group in one topic.
func copiesKey(mark, group string) string { return prefixLate + mark + "/" + digest(group) }

func isSuspicion(mark string) bool {
	return strings.HasPrefix(mark, latePrefix) || isEarlyMark(mark)
}

// hasSuspicion reports whether the note of a group has an early start or a late copy.
func hasSuspicion(note string) bool { return strings.ContainsAny(note, earlyPrefix+latePrefix) }

// lateWatch is one look at the marked groups of some topics.
type lateWatch struct {
	env    *site.Env
	memory *memory
	topics []mirror.Topic
	// late is that of the last group pass. examined has the groups that it has warned of itself. Both may be nil.
	late     map[string]*lateGroup
	examined map[string]topicMarks
	// committed has the time at which each copiesKey was first seen with a commit, and each reviewKey first went unanswered. It
	// outlasts the look.
	committed map[string]time.Time
	// reviewed has the groups that were looked at in the last reviewInterval, by name. It outlasts the look, and may be nil.
	reviewed map[string]time.Time
	// removed means that the mirror is. Its removal has named the doubtful commits, and each new group would be named for ever.
	removed bool

	issues    issues
	undecided issues // of the marked groups that have not committed

	byName     map[string]mirror.Topic
	marks      map[string]string // the topicMark of each topic
	unreviewed map[string]bool   // by topic: its first review is due
	unrecorded map[string]bool   // by topic: it is promoted, and has no reviewKey
	reviewsAll bool              // some topic gets a review
	unanswered bool              // the other cluster has failed, and is not asked again
	notes      map[string]string // to store
	kept       map[string]bool   // the copiesKeys that are still needed
}

// run returns an error of reading the groups here apart from one of storing.
func (w *lateWatch) run(ctx context.Context) (unread, _ error) {
	w.issues, w.undecided, w.notes, w.kept = issues{}, issues{}, map[string]string{}, map[string]bool{}
	w.byName, w.marks, w.unreviewed = map[string]mirror.Topic{}, map[string]string{}, map[string]bool{}
	w.unrecorded = map[string]bool{}
	watched := topicMarks{}
	for _, t := range w.topics {
		mark := topicMark(t.ID)
		if w.byName[t.Name], w.marks[t.Name], watched[mark] = t, mark, true; !t.Mirrored() && w.memory.note(reviewKey(mark)) == reviewDue {
			w.unreviewed[t.Name] = true
		}
		if isTask := w.memory.store != nil; isTask && !t.Mirrored() && !w.memory.has(reviewKey(mark)) {
			w.unrecorded[t.Name] = true
		}
		w.reviewsAll = w.reviewsAll || w.unreviewed[t.Name] || w.unrecorded[t.Name] || w.getsLaterReviews(t)
	}
	marked := map[string]bool{}
	for _, key := range w.memory.keys(prefixGroup) {
		if slices.ContainsFunc(strings.Fields(w.memory.note(key)), func(m string) bool { return isSuspicion(m) && watched[m[1:]] }) {
			marked[key] = true
		}
	}
	if len(marked) > 0 || w.reviewsAll {
		unread = w.readGroups(ctx, marked)
	}
	if unread == nil {
		w.endReviews()
	}
	if err := w.memory.set(ctx, w.notes); err != nil || unread != nil {
		return unread, err
	}
	return nil, w.memory.keepOnly(ctx, prefixLate, func(key string) bool {
		mark, _, isCopies := strings.Cut(strings.TrimPrefix(key, prefixLate), "/")
		return !watched[mark] || !isCopies || w.kept[key]
	})
}

func (w *lateWatch) getsLaterReviews(t mirror.Topic) bool {
	return w.env.Source != nil && t.Promotion != nil && w.memory.has(reviewKey(w.marks[t.Name]))
}

// endReviews leaves only those first reviews due that are to be repeated.
func (w *lateWatch) endReviews() {
	for name := range w.unrecorded {
		w.notes[reviewKey(w.marks[name])] = reviewDone
	}
	now := w.env.Task.Now()
	for name := range w.unreviewed {
		key := reviewKey(w.marks[name])
		if w.committed[key].IsZero() {
			w.committed[key] = now
		}
		if !w.unanswered || now.Sub(w.committed[key]) >= reviewRetries {
			w.notes[key] = reviewDone
			delete(w.committed, key)
		}
	}
}

// review is that of one suspect. A repeated one marks no group, because those that have come since the first are new. It clears none
// either: a group that the other cluster lacks by then may have been deleted there.
func (w *lateWatch) review(s *suspect, here mirror.Group, offsets []mirror.GroupOffset, recorded bool, there sourceGroup) {
	isRepeated := !w.committed[reviewKey(w.marks[s.topic.Name])].IsZero()
	if isRepeated && !s.late {
		return
	}
	s.review(offsets, recorded, !here.Joined && !w.removed, there)
}

// readGroups looks at the groups whose groupKey is marked, or in a review at all.
func (w *lateWatch) readGroups(ctx context.Context, marked map[string]bool) error {
	names, unread := w.env.Target.Groups.List(ctx)
	now := w.env.Task.Now()
	needsEveryGroup := len(w.unreviewed) > 0 || len(w.unrecorded) > 0
	maps.DeleteFunc(w.reviewed, func(_ string, at time.Time) bool { return now.Sub(at) >= reviewInterval || needsEveryGroup })
	names = slices.DeleteFunc(names, func(name string) bool {
		isDue := w.reviewsAll && w.reviewed[name].IsZero()
		return !isDue && !marked[groupKey(name)]
	})
	for some := range slices.Chunk(names, groupsInStep) {
		groups := w.env.Target.Groups.Describe(ctx, some)
		there := w.readThere(ctx, groups)
		for _, here := range groups {
			delete(marked, groupKey(here.Name))
			if unread = cmp.Or(unread, here.Err); here.Err == nil && !here.Share {
				w.check(here, there[here.Name])
			}
			if isSettled := here.Err == nil && len(here.Offsets) > 0; isSettled && w.reviewed != nil {
				w.reviewed[here.Name] = now
			}
		}
	}
	if unread == nil {
		w.settleAbsent(marked)
	}
	return unread
}

// settleAbsent takes the keys of marked groups that do not exist here. Such a group is copied anew while its topic is mirrored. After the
// promotion its marks stay, because the commit of an early consumer brings it back.
func (w *lateWatch) settleAbsent(keys map[string]bool) {
	isMirrored := topicMarks{}
	for _, t := range w.topics {
		isMirrored[w.marks[t.Name]] = t.Mirrored()
	}
	for key := range keys {
		marks := slices.DeleteFunc(strings.Fields(w.memory.note(key)), func(m string) bool { return isSuspicion(m) && isMirrored[m[1:]] })
		w.notes[key] = strings.Join(marks, " ")
		for _, m := range marks {
			if isSuspicion(m) {
				w.kept[prefixLate+m[1:]+"/"+strings.TrimPrefix(key, prefixGroup)] = true
			}
		}
	}
}

func (w *lateWatch) storedMarks(group string) topicMarks {
	marks := topicMarks{}
	for mark := range strings.FieldsSeq(w.memory.note(groupKey(group))) {
		marks[mark] = true
	}
	return marks
}

// readThere returns the other cluster's offsets of the groups that have committed here, and whose copies may be unknown.
func (w *lateWatch) readThere(ctx context.Context, groups []mirror.Group) map[string]sourceGroup {
	var asked []sourceGroup
	for _, g := range groups {
		marks := w.storedMarks(g.Name)
		isReplaced := func(o mirror.GroupOffset) bool {
			mark := w.marks[o.Topic]
			isFirst := w.unreviewed[o.Topic] && !g.OnlyMembersCommit && (o.Early || !marks[mark] || marks[latePrefix+mark])
			return !o.Copied && (isFirst || w.judgesMove(w.byName[o.Topic], marks))
		}
		if !g.Reserved && !g.Share && w.env.HasGroup(g.Name) && slices.ContainsFunc(g.Offsets, isReplaced) {
			asked = append(asked, sourceGroup{name: g.Name, err: site.ErrOmitted})
		}
	}
	if len(asked) > 0 && w.env.Source != nil && !w.unanswered {
		ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
		defer cancel()
		readOffsets(ctx, w.env.Source, asked, w.byName, false)
		w.dropReturned(ctx, asked)
	}
	all := map[string]sourceGroup{}
	for _, g := range asked {
		all[g.name], w.unanswered = g, w.unanswered || g.err != nil && !isDenied(g.err)
	}
	return all
}

// dropReturned follows the reading of groups in the other cluster, and leaves out the offsets that a way back has committed there.
func (w *lateWatch) dropReturned(ctx context.Context, groups []sourceGroup) {
	stored, err := w.env.Target.Offsets.Stored(ctx)
	for i, g := range groups {
		groups[i].err = cmp.Or(g.err, err)
		maps.DeleteFunc(g.offsets, func(p partition, _ committed) bool {
			return err != nil || strings.Contains(stored[site.ReturnedKey(p.topic, p.number, g.name)].Note, w.byName[p.topic].ID.String())
		})
	}
}

// judgesMove reports whether a group has had no copy in a promoted topic, so that its commit is compared with its offsets in the other
// cluster. That happens once: a way back may replace them afterwards.
func (w *lateWatch) judgesMove(t mirror.Topic, marks topicMarks) bool {
	return w.getsLaterReviews(t) && !marks[w.marks[t.Name]]
}

// check decides about each of a group's topics.
func (w *lateWatch) check(here mirror.Group, there sourceGroup) {
	marks, offsets := w.storedMarks(here.Name), offsetsByTopic(here)
	before := maps.Clone(marks)
	for _, t := range w.topics {
		mark := w.marks[t.Name]
		if w.unrecorded[t.Name] && len(offsets[t.Name]) > 0 {
			marks[mark] = true
		}
		isReviewed := len(offsets[t.Name]) > 0 && (w.unreviewed[t.Name] || w.judgesMove(t, marks))
		if !marks[latePrefix+mark] && !marks[earlyPrefix+mark] && !isReviewed {
			continue
		}
		key := copiesKey(mark, here.Name)
		s := storedSuspect(t, w.memory.note(key))
		s.late, s.early = marks[latePrefix+mark], marks[earlyPrefix+mark]
		if l := w.late[here.Name]; l != nil {
			s.learn(l)
		}
		if s.observe(offsets[t.Name]); w.unreviewed[t.Name] {
			w.review(&s, here, offsets[t.Name], marks[mark], there)
		} else if s.used && w.judgesMove(t, marks) {
			s.takeOriginals(there) // judge ends the suspicion if it is not further here, as after a reset
		}
		if s.late || s.early {
			marks[mark] = marks[mark] || !t.Mirrored()
			w.judge(here, key, &s)
		}
		if marks[latePrefix+mark], marks[earlyPrefix+mark] = s.late, s.early; s.late || s.early {
			w.notes[key], w.kept[key] = s.note(), true
			if !s.used && (len(offsets[t.Name]) > 0 || s.early && here.HasMembers) && !isOfTasks(here) {
				w.undecided.add(s.undecided(), here.Name)
			}
		} else {
			delete(w.committed, key)
		}
	}
	if maps.DeleteFunc(marks, func(_ string, has bool) bool { return !has }); !maps.Equal(marks, before) {
		w.notes[groupKey(here.Name)] = strings.Join(slices.Sorted(maps.Keys(marks)), " ")
	}
}

func offsetsByTopic(g mirror.Group) map[string][]mirror.GroupOffset {
	offsets := map[string][]mirror.GroupOffset{}
	for _, o := range g.Offsets {
		offsets[o.Topic] = append(offsets[o.Topic], o)
	}
	return offsets
}

// isOfTasks reports whether a group's copies are those of an application or a query, which never begins by auto.offset.reset unnoticed.
func isOfTasks(g mirror.Group) bool {
	return slices.ContainsFunc(g.Offsets, func(o mirror.GroupOffset) bool { return o.Copied && task.IsOwnNote(o.Metadata) })
}

// judge warns of a suspect, or ends the suspicion.
func (w *lateWatch) judge(here mirror.Group, key string, s *suspect) {
	if s.topic.Mirrored() && w.examined[here.Name] != nil {
		s.late = s.late && !s.isBack()
		return
	}
	now := w.env.Task.Now()
	if !s.used {
		delete(w.committed, key)
	} else if w.committed[key].IsZero() {
		w.committed[key] = now
	}
	var ends map[partition]record.Offset
	if l := w.late[here.Name]; l != nil && !l.unknown[latePrefix+w.marks[s.topic.Name]] {
		ends = l.ends
	}
	isOver := s.used && now.Sub(w.committed[key]) >= lateShown
	isReversed := !s.topic.Mirrored() && s.topic.Promotion.Reverse // the end of the way back names the group again
	switch beginsAnew := s.early && !w.env.HasGroup(here.Name); {  // the remedy of startedEarly
	case here.Reserved || beginsAnew && !s.topic.Mirrored() || s.isBack() || isOver && !isReversed:
		s.late, s.early = false, false
	case beginsAnew:
	case !s.early && (s.membersContinue(here) || s.isHarmless(ends)):
		s.late = false
	case s.used && !isOver:
		warning := s.warning()
		isTask, seesReset := w.memory.store != nil, len(s.copies) > 0 && !s.lacksCopies()
		if isTask && !seesReset {
			warning.remedy += "; this warning ends when the mirror has run for an hour, even after that reset"
		} else if isTask {
			warning.remedy += "; this warning ends when the mirror sees that reset before they start, or has run for an hour"
		}
		w.issues.add(warning, here.Name)
	}
}

// promotedWatch returns the look at the promoted topics. It first stores those that are new, which needs no other cluster.
func promotedWatch(ctx context.Context, env *site.Env, m *memory) (*lateWatch, error) {
	w, notes := &lateWatch{env: env, memory: m, committed: map[string]time.Time{}}, map[string]string{}
	own := topicMarks{}
	for _, t := range env.Target.Logs.Topics() {
		if own[topicMark(t.ID)] = true; t.Mirrored() {
			continue
		}
		if m.note(prefixTopic+t.Name) == noteSelected { // otherwise the mirror was added after the promotion; see unrecorded
			notes[reviewKey(topicMark(t.ID))] = reviewDue
		}
		w.topics, notes[prefixTopic+t.Name] = append(w.topics, t), promotedNote(t.Origin.Topic)
	}
	if err := m.set(ctx, notes); err != nil {
		return nil, err
	}
	return w, m.keepOnly(ctx, prefixLate, func(key string) bool {
		mark, _, _ := strings.Cut(strings.TrimPrefix(key, prefixLate), "/")
		return own[mark]
	})
}

func everyIssue(issue) bool { return true }
