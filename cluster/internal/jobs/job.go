package jobs

// A job's report is merged from the last statuses of its instances, and depends on how old they are:
//
//	responsive  heard within quietAfter, and its connection is not broken; its tasks are shown as it has reported them
//	quiet       neither of the others; its tasks are shown as moving
//	over        it has ended, or was not heard for deadAfter; the tasks of a dead one are shown as failed
//
// Several instances may claim a task, as during a rebalance. A responsive instance wins, and then the higher epoch.
//
// Example: instance 2 reports task 0_1 with epoch 1, and is killed. Within 4 s the task is moving, and after 10 s it has failed.
// As soon as instance 1 reports it, it is running there, although the status of instance 2 is still kept.
//
// Special cases:
//   - The list of tasks comes from the newest sub-topologies, and not from the claims. So a task that nobody runs is listed.
//   - Instances that are over are kept for a while, since a description shows their errors. Their counters are left out.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// How long an instance may send no status.
const (
	quietAfter = 4 * time.Second  // then it gets no more commands
	deadAfter  = 10 * time.Second // then it counts as dead; a job's default session timeout
	keptEnded  = 10 * time.Minute // then it is no longer listed beside the running ones
)

// job is what a coordinator knows of a job during one term. It is immutable: a change makes a new one.
type job struct {
	name      string
	user      string // of its first instance; empty without authentication
	term      uint64
	since     time.Time
	instances []instance // ascending by id
}

// instance is the last status of one process.
type instance struct {
	id      record.MemberID
	run     uint64
	from    jobreport.Sender
	status  jobreport.Status
	bytes   int // of the status, as JSON
	heard   time.Time
	smooth  smoother
	channel *channel
}

// is reports whether the instance, which may be nil, is this run of a process of this user.
func (in *instance) is(run uint64, user string) bool {
	return in != nil && in.run == run && in.from.User == user
}

func (in *instance) responsive(now time.Time) bool {
	return !in.status.Ended && now.Sub(in.heard) < quietAfter && !in.channel.broken.Load()
}

// endsAt is when the instance has ended, or when it counts as dead unless it reports again.
func (in *instance) endsAt() time.Time {
	if in.status.Ended {
		return in.heard
	}
	return in.heard.Add(deadAfter)
}

func (in *instance) over(now time.Time) bool { return in.status.Ended || now.After(in.endsAt()) }

// problem is empty for an instance that responds, or was stopped on purpose.
func (in *instance) problem(now time.Time) string {
	switch {
	case in.status.Ended && in.status.Failure != nil:
		return cmp.Or(in.status.Failure.Error, "it has ended with an error")
	case in.status.Ended || in.responsive(now):
		return ""
	case in.over(now):
		return fmt.Sprintf("instance %d has not reported since %s: it was killed, is frozen, or cannot reach the cluster",
			in.id, in.heard.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("instance %d does not respond", in.id)
}

func (j *job) instance(id record.MemberID) *instance {
	if i := slices.IndexFunc(j.instances, func(in instance) bool { return in.id == id }); i >= 0 {
		return &j.instances[i]
	}
	return nil
}

// maxEnded is how many instances that are over a job keeps. In a crash loop, each may have a new id.
const maxEnded = 8

// with returns the job with a new status of an instance, and without the instances that are long over.
func (j *job) with(now time.Time, in instance) *job {
	next, ended := *j, 0
	next.instances = []instance{in}
	for _, old := range slices.SortedFunc(slices.Values(j.instances), func(a, b instance) int { return b.heard.Compare(a.heard) }) {
		if old.over(now) {
			ended++
		}
		isRecent := ended <= maxEnded && now.Sub(old.heard) < keptEnded // the newest come first
		if old.id != in.id && (!old.over(now) || isRecent) {
			next.instances = append(next.instances, old)
		}
	}
	slices.SortFunc(next.instances, func(a, b instance) int { return cmp.Compare(a.id, b.id) })
	return &next
}

// taskBytes is about the JSON of a task that no instance reports.
const taskBytes = 128

// weight is about the size of the job's report. A nil job has none.
func (j *job) weight() int {
	if j == nil {
		return 0
	}
	bytes, tasks := 0, 0
	for i := range j.instances {
		bytes += j.instances[i].bytes
		tasks = max(tasks, countTasks(j.instances[i].status.Subs))
	}
	return bytes + tasks*taskBytes
}

func countTasks(subs []placement.Sub) (n int) {
	for _, s := range subs {
		n += s.Tasks
	}
	return n
}

func (j *job) responsive(now time.Time) (all []*instance) {
	for i := range j.instances {
		if in := &j.instances[i]; in.responsive(now) {
			all = append(all, in)
		}
	}
	return all
}

// subs returns the sub-topologies as they were last reported.
func (j *job) subs() (subs []placement.Sub) {
	var newest time.Time
	for i := range j.instances {
		if in := &j.instances[i]; len(in.status.Subs) > 0 && !in.heard.Before(newest) {
			subs, newest = in.status.Subs, in.heard
		}
	}
	return subs
}

// claim is an instance's report of a task.
type claim struct {
	by   *instance // nil: no instance reports the task
	task *app.Task
}

// beats reports whether c is the better of two claims to a task: that of a responsive instance, or of the newer attempt.
func (c claim) beats(now time.Time, other claim) bool {
	if other.by == nil {
		return true
	}
	if c.by.responsive(now) != other.by.responsive(now) {
		return c.by.responsive(now)
	}
	return c.task.Epoch > other.task.Epoch
}

// settle finds the best claim for each task that is a key of claims.
func (j *job) settle(now time.Time, claims map[string]claim) {
	for i := range j.instances {
		in := &j.instances[i]
		for n := range in.status.Report.Tasks {
			c := claim{in, &in.status.Report.Tasks[n]}
			if best, wanted := claims[c.task.Task]; wanted && c.beats(now, best) {
				claims[c.task.Task] = c
			}
		}
	}
}

// tasks lists all tasks by name. One whose instance does not respond is never shown as running.
func (j *job) tasks(now time.Time) []app.Task {
	claims := map[string]claim{}
	for n, sub := range j.subs() {
		for p := range record.Partition(sub.Tasks) {
			claims[placement.TaskName(n, p)] = claim{}
		}
	}
	j.settle(now, claims)
	all := make([]app.Task, 0, len(claims))
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		t := app.Task{Task: name, State: app.TaskMoving}
		switch c := claims[name]; {
		case c.by == nil || c.by.status.Ended:
		case c.by.responsive(now):
			t = *c.task
			t.Member = c.by.id
		case c.by.over(now):
			t.Member, t.State, t.Error = c.by.id, app.TaskFailed, "its instance has died"
		default:
			t.Member, t.Error = c.by.id, "its instance does not respond"
		}
		all = append(all, t)
	}
	return all
}

// report merges the statuses of a job that has not failed. smooth selects the counters for the live feed.
func (j *job) report(now time.Time, e entry, smooth bool) app.Report {
	r, responsive := e.report(j.name), j.responsive(now)
	if r.Tasks = j.tasks(now); len(responsive) == 0 {
		return r
	}
	var parts []app.Report
	for i := range j.instances {
		in := &j.instances[i]
		if in.over(now) {
			continue
		}
		part := in.status.Report
		if smooth {
			part = in.smooth.apply(now, part)
		}
		if part.Paused && in.responsive(now) {
			r.Paused, r.PauseReason = true, max(r.PauseReason, part.PauseReason)
		}
		parts = append(parts, part)
	}
	sumCounts(&r, parts)
	if r.Job = (&app.Job{State: app.Running, Instances: len(responsive)}); r.Paused {
		r.Job.State = app.Paused
	}
	return r
}

func first[T any](all []T, n int) []T { return all[:min(len(all), n)] }
