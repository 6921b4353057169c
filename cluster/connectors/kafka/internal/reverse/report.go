package reverse

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// maxWarnings keeps a status readable when every topic has the same problem. The topics' states still name each.
const maxWarnings = 20

// Report implements site.Part.
func (r *part) Report(progress *mirror.Progress) {
	type key struct {
		topic string
		state mirror.State
	}
	parts, groups, now, rows := *r.published.Load(), r.groups.Load(), r.env.Task.Now(), map[key]int{}
	for i := range parts {
		p := &parts[i]
		t := p.trouble(r.env.Task.Connector)
		k, checked := key{p.Topic, cmp.Or(t.state, mirror.StateReversed)}, p.checked
		// The way back is complete only as of the older of the two checks.
		if of := groups.partitions[p.Partition]; p.mappable && of.checked.Before(checked) {
			checked = of.checked
		}
		if _, ok := rows[k]; !ok {
			rows[k] = len(progress.Topics)
			progress.Topics = append(progress.Topics, mirror.TopicProgress{Name: p.Topic, State: k.state, Reason: t.reason, Checked: checked})
		}
		row := &progress.Topics[rows[k]]
		if checked.Before(row.Checked) {
			row.Checked = checked
		}
		row.GroupsBehind += groups.partitions[p.Partition].behind
		p.addTo(row, now)
	}
}

func (p *partition) addTo(row *mirror.TopicProgress, now time.Time) {
	row.Partitions++
	row.Offsets += int64(max(p.end, p.Next) - p.Marks[0].Here)
	if row.LagRecords += p.lag(); p.lag() > 0 {
		// The stored time may be long before the first record that is not copied.
		row.LagMs = max(row.LagMs, now.UnixMilli()-max(p.CompleteMs, p.began.UnixMilli()))
	}
	row.OffsetsPerSecond += p.offsetsPerSecond
	row.BytesPerSecond += p.bytesPerSecond
	row.CopiedRecords += p.copiedRecords
	row.CopiedBytes += p.copiedBytes
	row.Missed += p.Missed
	row.BeyondCut += p.foreign()
	row.Shifted = row.Shifted || p.shifted()
}

// obstacle returns why the partition cannot be attached.
func (p *partition) obstacle() trouble {
	switch p.Stop {
	case foreignWrite:
		return broken("has been written by others in the other cluster, at or after offset %d there", p.last().There)
	case lostHere:
		return broken("has lost records in this cluster (see `millstream cluster losses`), and new ones get their offsets")
	case lostThere:
		return broken("has lost records in the other cluster, where others have their offsets before %d now", p.last().There)
	}
	return p.blocked
}

// trouble returns the partition's trouble with its name and a remedy.
func (p *partition) trouble(mirrorName string) trouble {
	t := p.obstacle()
	if t.final {
		where := fmt.Sprintf(" at offset %d", p.Next)
		if t.ofTopic {
			where = ""
		}
		t.reason += fmt.Sprintf(", so the copy back has stopped%s. If its clients have moved back, or the way back is not "+
			"needed, run `millstream mirror promote %s %s --end-reverse --force`; else see docs/operate/mirrors.md#records-beyond-the-cut",
			where, mirrorName, p.Topic)
	}
	if t = cmp.Or(t, p.failed); t.state != "" {
		t.reason = p.named(t)
	}
	return t
}

// named puts the subject before the reason of a trouble.
func (p *partition) named(t trouble) string {
	if t.ofTopic {
		return "topic " + p.Topic + " " + t.reason
	}
	return fmt.Sprintf("%s/%d %s", p.Topic, p.Number, t.reason)
}

// losses returns what the other cluster may lack, although the copy has gone past it.
func (p *partition) losses() (all []string) {
	if p.Missed > 0 {
		all = append(all, fmt.Sprintf("%s of %s/%d had been deleted here before the way back got there, so the other cluster lacks "+
			"those records: raise the topic's retention here, and delete records only when the way back has no lag",
			site.Count(p.Missed, "offset"), p.Topic, p.Number))
	}
	if p.Unproven > 0 {
		all = append(all, fmt.Sprintf("%s of %s/%d had been deleted in the other cluster before the mirror could check that it was "+
			"the writer. If a producer still wrote there instead, its records are lost, and as many from here were not copied back: "+
			"check that all producers have moved", site.Count(p.Unproven, "offset"), p.Topic, p.Number))
	}
	if p.Tombstones {
		all = append(all, fmt.Sprintf("the way back of %s/%d has lagged for longer than delete.retention.ms, so the other cluster may keep "+
			"keys that were deleted here: delete them there after moving back", p.Topic, p.Number))
	}
	return all
}

func timesReplaced(topic string) string {
	return fmt.Sprintf("topic %s has message.timestamp.type=LogAppendTime in the other cluster, so records that are copied back get new "+
		"times: to keep theirs, set it to CreateTime there until clients move back", topic)
}

// Warnings implements site.Part.
func (r *part) Warnings() (all []string) {
	parts := *r.published.Load()
	for i := range parts {
		p := &parts[i]
		if t := p.trouble(r.env.Task.Connector); t.state == mirror.StateStopped {
			all = append(all, t.reason)
		}
		if all = append(all, p.losses()...); p.stamped {
			all = append(all, timesReplaced(p.Topic))
		}
	}
	return append(few(all), few(r.groups.Load().warnings)...)
}

// few returns the first distinct lines, and one that counts the rest.
func few(lines []string) []string {
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	if len(lines) <= maxWarnings {
		return lines
	}
	return append(lines[:maxWarnings], "the way back has "+site.Count(len(lines)-maxWarnings, "more problem"))
}
