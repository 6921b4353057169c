package mirrorstatus

// The metadata says which topics and partitions a mirror has, and the running tasks say how they are. Sum joins the two, and fills
// what no task reports from the stored source offsets. For example, orders has three partitions, and the task of one has failed:
//
//	running tasks    2 partitions, following, lag 5
//	stored offsets   3 partitions, lag 40, a minute ago
//	status           waiting, lag 40, stale

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// staleAfter is the age at which a lag is not current any more, whatever its task says.
	staleAfter = time.Minute
	// haltedStaleAfter is that age for partitions that wait or have stopped. Some still see the source, such as behind a transaction.
	haltedStaleAfter = 3 * time.Second
	// behindAfter is the lag at which partitions that had caught up count as copying again.
	behindAfter = 10 * time.Second
	// maxLeft keeps a gain close to zero from becoming a time.
	maxLeft = 365 * 24 * time.Hour
)

// Input is what a node knows of a mirror.
type Input struct {
	Name string
	Now  time.Time
	// Halted is mirror.StatePaused, mirror.StateRemoved, or "" for a mirror that is meant to run.
	Halted mirror.State
	Topics []mirror.Topic // that it has created
	Tasks  []Task
	Stored []mirror.TopicProgress // see mirror.LastKnown
	// Missed has the offsets that promoted topics have missed, which no task reports.
	Missed map[record.TopicID]int64

	Warnings []string // about the mirror as a whole
	// Hidden reports whether the caller may not describe a topic. It may be nil.
	Hidden func(topic string) bool
}

// Task is the state of one task.
type Task struct {
	Report   *Report // nil unless it runs
	Warnings []string

	Trouble      string // why it does not run, or keeps failing
	Failed       bool   // it is not retried
	Disconnected bool   // it could not connect to the source
}

// topic is the status of a topic, with what the sums need beside it.
type topic struct {
	mirror.TopicStatus
	gain       float64
	hidden     bool
	unreported bool // its task's problem says why
}

// Sum returns the status of a mirror, without its source and owner.
func Sum(in Input) mirror.Status {
	s := mirror.Status{Name: in.Name, States: map[mirror.State]int{}}
	for _, task := range in.Tasks {
		if task.Report == nil {
			continue
		}
		s.Looked = cmp.Or(s.Looked, task.Report.Looked)
		for kind, n := range task.Report.Copied {
			if s.Copied == nil {
				s.Copied = map[string]int64{}
			}
			s.Copied[kind] += n
		}
	}
	for _, t := range in.Topics {
		if s.SourceCluster = cmp.Or(s.SourceCluster, t.Origin.Cluster); t.Mirrored() && t.Origin.Topic.IsZero() {
			s.WithoutID++
		}
	}
	topics := in.topics()
	s.State, s.CaughtUp = in.ownState(len(topics) > 0), len(topics) > 0
	for _, t := range topics {
		s.States[t.State]++
		s.State, s.CaughtUp = graver(s.State, t.State), s.CaughtUp && t.CaughtUp()
		if t.hidden {
			s.HiddenTopics++
		} else {
			s.Topics = append(s.Topics, t.TopicStatus)
		}
	}
	unsettled := func(t Task) bool { return t.Failed || t.Trouble != "" || t.Report == nil || t.Report.FirstRefresh }
	s.CaughtUp = s.CaughtUp && in.Halted == "" && !slices.ContainsFunc(in.Tasks, unsettled)
	copiesGroups := in.Tasks[:min(1, len(in.Tasks))]
	s.GroupsPending = slices.ContainsFunc(copiesGroups, unsettled) && slices.ContainsFunc(in.Topics, mirror.Topic.Mirrored)
	s.Figures, s.LagUnknown = total(topics)
	s.Problems = in.problems(topics)
	s.Healthy = len(s.Problems) == 0
	hideNames(&s, topics)
	return s
}

// ownState is the state of a mirror apart from its topics. It is the least grave one if nothing is wrong.
func (in *Input) ownState(hasTopics bool) mirror.State {
	switch {
	case in.Halted != "":
		return in.Halted
	case slices.ContainsFunc(in.Tasks, func(t Task) bool { return t.Failed }):
		return mirror.StateStopped
	case !hasTopics || slices.ContainsFunc(in.Tasks, func(t Task) bool { return t.Report == nil }):
		return mirror.StateWaiting
	}
	return mirror.StatePromoted
}

func graver(a, b mirror.State) mirror.State {
	if slices.Index(mirror.ByGravity, b) < slices.Index(mirror.ByGravity, a) {
		return b
	}
	return a
}

// topics also has those that only a task knows, such as one that cannot be created here.
func (in *Input) topics() []topic {
	here, rows, gains := map[string]mirror.Topic{}, map[string][]mirror.TopicProgress{}, map[string]float64{}
	for _, t := range in.Topics {
		here[t.Name], rows[t.Name] = t, nil
	}
	for _, task := range in.Tasks {
		if task.Report == nil {
			continue
		}
		for _, row := range task.Report.Topics {
			rows[row.Name] = append(rows[row.Name], row)
		}
		for name, gain := range task.Report.Gains {
			gains[name] += gain
		}
	}
	stored := map[string][]mirror.TopicProgress{}
	for _, row := range in.Stored {
		stored[row.Name] = append(stored[row.Name], row)
	}
	all := make([]topic, 0, len(rows))
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		t := topic{gain: gains[name], hidden: in.Hidden != nil && in.Hidden(name)}
		t.Name = name
		last, _ := join(stored[name], in.Now)
		in.measure(&t, here[name], rows[name], last)
		all = append(all, t)
	}
	return all
}

// measure gives a topic its state and figures. is is zero for a topic that does not exist here.
func (in *Input) measure(t *topic, is mirror.Topic, rows []mirror.TopicProgress, stored mirror.TopicProgress) {
	t.Partitions = is.Partitions
	for _, row := range rows {
		t.Missed, t.BeyondCut, t.Shifted = t.Missed+row.Missed, t.BeyondCut+row.BeyondCut, t.Shifted || row.Shifted
		t.GroupsBehind += row.GroupsBehind
	}
	t.Missed = max(t.Missed, stored.Missed)
	if p := is.Promotion; p != nil {
		t.State, t.Promoted, t.Forced = mirror.StatePromoted, p.Time, p.Forced
		for _, end := range p.Cut {
			t.Cut = append(t.Cut, int64(end))
		}
		if !p.Reverse {
			t.Missed = in.Missed[is.ID]
			return
		}
	}
	// A report may be from before the promotion, or from after one that this node has not heard of.
	rows = slices.DeleteFunc(rows, func(row mirror.TopicProgress) bool {
		forward := row.State == mirror.StateCopying || row.State == mirror.StateFollowing
		return row.State == mirror.StatePromoted || forward && is.Promotion != nil || row.State == mirror.StateReversed && is.Promotion == nil
	})
	sum, stale := join(rows, in.Now)
	t.MayLack = max(sum.MayLack, stored.MayLack)
	t.State, t.Reason, t.Partitions = sum.State, sum.Reason, cmp.Or(is.Partitions, sum.Partitions)
	t.OffsetsPerSecond, t.BytesPerSecond = sum.OffsetsPerSecond, sum.BytesPerSecond
	if missing := t.Partitions - sum.Partitions; missing > 0 || len(rows) == 0 {
		t.unreported, sum.Checked = t.State != mirror.StateStopped && t.State != mirror.StateWaiting, time.Time{}
		if t.State != mirror.StateStopped && stored.State == mirror.StateStopped {
			t.State, t.Reason = stored.State, stored.Reason
		} else if t.unreported {
			t.State, t.Reason = mirror.StateWaiting, "no running task reports "+count(int64(missing), "partition")
		}
	}
	if in.Halted != "" && t.State != mirror.StateStopped {
		t.State, t.Reason = in.Halted, ""
	}
	if storedWhole := stored.Partitions == t.Partitions && !stored.Checked.IsZero(); storedWhole && sum.Checked.IsZero() {
		sum.Offsets, sum.LagRecords = max(sum.Offsets, stored.Offsets), max(sum.LagRecords, stored.LagRecords)
		sum.LagMs, sum.Checked, stale = max(sum.LagMs, stored.LagMs), stored.Checked, true
	}
	t.Offsets = sum.Offsets
	// A mirror of NATS does not measure a stream that it cannot follow, so a lag of zero is from before that.
	unseen := stale || t.State == mirror.StateStopped || t.State == mirror.StateWaiting
	if is.Origin.Cluster == mirror.FromJetStream && unseen && sum.LagRecords == 0 {
		return
	}
	if !sum.Checked.IsZero() {
		t.Stale, t.Checked = stale, sum.Checked
		setLag(&t.Figures, sum.LagRecords, sum.LagMs, t.gain)
	}
}

// join adds up rows of one topic. Its Checked is zero if that of any row is.
func join(rows []mirror.TopicProgress, now time.Time) (sum mirror.TopicProgress, stale bool) {
	for i, row := range rows {
		caughtUp := row.State == mirror.StateFollowing || row.State == mirror.StateReversed
		if caughtUp && !row.Checked.IsZero() && isStale(row, now) {
			row.State, row.Reason = mirror.StateWaiting, "its task has not seen the source for over a minute"
		}
		if fellBehind := row.LagRecords > 0 && row.LagMs > behindAfter.Milliseconds(); fellBehind && row.State == mirror.StateFollowing {
			row.State = mirror.StateCopying
		}
		if i == 0 || graver(sum.State, row.State) != sum.State {
			sum.State, sum.Reason = row.State, row.Reason
		}
		if i == 0 || row.Checked.Before(sum.Checked) {
			sum.Checked = row.Checked
		}
		sum.Partitions, sum.Offsets, sum.LagRecords = sum.Partitions+row.Partitions, sum.Offsets+row.Offsets, sum.LagRecords+row.LagRecords
		sum.OffsetsPerSecond, sum.BytesPerSecond = sum.OffsetsPerSecond+row.OffsetsPerSecond, sum.BytesPerSecond+row.BytesPerSecond
		sum.MayLack += row.MayLack
		sum.Missed, sum.LagMs, stale = sum.Missed+row.Missed, max(sum.LagMs, row.LagMs), stale || isStale(row, now)
	}
	if sum.State == mirror.StateFollowing && sum.Checked.IsZero() {
		sum.State = mirror.StateCopying
	}
	return sum, stale
}

func isStale(t mirror.TopicProgress, now time.Time) bool {
	age, halted := now.Sub(t.Checked), t.State == mirror.StateWaiting || t.State == mirror.StateStopped
	return age > staleAfter || halted && age > haltedStaleAfter
}

// setLag needs Offsets and Stale.
func setLag(f *mirror.Figures, records, ms int64, gain float64) {
	f.LagRecords, f.LagMs, f.Percent = &records, &ms, new(100)
	if records > 0 {
		f.Percent = new(min(99, int(100*float64(max(0, f.Offsets-records))/float64(max(f.Offsets, records)))))
	}
	switch {
	case f.Stale:
	case records == 0:
		f.LeftMs = new(int64)
	case float64(records) < gain*maxLeft.Seconds():
		f.LeftMs = new(max(1, int64(1000*float64(records)/gain)))
	}
}

// total also returns how many topics have no known lag. The time left is for all topics together, since a topic that finishes leaves
// its share of the rate to the others.
func total(topics []topic) (f mirror.Figures, unknown int) {
	var records, ms int64
	gain, known := 0.0, false
	for _, t := range topics {
		f.Missed, f.BeyondCut, f.GroupsBehind = f.Missed+t.Missed, f.BeyondCut+t.BeyondCut, f.GroupsBehind+t.GroupsBehind
		if t.State == mirror.StatePromoted {
			continue
		}
		f.Partitions += t.Partitions
		f.OffsetsPerSecond, f.BytesPerSecond = f.OffsetsPerSecond+t.OffsetsPerSecond, f.BytesPerSecond+t.BytesPerSecond
		if t.LagRecords == nil {
			unknown++
			continue
		}
		if !known || t.Checked.Before(f.Checked) {
			f.Checked = t.Checked
		}
		known, f.Stale, f.Offsets = true, f.Stale || t.Stale, f.Offsets+t.Offsets
		records, ms, gain = records+*t.LagRecords, max(ms, *t.LagMs), gain+t.gain
	}
	if !known || unknown > 0 && records == 0 {
		f.Stale, f.Checked = false, time.Time{}
		return f, unknown
	}
	setLag(&f, records, ms, gain)
	if unknown > 0 {
		f.LeftMs = nil
	}
	return f, unknown
}
