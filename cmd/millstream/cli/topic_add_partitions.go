package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

func (s *shell) topicAddPartitionsCommand() *urfave.Command {
	return &urfave.Command{
		Name: "add-partitions", Usage: "grow a topic by N partitions; keys then map to other partitions",
		ArgsUsage: "NAME N",
		Description: "An application that keeps state by the topic's partitions does not fit it any more. It is paused, while\n" +
			"the program that runs it goes on, until it is stopped and reset. Which ones that are is said first, and\n" +
			"asked on a terminal. Without one they are named on standard error, and the topic grows.\n\n" +
			"A running producer may use the old count for five minutes more. If the order of a key's records matters, stop the\n" +
			"producers first, and start them again afterwards.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "yes", Usage: "do not ask"}, addrFlag(), timeoutFlag(),
		},
		Action: s.topicAddPartitions,
	}
}

func (s *shell) topicAddPartitions(c *urfave.Context) error {
	if c.NArg() != 2 {
		return usage("topic add-partitions takes a NAME and how many partitions to add").
			hint("millstream topic add-partitions NAME 2")
	}
	name := c.Args().Get(0)
	n, err := strconv.Atoi(c.Args().Get(1))
	if err != nil || n < 1 || n > 1<<20 {
		return usage("%q is not a number of partitions to add", c.Args().Get(1)).
			hint("millstream topic add-partitions %s 2", name)
	}
	var total int
	err = s.member(c, func(ctx context.Context, cl *client.Client) error {
		t, err := topicOf(ctx, cl, access.Alter, name)
		if err != nil {
			return err
		}
		total = len(t.Partitions) + n
		return s.confirmPauses(ctx, cl, name, total, c.Bool("yes"))
	})
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error { // the answer may have taken its time
		if err := cl.AddPartitions(ctx, name, total); err != nil {
			return refused(fmt.Sprintf("topic %q was not grown", name), err)
		}
		fmt.Fprintf(s.Stdout, "topic %s now has %s\n", name, count(int64(total), "partition"))
		return nil
	})
}

// confirmPauses names the applications that more partitions of a topic pause, and asks on a terminal whether it shall
// grow. Scripts from before there was a question are not stopped by it.
func (s *shell) confirmPauses(ctx context.Context, cl *client.Client, topic string, total int, yes bool) error {
	paused, err := pausedBy(ctx, cl, topic, total)
	switch {
	case err != nil:
		s.sayf("this pauses applications whose state does not fit more partitions of %s, until they are stopped and reset; "+
			"which they are could not be looked up: %s", topic, oneLine(err.Error()))
	case len(paused) == 0:
		return nil
	default:
		for _, note := range growthNotes(topic, paused) {
			s.sayf("%s", note)
		}
	}
	if !yes && isTerminal(s.Stdin) && !s.confirm(fmt.Sprintf("add partitions to topic %s?", topic)) {
		return fail(exitFailure, fmt.Sprintf("topic %q was kept as it is", topic))
	}
	return nil
}

// growthNotes says what more partitions mean for the applications that keep state by them.
func growthNotes(topic string, apps []string) (notes []string) {
	var queries, others []string
	for _, name := range apps {
		if strings.HasPrefix(name, "sql-") {
			queries = append(queries, name)
		} else {
			others = append(others, name)
		}
	}
	if len(others) > 0 {
		notes = append(notes, fmt.Sprintf("this pauses applications whose state does not fit more partitions of %s, until they are "+
			"stopped and reset: %s", topic, strings.Join(others, ", ")))
	}
	if len(queries) > 0 {
		notes = append(notes, fmt.Sprintf("SQL queries keep state by the partitions of %s: %s; materialized views go on by themselves, and "+
			"SHOW QUERIES names any other query that has to be created again", topic, strings.Join(queries, ", ")))
	}
	return notes
}

// pausedBy names the applications whose state does not fit a topic of that many partitions.
func pausedBy(ctx context.Context, cl *client.Client, topic string, total int) (names []string, err error) {
	apps, err := cl.Apps(ctx)
	if err != nil {
		return nil, err
	}
	apps = slices.DeleteFunc(apps, func(a app.Listing) bool { return a.Job != nil && a.Job.Instances == 0 }) // those are at rest
	for _, a := range apps {
		d, err := cl.DescribeApp(ctx, a.Name, false)
		if fault.CodeOf(err) == fault.UnknownApp {
			continue // it has just ended
		}
		if err != nil {
			return nil, err
		}
		if keepsBy(d, topic, total) {
			names = append(names, a.Name)
		}
	}
	atRest, err := keepersAtRest(ctx, cl, topic, apps)
	return append(names, atRest...), err
}

// keepsBy reports whether an application has as many partitions of changelogs or repartition topics as a topic has, and
// would need more of them.
func keepsBy(d app.Description, topic string, total int) bool {
	return slices.ContainsFunc(d.Subs, func(sub app.Sub) bool {
		return slices.Contains(sub.Inputs, topic) && total > sub.Tasks && (slices.ContainsFunc(d.Stores, func(st app.Store) bool {
			return st.Sub == sub.ID && st.Changelog != ""
		}) || slices.ContainsFunc(sub.Outputs, func(out string) bool {
			_, _, keepsCount := mailbox.ParseTopic(out)
			return !keepsCount && strings.HasPrefix(out, d.Name+"-") && strings.HasSuffix(out, "-repartition")
		}))
	})
}

// keepersAtRest names applications that do not run, have read a topic, and have internal topics: their next run may be
// refused when the topic has grown.
func keepersAtRest(ctx context.Context, cl *client.Client, topic string, running []app.Listing) (names []string, err error) {
	groups, err := cl.Groups(ctx)
	if err != nil {
		return nil, err
	}
	topics, err := cl.Topics(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		keeps := slices.ContainsFunc(topics, func(t client.TopicMetadata) bool {
			return strings.HasPrefix(t.Name, g.Name+"-") &&
				(strings.HasSuffix(t.Name, "-changelog") || strings.HasSuffix(t.Name, "-repartition"))
		})
		if !keeps || slices.ContainsFunc(running, func(a app.Listing) bool { return a.Name == g.Name }) {
			continue
		}
		committed, err := committedOf(ctx, cl, g.Name, g.Kind)
		if err != nil {
			return nil, err
		}
		for p, o := range committed {
			if p.Topic == topic && o.OfTask && o.Offset >= 0 {
				names = append(names, g.Name)
				break
			}
		}
	}
	return names, nil
}
