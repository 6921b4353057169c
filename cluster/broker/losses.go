package broker

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Loss describes a meta.Loss for operators. Its fields are those of client.Loss.
type Loss struct {
	Number       uint64
	Topic        string
	Partition    record.Partition
	Offsets      string
	Cause        string
	Time         time.Time
	Consequence  string
	Acknowledged bool
}

// LossesReviewed is the response to ReviewLosses.
type LossesReviewed struct {
	Losses []Loss // by number, then this node's pending ones, which have none
	Err    error
}

// maxOpenLosses is how many losses an Overview describes.
const maxOpenLosses = 10

// ReviewLosses implements Port.
func (b *Broker) ReviewLosses(_ Who, acknowledge []uint64, deadline time.Time, done func(LossesReviewed)) {
	numbers := slices.Sorted(slices.Values(acknowledge))
	named := func(l meta.Loss) bool {
		_, found := slices.BinarySearch(numbers, l.Number)
		return found && (l.Cause != meta.LostWithheld || b.Table().ByID[l.Topic] == nil) // not before it has happened
	}
	b.acknowledgeLosses(named, deadline, func(err error) {
		t, r := b.Table(), LossesReviewed{Err: err}
		losses := meta.Losses(t)
		if b.c.PendingLosses != nil {
			losses = append(losses, b.c.PendingLosses()...)
		}
		for _, l := range losses {
			r.Losses = append(r.Losses, describeLoss(t, l))
		}
		done(r)
	})
}

// AcknowledgeWithheld ends the warnings about deleted withheld topics, after their application was reset.
func (b *Broker) AcknowledgeWithheld(owns func(topic string) bool, deadline time.Time, done func(error)) {
	b.acknowledgeLosses(func(l meta.Loss) bool { return l.Cause == meta.LostWithheld && owns(l.Name) }, deadline, done)
}

func (b *Broker) acknowledgeLosses(match func(meta.Loss) bool, deadline time.Time, done func(error)) {
	changes := meta.AcknowledgeLosses(b.Table(), match)
	if len(changes) == 0 {
		done(nil)
		return
	}
	b.changeDefinitions(changes, deadline, func(err error) {
		if fault.CodeOf(err) == fault.ConditionFailed {
			b.acknowledgeLosses(match, deadline, done)
			return
		}
		done(err)
	})
}

// openLosses counts the unacknowledged losses, and describes the newest.
func openLosses(t *placement.Table) (newest []Loss, total int) {
	open := slices.DeleteFunc(meta.Losses(t), func(l meta.Loss) bool { return l.Acknowledged })
	for _, l := range open[max(0, len(open)-maxOpenLosses):] {
		newest = append(newest, describeLoss(t, l))
	}
	return newest, len(open)
}

func describeLoss(t *placement.Table, l meta.Loss) Loss {
	var ranges []string
	for _, r := range l.Ranges {
		ranges = append(ranges, r.String())
	}
	d := Loss{
		Number: l.Number, Topic: l.Name, Partition: l.Partition, Offsets: strings.Join(ranges, ", "), Cause: string(l.Cause),
		Time: time.UnixMilli(l.TimeMs).UTC(), Consequence: consequenceOf(t, l) + skipWarning(t, l), Acknowledged: l.Acknowledged,
	}
	if l.In != "" {
		d.Partition, d.Offsets = meta.AllPartitions, d.Offsets+" of the backup's "+l.In
		if l.Partition != meta.AllPartitions {
			d.Offsets += fmt.Sprint("/", l.Partition)
		}
	}
	if l.Merged {
		d.Offsets += " (in part)"
	}
	if l.OfMetadata() {
		d.Offsets = "at its end"
	}
	transactional := t.Topics[config.TransactionsTopic] != nil && l.Name != config.TransactionsTopic && !l.OfMetadata()
	if transactional && l.Cause != meta.LostWithheld && !strings.Contains(l.Detail, LostMarkers) {
		d.Consequence += "; a transaction's records or marker may have been among them, so it may be incomplete or have another outcome"
	}
	if l.Detail != "" {
		d.Consequence += "; " + l.Detail
	}
	return d
}

// queryTopic matches the internal topics of an application for which statements.IsQueryApp holds. It cannot be stopped for a reset.
var queryTopic = regexp.MustCompile(`^(sql-[a-z0-9_]*-[0-9]+)-`)

// consequenceOf says what may be wrong after a loss, by the kind of its topic.
func consequenceOf(t *placement.Table, l meta.Loss) string {
	switch name, topic := cmp.Or(l.In, l.Name), t.ByID[l.Topic]; {
	case l.Cause == LostByCopy:
		return copyConsequence
	case l.OfMetadata():
		return "recent changes of topics, users, ACLs, connectors and queries may be undone, and new topics gone: check and repeat them"
	case name == config.OffsetsTopic:
		return "committed offsets may be old or gone, so groups and sinks may repeat or skip records, and applications count them twice"
	case name == config.QueuesTopic:
		return "queues and share groups may be gone, repeat messages or skip them, and deleted messages may be back: create them again"
	case name == config.TransactionsTopic:
		return "transactions may stay open or be incomplete: restart their producers"
	case strings.HasSuffix(name, "-changelog") || strings.HasSuffix(name, "-repartition"):
		if query := queryTopic.FindStringSubmatch(name); query != nil {
			return fmt.Sprintf("the state of SQL query %s may be wrong or empty: drop its view, table or stream, and create it again", query[1])
		}
		owner, argument := "its application", "NAME"
		if app := applicationOf(t, name); app != "" {
			owner, argument = "application "+app, app
		}
		return fmt.Sprintf("the state of %s may be wrong or empty: stop it and run `millstream app reset %s`", owner, argument)
	case strings.HasPrefix(name, "connect-") && strings.HasSuffix(name, "-positions"):
		return "its source connector may repeat or skip records: do what `millstream connect describe` says, if anything"
	case topic != nil && topic.Config.Compact:
		return "keys may be missing, also in the mirrors and sources of its stream, and old values or deleted keys may be back: write them " +
			"again, or drop and create the view that does"
	}
	return "its consumers and queues, and the mirrors and sources of its stream, miss these records"
}

// applicationOf returns the placed application with the longest name that begins a topic's, or "".
func applicationOf(t *placement.Table, topic string) (app string) {
	for name := range t.Apps {
		if strings.HasPrefix(topic, name+"-") && len(name) > len(app) {
			app = name
		}
	}
	return app
}
