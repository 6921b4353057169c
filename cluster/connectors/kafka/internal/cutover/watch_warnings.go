package cutover

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Warnings implements site.Part.
func (w *watch) Warnings() []string {
	last := w.last.Load()
	var lasting, others, unseen []string
	for _, t := range matching(w.env.Target.Logs.Topics(), isPromoted) {
		old := last.topics[t.ID]
		for _, text := range old.warnings(w.env, t) {
			lasting = append(lasting, fmt.Sprintf("%s. This warning ends when the topic is deleted there, or with `millstream mirror rm %s`",
				text, w.env.Task.Connector))
		}
		if old.checked.IsZero() {
			unseen = append(unseen, t.Name)
		}
		if old.err != nil && last.unreachable == nil {
			others = append(others, fmt.Sprintf("topic %s cannot be watched in the other cluster, so a forgotten producer would go unnoticed: "+
				"%v. If it is no longer needed, delete it there", t.Name, old.err))
		}
	}
	if advice := Advice(w.env); last.unreachable != nil && advice != "" {
		others = append(others, fmt.Sprintf("the other cluster does not respond (%v); %s", last.unreachable, advice))
	} else if last.unreachable != nil && len(unseen) > 0 {
		others = append(others, unseenWarning(unseen, last.unreachable)+". The mirror tries again")
	}
	return slices.Concat(firstOf(lasting, maxNamed), firstOf(others, maxNamed))
}

func unseenWarning(promoted []string, err error) string {
	return fmt.Sprintf("whether the other cluster has records beyond the cut of %s is unknown: %v", joined(promoted, ", "), err)
}

// warnings returns what either cluster lacks of a promoted topic, or may lack.
func (o oldTopic) warnings(env *site.Env, t mirror.Topic) (all []string) {
	if total, places, grew := o.beyond(t); total > 0 && o.hasReturned() {
		all = append(all, fmt.Sprintf("topic %s %s. If its clients have moved back for good, nothing is wrong. Before they move here again, %s",
			t.Name, o.lacks(t, nil), copyAgain(env)))
	} else if total > 0 {
		all = append(all, writtenWarning(t, total, places, grew)+". If its clients have moved back instead, "+copyAgain(env))
	} else if len(o.partitions) > t.Partitions {
		all = append(all, fmt.Sprintf("topic %s has got %d partitions in the other cluster, and has %d here: somebody still uses it "+
			"there. Move them here, and add the partitions here", t.Name, len(o.partitions), t.Partitions))
	}
	if places := o.replaced(); len(places) > 0 {
		all = append(all, fmt.Sprintf("topic %s has lost records since they were copied, or has been recreated in the other "+
			"cluster (%s). So records before the cut there may be new ones, which are not here: `millstream mirror verify %s %[1]s` names "+
			"the first", t.Name, joined(places, ", "), env.Task.Connector))
	}
	return slices.Concat(all, o.unprovenWarning(t), leftoverWarning(t, o.leftovers))
}

// unprovenWarning returns at most one.
func (o oldTopic) unprovenWarning(t mirror.Topic) []string {
	places := o.unproven()
	if len(places) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("whether topic %s has been truncated or recreated in the other cluster, and refilled to the cut, cannot be "+
		"told: its last record there is no longer here (%s). Read it there: if it was written before the promotion at %s, nothing is wrong",
		t.Name, joined(places, ", "), t.Promotion.Time.UTC().Format(time.RFC3339))}
}

func writtenWarning(t mirror.Topic, total int64, places []string, grew time.Time) string {
	cause := "a producer was forgotten"
	if t.Promotion.Forced {
		cause = "the forced promotion has left them behind, or a producer still writes there"
	}
	if !grew.IsZero() {
		cause += ", last at " + grew.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("topic %s has %s beyond the cut in the other cluster, which this one lacks (%s): %s. Move a forgotten "+
		"producer here, and save those records (%s)", t.Name, site.Count(total, "offset"), joined(places, ", "), cause, beyondTheCut)
}

// leftoverWarning returns at most one.
func leftoverWarning(t mirror.Topic, all []reverse.Leftover) []string {
	var total record.Offset
	var places []string
	for _, l := range all {
		if l.End > l.From {
			total, places = total+l.End-l.From, append(places, fmt.Sprintf("partition %d from offset %d", l.Number, l.From))
		}
	}
	if total == 0 || isReversed(t) {
		return nil
	}
	return []string{fmt.Sprintf("topic %s has %s here not copied back, because its way back has ended (%s). If its clients "+
		"have moved back, a producer was forgotten: move it too, and save those records (%s). If they stay here, nothing is wrong",
		t.Name, site.Count(total, "offset"), joined(places, ", "), beyondTheCut)}
}

// Advice says what to do about an unreachable cluster when all topics are promoted. It is "" while one is mirrored.
func Advice(env *site.Env) string {
	topics := env.Target.Logs.Topics()
	if len(topics) == 0 || slices.ContainsFunc(topics, mirror.Topic.Mirrored) {
		return ""
	}
	return fmt.Sprintf("all topics are promoted, so if that cluster is gone for good, run `millstream mirror rm %s`", env.Task.Connector)
}
