package cli

import (
	"context"
	"fmt"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

func (s *shell) topicCreateCommand() *urfave.Command {
	return &urfave.Command{
		Name: "create", Usage: "make a topic", ArgsUsage: "NAME",
		Flags: []urfave.Flag{
			&urfave.IntFlag{Name: "partitions", Value: 1, Usage: "`N` partitions"},
			&urfave.IntFlag{Name: "replicas", Value: 1, Usage: "`N` copies of each partition, each on another node",
				DefaultText: "3 in a cluster of three nodes or more, else 1"},
			&urfave.StringSliceFlag{Name: "config", Usage: "`KEY=VALUE` of the topic; may be repeated"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.topicCreate,
	}
}

func (s *shell) topicCreate(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	configs, err := parseConfigs(c.StringSlice("config"))
	if err != nil {
		return err
	}
	partitions, replicas := c.Int("partitions"), c.Int("replicas")
	if partitions < 1 || partitions > 1<<20 {
		return usage("--partitions %d is out of range", partitions).hint("a number from 1")
	}
	if replicas < 1 || replicas > 1<<10 {
		return usage("--replicas %d is out of range", replicas).hint("a number from 1")
	}
	if !c.IsSet("replicas") {
		replicas = 0 // the cluster knows how many members there are
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		t := client.NewTopic{Name: name, Partitions: partitions, Replicas: replicas, Configs: configs}
		if _, err := cl.CreateTopic(ctx, t); err != nil {
			f := refused(fmt.Sprintf("topic %q was not created", name), err)
			if f.code == exitConflict {
				f.hint("`millstream topic describe %s` shows the one that is there", name)
			}
			return f
		}
		fmt.Fprintf(s.Stdout, "created topic %s with %s\n", name, count(int64(partitions), "partition"))
		s.noteThree(replicas)
		s.noteInterval(ctx, cl, name, configs[config.KeyFlushPolicy], replicas)
		return nil
	})
}

// noteThree says what has become of a wish for two replicas.
func (s *shell) noteThree(replicas int) {
	if replicas == 2 {
		s.notef("it gets 3 replicas instead of 2: it takes three to survive the failure of one")
	}
}

// noteInterval says that flush.policy=interval has no effect if the topic has more than one replica. With replicas 0 that is looked
// up. A failed look-up leaves the note out, since the command has done its work; the nodes log a warning all the same.
func (s *shell) noteInterval(ctx context.Context, cl *client.Client, topic, policy string, replicas int) {
	if strings.TrimSpace(policy) != "interval" {
		return
	}
	if replicas == 0 {
		t, _ := topicOf(ctx, cl, access.Describe, topic)
		for _, p := range t.Partitions {
			replicas = max(replicas, len(p.Replicas))
		}
	}
	if replicas > 1 {
		s.notef("note: %s=interval: %s", config.KeyFlushPolicy, config.ReplicatedFlushNote)
	}
}

// parseConfigs reads KEY=VALUE pairs.
func parseConfigs(pairs []string) (map[string]string, error) {
	configs := make(map[string]string)
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, usage("--config %q is not KEY=VALUE", p).hint("--config max.message.bytes=1048576")
		}
		configs[k] = v
	}
	return configs, nil
}
