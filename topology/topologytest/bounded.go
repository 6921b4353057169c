package topologytest

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// maxSurveys limits how often RunToEnd checks whether the run is over. It is enough for hours on the driver's clock.
const maxSurveys = 100_000

// RunToEnd runs a bounded topology (topology.Between) to its end, or until a task fails, and advances the clock as needed. New
// starts no task of such a topology, so send the input first. Afterwards the stores can be read, and another call starts a later
// run. To test what happens in the middle of a run, use Restart, which starts a run without ending it.
func (d *Driver) RunToEnd() {
	d.t.Helper()
	if !d.topo.Graph().Bounded {
		d.t.Fatalf("topologytest: topology %s has no end: give its builder topology.UntilEnd()", d.topo.App())
	}
	if d.run == nil || slices.ContainsFunc(d.tasks, func(r *running) bool { return r.over }) {
		crashIn := d.crashIn
		d.kill()
		d.crashIn = crashIn
		d.start()
	}
	for range maxSurveys {
		d.settle()
		p, err := d.run.Survey(d.standings())
		if err != nil {
			d.fail(err)
		}
		if p.Done {
			d.run = nil
		}
		if p.Done || err != nil || slices.ContainsFunc(d.tasks, func(r *running) bool { return r.over }) {
			return
		}
		for _, r := range d.tasks {
			if slices.Contains(p.Finish, r.id.Sub) {
				d.deliver(r, task.Finish{})
			}
		}
		if len(p.Finish) == 0 || !d.finishes() {
			d.Advance(task.DefaultCommitInterval)
		}
	}
	d.t.Fatalf("topologytest: the run has not ended by %s: is a record tried again for ever?", d.now)
}

// finishes runs the queued work, and reports whether that changed a committed offset or its metadata.
func (d *Driver) finishes() bool {
	before := d.standings()
	d.settle()
	return !slices.Equal(before, d.standings())
}

// beginRun does what a host does before the tasks of a bounded topology begin.
func (d *Driver) beginRun() {
	if d.topo.Graph().Bounded {
		d.run = task.BeginRun(d.topo.Graph(), d.standings(), d.log.offsetAt)
	}
}

func (d *Driver) standings() (all []task.Standing) {
	for _, sub := range d.topo.Graph().Subs {
		for _, topic := range sub.SourceTopics() {
			for p := range record.Partition(len(d.log.topic(topic))) {
				all = append(all, task.Standing{Position: d.log.position(topic, p), Partition: p})
			}
		}
	}
	return all
}

// position returns all offsets of an existing partition.
func (l *memoryLog) position(topic string, p record.Partition) task.Position {
	part := l.topic(topic)[p]
	return task.Position{
		Topic: topic, Committed: l.committed(topic, p), Start: part.start, End: part.end, Pending: part.end - part.stable(),
		Note: l.offsets[inputPartition{topic, p}].note, Partitions: len(l.topic(topic)),
	}
}

// offsetAt returns the first offset whose record has the time t or a later one, or -1.
func (l *memoryLog) offsetAt(topic string, p record.Partition, t time.Time) record.Offset {
	for _, b := range l.topic(topic)[p].batches {
		for r, err := range b.Records(0) {
			if err == nil && !b.Control() && r.TimestampMs >= t.UnixMilli() {
				return r.Offset
			}
		}
	}
	return -1
}
