package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

func (s *shell) connectOffsets(c *urfave.Context) error {
	if err := cmp.Or(schemaWords(c, 1, 1), checkOutput(c.String("output"))); err != nil {
		return err
	}
	if c.IsSet("topic") && !c.Bool("reset") {
		return usage("--topic needs --reset").hint("both, or neither")
	}
	if c.Bool("reset") || c.IsSet("set") {
		return s.changeOffsets(c, c.Args().First())
	}
	return s.callConnect(c, "the offsets could not be read", func(ctx context.Context, cl *connectors.Client) error {
		all, err := cl.Offsets(ctx, c.Args().First())
		if err != nil {
			return err
		}
		l := listing{columns: []string{"partition", "offset"}, value: all}
		for _, o := range all.Offsets {
			l.rows, l.names = append(l.rows, []string{inPairs(o.Partition), inPairs(o.Offset)}), append(l.names, inPairs(o.Partition))
		}
		return s.show(c.String("output"), l)
	})
}

func inPairs(m map[string]any) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		pairs = append(pairs, fmt.Sprintf("%s=%v", key, m[key]))
	}
	return strings.Join(pairs, " ")
}

func (s *shell) changeOffsets(c *urfave.Context, name string) (err error) {
	var to report.Offsets
	switch {
	case c.Bool("reset") && c.IsSet("set"):
		err = usage("--set and --reset exclude each other").hint("one of them")
	case c.IsSet("topic"):
		err = s.confirmUnlessYes(c, "delete the offsets of connector "+name+" in "+strings.Join(c.StringSlice("topic"), ", "))
	case c.Bool("reset"):
		err = s.confirmUnlessYes(c, "delete the offsets of connector "+name)
	default:
		to, err = s.readOffsets(c.String("set"))
	}
	if err != nil {
		return err
	}
	return s.callConnect(c, "the offsets were not changed", func(ctx context.Context, cl *connectors.Client) (err error) {
		var said string
		switch {
		case c.IsSet("topic"):
			said, err = resetTopics(ctx, cl, name, c.StringSlice("topic"))
		case c.Bool("reset"):
			said, err = cl.ResetOffsets(ctx, name)
		default:
			said, err = cl.AlterOffsets(ctx, name, to)
		}
		if err == nil {
			fmt.Fprintln(s.Stdout, printable(said))
		}
		return err
	})
}

// resetTopics deletes a sink's offsets in some topics. A topic without any is no error, so that the command can be repeated.
// It is named in the request too, since that ends the warning about a deleted topic.
func resetTopics(ctx context.Context, cl *connectors.Client, name string, topics []string) (said string, err error) {
	all, err := cl.Offsets(ctx, name)
	if err != nil {
		return "", err
	}
	var deletions report.Offsets
	var found []string
	for _, o := range all.Offsets {
		if topic, _ := o.Partition["kafka_topic"].(string); slices.Contains(topics, topic) {
			deletions.Offsets, found = append(deletions.Offsets, report.Offset{Partition: o.Partition}), append(found, topic)
		}
	}
	var lines []string
	for _, topic := range topics {
		if slices.Contains(found, topic) {
			lines = append(lines, "the offsets in topic "+topic+" are deleted")
		} else {
			lines = append(lines, "it has no offsets in topic "+topic)
			deletions.Offsets = append(deletions.Offsets, report.Offset{Partition: map[string]any{"kafka_topic": topic, "kafka_partition": 0}})
		}
	}
	info, err := cl.Status(ctx, name)
	if err == nil && info.Type == "sink" {
		said, err = cl.AlterOffsets(ctx, name, deletions)
	}
	if _, remark, ok := strings.Cut(said, "; "); ok {
		lines = append(lines, remark)
	}
	return strings.Join(lines, "; "), err
}

func (s *shell) readOffsets(file string) (o report.Offsets, err error) {
	text, err := s.readWhole(file, "offsets", "some at a time")
	if err != nil {
		return o, err
	}
	if err := decodeJSON(text, &o); err != nil {
		return o, cannotRead(file, "offsets").because("%v", err).hint("what `millstream connect offsets NAME --output json` prints")
	}
	return o, nil
}
