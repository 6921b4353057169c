package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) groupResetCommand() *urfave.Command {
	return &urfave.Command{
		Name: "reset", Usage: "move the offsets of a group without members, or of a queue; a dry run without --execute",
		ArgsUsage: "NAME",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "to-start", Usage: "to the first record that is there"},
			&urfave.BoolFlag{Name: "to-end", Usage: "behind the last record"},
			&urfave.Int64Flag{Name: "to-offset", Usage: "to `OFFSET`"},
			&urfave.StringFlag{Name: "to-time", Usage: "to the first record from `TIME` on: 2026-01-31T12:00:00Z, a date, -1h"},
			&urfave.DurationFlag{Name: "by-duration", Usage: "to the first record that is younger than `DURATION`"},
			&urfave.Int64Flag{Name: "shift", Usage: "by `N` offsets, back where it is negative"},
			&urfave.StringSliceFlag{Name: "topic", Usage: "only `TOPIC`, or TOPIC:PARTITION; may be repeated, and may be new to the group"},
			&urfave.BoolFlag{Name: "execute", Usage: "do it"},
			queueOfFlag(), outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.groupReset,
	}
}

// resetRow is one partition of `group reset`; -1 is no offset.
type resetRow struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Old       record.Offset    `json:"old"`
	New       record.Offset    `json:"new"`
}

// resetTargets are the options of which exactly one is given.
var resetTargets = []string{"to-start", "to-end", "to-offset", "to-time", "by-duration", "shift"}

func resetTarget(c *urfave.Context, now time.Time) (seek.Target, error) {
	given := ""
	for _, name := range resetTargets {
		if !c.IsSet(name) {
			continue
		}
		if given != "" {
			return seek.Target{}, usage("--%s and --%s exclude each other", given, name).hint("one of them")
		}
		given = name
	}
	switch given {
	case "to-start":
		return seek.Target{Position: seek.Position{Kind: seek.Start}}, nil
	case "to-end":
		return seek.Target{Position: seek.Position{Kind: seek.End}}, nil
	case "to-offset":
		n := c.Int64("to-offset")
		if n < 0 {
			return seek.Target{}, usage("--to-offset %d is negative", n).hint("--to-end, or --shift %d", n)
		}
		return seek.Target{Position: seek.Position{Kind: seek.Offset, N: n}}, nil
	case "to-time":
		t, ok := seek.ParseTime(c.String("to-time"), now)
		if !ok {
			return seek.Target{}, usage("--to-time %q is no time", c.String("to-time")).hint("2026-01-31T12:00:00Z, 2026-01-31, or -1h")
		}
		return seek.Target{Position: seek.Position{Kind: seek.Time, N: t.UnixMilli()}}, nil
	case "by-duration":
		d := c.Duration("by-duration")
		if d < 0 {
			return seek.Target{}, usage("--by-duration %s is negative", d).hint("--by-duration %s", -d)
		}
		return seek.Target{Position: seek.Position{Kind: seek.Time, N: now.Add(-d).UnixMilli()}}, nil
	case "shift":
		return seek.Target{Shifts: true, By: c.Int64("shift")}, nil
	}
	return seek.Target{}, usage("group reset needs to know where to").hint("--%s", strings.Join(resetTargets, ", --"))
}

func (s *shell) groupReset(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	to, err := resetTarget(c, time.Now())
	if err != nil {
		return err
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	only, err := partitionsNamed(c.StringSlice("topic"))
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		rows, err := s.resetMeant(ctx, c, cl, name, to, only)
		if err != nil {
			return err
		}
		l := listing{columns: []string{"topic", "partition", "old", "new"}, value: rows}
		for _, r := range rows {
			l.names = append(l.names, fmt.Sprintf("%s/%d", r.Topic, r.Partition))
			l.rows = append(l.rows, []string{r.Topic, strconv.Itoa(int(r.Partition)), known(int64(r.Old)), known(int64(r.New))})
		}
		if err := s.show(form, l); err != nil {
			return err
		}
		if !c.Bool("execute") {
			s.notef("nothing was changed: --execute does it")
		}
		return nil
	})
}

// resetMeant finds out what the reset of a group or a queue changes, and with --execute does it.
func (s *shell) resetMeant(ctx context.Context, c *urfave.Context, cl *client.Client, name string, to seek.Target,
	only map[string][]record.Partition,
) ([]resetRow, error) {
	q, err := s.queueMeant(ctx, c, cl, name, slices.Collect(maps.Keys(only))...)
	if err != nil {
		return nil, err
	}
	if q != nil {
		if !c.IsSet("queue-of") { // the table looks the same for a group
			s.notef("this is the %s", queueText(q.Name()))
		}
		return queueReset(ctx, cl, q, to, only, c.Bool("execute"))
	}
	g, err := idleGroup(ctx, cl, name, "reset") // members would go on elsewhere
	if err != nil && len(only) == 0 || err != nil && err.(*failure).code != exitNotFound {
		return nil, err // a group that is not there yet may be given offsets for the topics that are named
	}
	kind := client.GroupClassic
	if err == nil {
		kind = g.Kind
	}
	rows, err := resetRows(ctx, cl, name, kind, to, only)
	if err != nil || !c.Bool("execute") {
		return rows, err
	}
	return rows, reset(ctx, cl, name, kind, rows)
}

// partitionsNamed reads TOPIC and TOPIC:PARTITION; a topic without partitions means all of them.
func partitionsNamed(words []string) (map[string][]record.Partition, error) {
	named := map[string][]record.Partition{}
	for _, w := range words {
		topic, number, ok := strings.Cut(w, ":")
		if !ok {
			named[topic] = nil
			continue
		}
		n, err := strconv.ParseInt(number, 10, 32)
		if err != nil || n < 0 || topic == "" {
			return nil, usage("--topic %q is no partition", w).hint("orders, or orders:0")
		}
		if all, there := named[topic]; there && all == nil {
			continue
		}
		named[topic] = append(named[topic], record.Partition(n))
	}
	return named, nil
}

// resetRows finds out what a reset changes.
func resetRows(ctx context.Context, cl *client.Client, name, kind string, to seek.Target, only map[string][]record.Partition) (
	[]resetRow, error,
) {
	committed, err := committedOf(ctx, cl, name, kind)
	if err != nil {
		return nil, err
	}
	for _, o := range committed {
		if o.OfTask {
			return nil, offsetsOfState(name, "reset", committed)
		}
	}
	if err := checkNoState(ctx, cl, name, "reset", committed); err != nil {
		return nil, err
	}
	names := slices.Collect(maps.Keys(only))
	if len(only) == 0 {
		for p := range committed {
			names = append(names, p.Topic)
		}
	}
	if len(names) == 0 {
		return nil, fail(exitNotFound, fmt.Sprintf("group %q has no offsets", name)).hint("name the topics: --topic orders")
	}
	topics, err := topicsOf(ctx, cl, access.Read, names)
	if err != nil {
		return nil, err
	}
	rows, err := planReset(ctx, cl, to, topics, committed, only)
	if err == nil && len(rows) == 0 {
		err = fail(exitNotFound, fmt.Sprintf("group %q has no offsets to move", name)).hint("name the topics: --topic orders")
	}
	return rows, err
}

// checkNoState refuses to change the offsets of an application or a job with changelogs, which would then count records twice or never.
func checkNoState(ctx context.Context, cl *client.Client, name, done string, committed map[client.TopicPartition]client.GroupOffset) error {
	ofTask := func(o client.GroupOffset) bool { return seek.CommittedByTask(o.Metadata) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(committed)), ofTask) {
		return nil
	}
	topics, err := cl.Topics(ctx)
	if err != nil {
		return refused("the topics could not be listed", err)
	}
	groups, _ := cl.Groups(ctx) // without them, more topics count as its own
	var others []string
	for _, g := range groups {
		if strings.HasPrefix(g.Name, name+"-") {
			if offsets, _ := cl.GroupOffsets(ctx, g.Name); slices.ContainsFunc(offsets, ofTask) {
				others = append(others, g.Name)
			}
		}
	}
	if slices.ContainsFunc(topics, func(t client.TopicMetadata) bool { return seek.IsChangelogOf(t.Name, name, others...) }) {
		return offsetsOfState(name, done, committed)
	}
	return nil
}

func offsetsOfState(name, done string, committed map[client.TopicPartition]client.GroupOffset) error {
	example := ""
	for p := range committed {
		input := fmt.Sprintf("%s/%d", p.Topic, p.Partition)
		if !strings.HasSuffix(p.Topic, "-repartition") && (example == "" || input < example) {
			example = input
		}
	}
	return fail(exitConflict, fmt.Sprintf("group %q was not %s", name, done)).
		because("it has the positions of an application, which belong with what its stores keep").hint("%s", seek.ResetAdvice(name, example))
}

// planReset turns the target into new offsets. Without topics that are named, only what was committed moves.
func planReset(ctx context.Context, cl *client.Client, to seek.Target, topics []client.TopicMetadata,
	committed map[client.TopicPartition]client.GroupOffset, only map[string][]record.Partition,
) ([]resetRow, error) {
	held, err := extents(ctx, cl, topics...)
	var atTime map[string][]record.Offset
	if err == nil && to.Kind == seek.Time {
		atTime, err = lookUp(ctx, cl, client.ReadUncommitted, max(to.N, 0), topics)
	}
	if err != nil {
		return nil, err
	}
	for topic, numbers := range only {
		for _, n := range numbers {
			if int(n) >= len(held[topic]) {
				return nil, noSuchPartition(topic, n)
			}
		}
	}
	var logs []seek.Log
	for topic, partitions := range held {
		for n, e := range partitions {
			p := client.TopicPartition{Topic: topic, Partition: record.Partition(n)}
			l := seek.Log{Topic: topic, Partition: p.Partition, Committed: -1, Start: e.start, End: e.end, AtTime: -1}
			old, there := committed[p]
			if there {
				l.Committed = old.Offset
			}
			if n < len(atTime[topic]) {
				l.AtTime = atTime[topic][n]
			}
			if wanted(only, p, there) {
				logs = append(logs, l)
			}
		}
	}
	rows := []resetRow{}
	for _, m := range seek.PlanReset(logs, to) {
		rows = append(rows, resetRow{Topic: m.Topic, Partition: m.Partition, Old: m.From, New: m.To})
	}
	slices.SortFunc(rows, func(a, b resetRow) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return rows, nil
}

func noSuchPartition(topic string, p record.Partition) *failure {
	return fail(exitNotFound, fmt.Sprintf("topic %q has no partition %d", topic, p)).hint("millstream topic describe %s", topic)
}

func wanted(only map[string][]record.Partition, p client.TopicPartition, committed bool) bool {
	if len(only) == 0 {
		return committed
	}
	numbers, named := only[p.Topic]
	return named && (numbers == nil || slices.Contains(numbers, p.Partition))
}

// reset commits the new offsets. The coordinator refuses that once somebody has joined the group.
func reset(ctx context.Context, cl *client.Client, name, kind string, rows []resetRow) error {
	offsets := make([]client.GroupOffset, len(rows))
	for i, r := range rows {
		offsets[i] = client.GroupOffset{
			TopicPartition: client.TopicPartition{Topic: r.Topic, Partition: r.Partition}, Offset: r.New,
			LeaderEpoch: record.NoEpoch,
		}
	}
	store := cl.SetGroupOffsets
	if kind == client.GroupShare {
		store = cl.SetShareOffsets
	}
	if err := store(ctx, name, offsets...); err != nil {
		return groupRefused(fmt.Sprintf("group %q was not reset", name), err)
	}
	return nil
}
