package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// queueDetail is a queue in `group describe`. Hold is the reason why it delivers nothing, or empty.
type queueDetail struct {
	Name        string           `json:"name"`
	State       string           `json:"state"`
	Type        string           `json:"type"`
	Topic       string           `json:"topic"`
	Created     time.Time        `json:"created"`
	PausedUntil *time.Time       `json:"paused_until"`
	Hold        string           `json:"hold"`
	Waiting     int64            `json:"waiting"`
	Delayed     int64            `json:"delayed"`
	Out         int64            `json:"out"`
	Redelivered int64            `json:"redelivered"`
	GivenUp     int64            `json:"given_up"`
	Dropped     int64            `json:"dropped"`
	Removed     int64            `json:"removed"`
	Takers      int64            `json:"takers"`
	Settings    queueSettings    `json:"settings"`
	Partitions  []queuePartition `json:"partitions"`
	Records     []queueRecord    `json:"records"`
}

// queueSettings is the settings of a queue. Filters are patterns of keys.
type queueSettings struct {
	Filters       []string `json:"filters"`
	Start         string   `json:"start"`
	AckPolicy     string   `json:"ack_policy"`
	AckWaitMs     int64    `json:"ack_wait_ms"`
	BackoffMs     []int64  `json:"backoff_ms"`
	MaxDeliveries int      `json:"max_deliveries"`
	DeadLetters   string   `json:"dead_letters"`
	MaxOut        int      `json:"max_out"`
}

// queuePartition is the state of a queue in one partition. All records before floor are done. With an error, the numbers are -1.
type queuePartition struct {
	Partition record.Partition `json:"partition"`
	Floor     record.Offset    `json:"floor"`
	Next      record.Offset    `json:"next"`
	Waiting   int64            `json:"waiting"`
	Out       int64            `json:"out"`
	Hold      string           `json:"hold"`
	Error     string           `json:"error"`
}

// queueRecord is a record that is not done. A delayed record has no deliveries and no delivery time.
type queueRecord struct {
	Partition  record.Partition `json:"partition"`
	Offset     record.Offset    `json:"offset"`
	Deliveries int              `json:"deliveries"`
	Since      *time.Time       `json:"since"`
	Due        *time.Time       `json:"due"`
	Holder     string           `json:"holder"`
}

func (s *shell) queueDescribe(ctx context.Context, q *client.Queue, form string, oldest int) error {
	described, err := queueOf(ctx, q, oldest)
	if err != nil {
		return err
	}
	d := queueDetailOf(described)
	if form != "table" {
		return s.show(form, listing{names: []string{d.Name}, value: d})
	}
	var b strings.Builder
	for _, line := range queueLines(d) {
		fmt.Fprintf(&b, "%-15s%s\n", line[0], printable(line[1]))
	}
	if _, err := fmt.Fprintln(s.Stdout, b.String()); err != nil {
		return err
	}
	l := listing{columns: []string{"partition", "floor", "next", "waiting", "out", "held because"}}
	for _, p := range d.Partitions {
		l.rows = append(l.rows, []string{
			strconv.Itoa(int(p.Partition)), known(int64(p.Floor)), known(int64(p.Next)), known(p.Waiting), known(p.Out), orDash(p.Hold + p.Error),
		})
	}
	if err := s.show(form, l); err != nil || len(d.Records) == 0 {
		return err
	}
	l = listing{columns: []string{"partition", "offset", "deliveries", "since", "due", "with"}}
	for _, r := range d.Records {
		l.rows = append(l.rows, []string{
			strconv.Itoa(int(r.Partition)), known(int64(r.Offset)), strconv.Itoa(r.Deliveries), timeHere(r.Since), timeHere(r.Due),
			orDash(r.Holder),
		})
	}
	if _, err := fmt.Fprintln(s.Stdout); err != nil {
		return err
	}
	if more := d.Out + d.Delayed - int64(len(d.Records)); more > 0 {
		defer s.notef("%d more are out or delayed: --records lists more", more)
	}
	return s.show(form, l)
}

func queueDetailOf(q client.QueueDescription) queueDetail {
	c := q.Config
	d := queueDetail{
		Name: q.Name, State: queueState(q), Type: queueType, Topic: q.Topic, Created: q.Created.UTC(), PausedUntil: timeOrNull(q.PausedUntil),
		Hold: q.Hold, Waiting: q.Waiting, Delayed: q.Delayed, Out: q.Out, Redelivered: q.Redelivered, GivenUp: q.GivenUp, Takers: q.Takers,
		Dropped: q.Dropped, Removed: q.Removed,
		Records: []queueRecord{}, Settings: queueSettings{ // empty lists are [] in JSON
			Filters: append([]string{}, c.Filters...), Start: startText(c), AckWaitMs: c.AckWait.Milliseconds(), BackoffMs: []int64{},
			MaxDeliveries: c.MaxDeliveries, DeadLetters: c.DeadLetters, MaxOut: c.MaxOut, AckPolicy: acksText(q.Acks),
		},
	}
	for _, wait := range c.Backoff {
		d.Settings.BackoffMs = append(d.Settings.BackoffMs, wait.Milliseconds())
	}
	for _, p := range q.Partitions {
		part := queuePartition{Partition: p.Partition, Floor: p.Floor, Next: p.Next, Waiting: p.Waiting, Out: p.Out, Hold: p.Hold}
		if p.Err != nil {
			part = queuePartition{Partition: p.Partition, Floor: -1, Next: -1, Waiting: -1, Out: -1, Error: fault.WordsOf(p.Err).Message}
		}
		if errors.Is(p.Err, fault.UnknownQueue) {
			part.Error = "the partition does not have the queue"
		}
		d.Partitions = append(d.Partitions, part)
		for _, r := range p.Oldest {
			d.Records = append(d.Records, queueRecord{p.Partition, r.Offset, r.Deliveries, timeOrNull(r.Since), timeOrNull(r.Due), r.Holder})
		}
	}
	return d
}

// startText formats the start of a queue, in the syntax of -o where possible.
func startText(c client.QueueConfig) string {
	switch c.Start {
	case client.QueueFromFirst:
		return "start"
	case client.QueueFromNew:
		return "end"
	case client.QueueFromLast:
		return "last"
	case client.QueueFromLastPerKey:
		return "last of each key"
	case client.QueueFromOffset:
		return client.FromOffset(c.StartOffset).String()
	case client.QueueFromTime:
		return client.FromTime(c.StartTime).String()
	}
	return "unknown"
}

// acksText returns JetStream's name for an ack policy.
func acksText(a client.QueueAcks) string {
	switch a {
	case client.QueueAcksExplicit:
		return "explicit"
	case client.QueueAcksAll:
		return "all"
	case client.QueueAcksNone:
		return "none"
	}
	return "unknown"
}

// queueLines returns the header of a description: one label and value per line.
func queueLines(d queueDetail) [][2]string {
	c := d.Settings
	waits := c.BackoffMs
	if len(waits) == 0 {
		waits = []int64{c.AckWaitMs}
	}
	var waitTexts, filters []string
	for _, ms := range waits {
		waitTexts = append(waitTexts, (time.Duration(ms) * time.Millisecond).String())
	}
	for _, f := range c.Filters {
		if f == "" {
			f = "(no key)"
		}
		filters = append(filters, f)
	}
	limit := func(n int) string {
		if n <= 0 {
			return "-"
		}
		return strconv.Itoa(n)
	}
	return [][2]string{
		{"queue", d.Name}, {"topic", d.Topic}, {"state", d.State}, {"held because", orDash(d.Hold)},
		{"waiting", fmt.Sprintf("%d, of which %d delayed", d.Waiting, d.Delayed)},
		{"out", fmt.Sprintf("%d, of which %d delivered again", d.Out, d.Redelivered)},
		{"given up", known(d.GivenUp)}, {"dropped", known(d.Dropped)}, {"removed", known(d.Removed)}, {"takers", known(d.Takers)},
		{"filters", orDash(strings.Join(filters, " "))}, {"begins at", c.Start},
		{"ack policy", c.AckPolicy}, {"ack wait", strings.Join(waitTexts, ", ")},
		{"max deliveries", limit(c.MaxDeliveries)}, {"dead letters", orDash(c.DeadLetters)}, {"max out", limit(c.MaxOut)},
	}
}

func timeOrNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

func timeHere(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}
