package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) appSkipCommand() *urfave.Command {
	return &urfave.Command{
		Name: "skip", Usage: "skip a record that an application cannot process; a dry run unless --execute",
		ArgsUsage: "NAME TOPIC/PARTITION@OFFSET",
		Description: "The task's error names the record. The record goes to the application's dead-letter topic, and processing\n" +
			"continues after it. The application may be running, stopped by the record, or in a crash loop. If its\n" +
			"program has ended and embedded the node, --data names the node's data directory.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "execute", Usage: "do it"}, outputFlag(), dataFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.appSkip,
	}
}

// recordPlace parses TOPIC/PARTITION@OFFSET, the form in which task errors name a record.
func recordPlace(text string) (topic string, p record.Partition, at record.Offset, ok bool) {
	place, offset, hasOffset := strings.Cut(text, "@")
	topic, partition, hasPartition := strings.Cut(place, "/")
	n, errN := strconv.ParseInt(partition, 10, 32)
	o, errO := strconv.ParseInt(offset, 10, 64)
	ok = hasOffset && hasPartition && topic != "" && errN == nil && errO == nil && n >= 0 && o >= 0
	return topic, record.Partition(n), record.Offset(o), ok
}

func (s *shell) appSkip(c *urfave.Context) error {
	const example = "millstream app skip NAME lines/0@17, as the error of the task says"
	if c.NArg() != 2 {
		return usage("app skip takes a NAME and the record to skip").hint(example)
	}
	name := c.Args().Get(0)
	topic, partition, at, ok := recordPlace(c.Args().Get(1))
	if !ok {
		return usage("%q is no record", c.Args().Get(1)).hint(example)
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.memberOrData(c, func(ctx context.Context, cl *client.Client) error {
		k, err := cl.SkipRecord(ctx, name, topic, partition, at, c.Bool("execute"))
		if err != nil {
			return refused(fmt.Sprintf("application %q could not be made to skip %s/%d@%d", name, topic, partition, at), err)
		}
		if err := s.show(form, skipListing(k)); err != nil {
			return err
		}
		if k.From < k.Committed {
			s.notef("the application has read past that record: it is skipped only if it is still unfinished, and then becomes a dead letter")
		}
		switch {
		case !k.Done:
			s.notef("nothing was changed: --execute does it")
		case !k.Running:
			s.notef("application %s is not running: its next run skips the record", name)
		}
		return nil
	})
}

func skipListing(k app.Skip) listing {
	goes := "dead-letter topic"
	if k.DeadLetter != "" {
		goes = k.DeadLetter
	}
	if k.Damage != "" {
		goes = "lost: " + oneLine(k.Damage)
	}
	first := fmt.Sprintf("%s/%d@%d", k.Topic, k.Partition, k.From)
	return listing{
		columns: []string{"record", "offsets", "goes-to", "application-at"}, value: k, names: []string{first},
		rows: [][]string{{first, strconv.FormatInt(int64(k.To-k.From), 10), goes, known(int64(k.Committed))}},
	}
}
