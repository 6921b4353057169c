package cli

import (
	"context"
	"fmt"
	"slices"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

func (s *shell) topicAlterCommand() *urfave.Command {
	return &urfave.Command{
		Name: "alter", Usage: "change a topic's configuration, or how many replicas it has", ArgsUsage: "NAME",
		Flags: []urfave.Flag{
			&urfave.StringSliceFlag{Name: "config", Usage: "`KEY=VALUE` to set; may be repeated"},
			&urfave.StringSliceFlag{Name: "delete-config", Usage: "`KEY` that gets its default back; may be repeated"},
			&urfave.IntFlag{Name: "replicas", Usage: "`N` copies of each partition, each on another node: 1, or 3 and more"},
			&urfave.BoolFlag{Name: "dry-run", Usage: "only say whether the change would be taken"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.topicAlter,
	}
}

func (s *shell) topicAlter(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	replicas := c.Int("replicas")
	if c.IsSet("replicas") && replicas < 1 {
		return usage("--replicas %d is out of range", replicas).hint("1, or 3 and more")
	}
	change, err := configChange(name, c.StringSlice("config"), c.StringSlice("delete-config"), replicas > 0)
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if _, err := topicOf(ctx, cl, access.Describe, name); err != nil {
			return err
		}
		alter, resize, done := cl.AlterConfigs, cl.SetReplicas, "altered"
		if c.Bool("dry-run") {
			alter, resize, done = cl.CheckConfigs, cl.CheckReplicas, "would alter"
		}
		if replicas > 0 {
			if err := resize(ctx, name, replicas); err != nil {
				return refused(fmt.Sprintf("topic %q was not altered", name), err)
			}
		}
		if len(change.Set)+len(change.Delete) > 0 {
			if err := alter(ctx, change); err != nil {
				return refused(fmt.Sprintf("the configuration of topic %q was not altered", name), err)
			}
		}
		fmt.Fprintf(s.Stdout, "%s topic %s\n", done, name)
		s.noteThree(replicas)
		policy, set := change.Set[config.KeyFlushPolicy]
		if !set && replicas > 1 && !slices.Contains(change.Delete, config.KeyFlushPolicy) {
			policy = flushPolicyOf(ctx, cl, name)
		}
		s.noteInterval(ctx, cl, name, policy, replicas)
		return nil
	})
}

// flushPolicyOf is empty where the topic's configuration cannot be read.
func flushPolicyOf(ctx context.Context, cl *client.Client, topic string) string {
	entries, _ := cl.DescribeConfigs(ctx, topic) // only a note depends on it
	for _, e := range entries {
		if e.Key == config.KeyFlushPolicy {
			return e.Value
		}
	}
	return ""
}

// configChange turns options into a change, which a member takes in whole or not at all. It may be empty where there is more
// to alter.
func configChange(topic string, set, deleted []string, more bool) (client.ConfigChange, error) {
	change := client.ConfigChange{Topic: topic, Delete: deleted}
	if len(set)+len(deleted) == 0 && !more {
		return change, usage("topic alter takes something to change").
			hint("--config retention.ms=3600000, or --delete-config retention.ms")
	}
	var err error
	if change.Set, err = parseConfigs(set); err != nil {
		return change, err
	}
	for _, key := range deleted {
		if _, ok := change.Set[key]; ok {
			return change, usage("%s is set and deleted", key).hint("one of --config and --delete-config")
		}
	}
	return change, nil
}
