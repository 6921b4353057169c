package cli

import (
	"context"
	"slices"
	"strconv"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
)

// topicRow is one topic of `topic ls`. Records is what lies between the first and the next offset of all
// partitions, or -1 while a restore fills or withholds the topic.
type topicRow struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Records    int64  `json:"records"`
	Mirror     string `json:"mirror,omitempty"`
}

func (s *shell) topicListCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ls", Usage: "list topics",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "internal", Usage: "also those that the engine keeps for itself"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.topicList,
	}
}

func (s *shell) topicList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		topics, err := cl.Topics(ctx)
		if err != nil {
			return refused("the topics could not be listed", err)
		}
		topics = slices.DeleteFunc(topics, func(t client.TopicMetadata) bool {
			return t.Err != nil || t.Internal && !c.Bool("internal")
		})
		rows, err := topicRows(ctx, cl, topics)
		if err != nil {
			return err
		}
		l := listing{columns: []string{"name", "partitions", "replicas", "offsets"}, value: rows}
		for _, r := range rows {
			l.names = append(l.names, r.Name)
			l.rows = append(l.rows, []string{
				r.Name, strconv.Itoa(r.Partitions), strconv.Itoa(r.Replicas), known(r.Records),
			})
		}
		if slices.ContainsFunc(rows, func(r topicRow) bool { return r.Mirror != "" }) {
			l.columns = append(l.columns, "mirror")
			for i, r := range rows {
				l.rows[i] = append(l.rows[i], orDash(r.Mirror))
			}
		}
		return s.show(c.String("output"), l)
	})
}

func topicRows(ctx context.Context, cl *client.Client, topics []client.TopicMetadata) ([]topicRow, error) {
	rows := make([]topicRow, 0, len(topics)) // an empty list is [] in JSON
	served, restoring := withoutRestoring(ctx, cl, topics)
	held, err := extents(ctx, cl, served...)
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		n := records(held[t.Name])
		if restoring[t.Name] {
			n = -1
		} else if held[t.Name] == nil {
			continue // deleted while we looked
		}
		rows = append(rows, topicRow{
			Name: t.Name, Partitions: len(t.Partitions), Replicas: len(t.Partitions[0].Replicas), Records: n, Mirror: t.Mirror,
		})
	}
	return rows, nil
}

// records is how many offsets lie between the ends of partitions.
func records(partitions []extent) (n int64) {
	for _, e := range partitions {
		n += int64(e.end - e.start)
	}
	return n
}
