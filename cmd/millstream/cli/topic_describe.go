package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// topicDetail is one topic of `topic describe`. The id is written as Kafka's tools write it.
type topicDetail struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal"`
	Mirror     string            `json:"mirror,omitempty"`
	Partitions []partitionDetail `json:"partitions"`
	Configs    []configDetail    `json:"configs"`

	unseen *failure // why there are no Configs
}

// partitionDetail is one partition: records lie in [start, end), the newest timestamp of them is in milliseconds
// since 1970, bytes is the size of the log at the member that was asked. The last two are -1 where there is none, or nobody
// says; so is the leader.
type partitionDetail struct {
	Partition int               `json:"partition"`
	Leader    int64             `json:"leader"`
	Epoch     record.Epoch      `json:"epoch"`
	Replicas  []record.MemberID `json:"replicas"`
	Start     record.Offset     `json:"start"`
	End       record.Offset     `json:"end"`
	Newest    int64             `json:"newest"`
	Bytes     int64             `json:"bytes"`

	Tiering *client.PartitionTiering `json:"tiering,omitempty"`
}

// configDetail is one key of the topic's configuration and where its value comes from. Note says why it has no
// effect, or less than it says.
type configDetail struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
	Note   string `json:"note,omitempty"`
}

func (s *shell) topicDescribeCommand() *urfave.Command {
	return &urfave.Command{
		Name: "describe", Usage: "show a topic's partitions, offsets, sizes and configuration", ArgsUsage: "NAME",
		Flags:  []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: s.topicDescribe,
	}
}

func (s *shell) topicDescribe(c *urfave.Context) error {
	name, form, err := nameAndForm(c)
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		d, err := describeTopic(ctx, cl, name)
		if err != nil {
			return err
		}
		if d.unseen != nil {
			defer s.sayf("note: %s", printable(d.unseen.Error()))
		}
		partitions := partitionListing(d)
		if form != "table" {
			return s.show(form, partitions)
		}
		fmt.Fprintf(s.Stdout, "topic %s\nid    %s\n%s\n", d.Name, d.ID, d.mirrored()+d.risk())
		if err := cmp.Or(s.show(form, partitions), s.showTiering(d)); err != nil || d.unseen != nil {
			return err
		}
		fmt.Fprintln(s.Stdout)
		configs := listing{columns: []string{"config", "value", "source"}}
		for _, k := range d.Configs {
			configs.rows = append(configs.rows, []string{k.Key, k.Value, k.Source})
		}
		if err := s.show(form, configs); err != nil {
			return err
		}
		_, err = fmt.Fprint(s.Stdout, d.notes())
		return err
	})
}

// mirrored is a line for a topic that only its mirror writes.
func (d topicDetail) mirrored() string {
	if d.Mirror == "" {
		return ""
	}
	return fmt.Sprintf("state mirrored, and read-only until `millstream mirror promote %s %s`\n", printable(d.Mirror), d.Name)
}

// risk is a line for a topic that promises less than others, nothing for one that is durable.
func (d topicDetail) risk() string {
	value := map[string]string{}
	for _, k := range d.Configs {
		value[k.Key] = k.Value
	}
	alone := slices.ContainsFunc(d.Partitions, func(p partitionDetail) bool { return len(p.Replicas) == 1 })
	if value["flush.policy"] != "interval" || !alone {
		return ""
	}
	return fmt.Sprintf("risk  records are acknowledged before they are durable: a power cut may lose the last %s ms of them "+
		"(flush.policy=interval)\n", value["flush.ms"])
}

// notes lists what was set on the topic and has no effect, or less than it says.
func (d topicDetail) notes() string {
	var b strings.Builder
	for _, k := range d.Configs {
		if k.Note != "" {
			fmt.Fprintf(&b, "\nnote  %s=%s: %s", k.Key, k.Value, k.Note)
		}
	}
	if b.Len() > 0 {
		b.WriteString("\n")
	}
	return b.String()
}

func partitionListing(d topicDetail) listing {
	l := listing{
		columns: []string{"partition", "leader", "epoch", "replicas", "start", "end", "newest", "bytes"},
		names:   []string{d.Name}, value: d,
	}
	for _, p := range d.Partitions {
		l.rows = append(l.rows, []string{
			strconv.Itoa(p.Partition), strconv.FormatInt(p.Leader, 10), strconv.Itoa(int(p.Epoch)),
			strings.Trim(fmt.Sprint(p.Replicas), "[]"),
			known(int64(p.Start)), known(int64(p.End)), instant(p.Newest), known(p.Bytes),
		})
	}
	return l
}

// instant writes milliseconds since 1970 as a time, "-" where there are none.
func instant(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// known writes a number, "-" where it is not known.
func known(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// sources are the words for where the value of a key comes from.
var sources = map[string]string{"topic": "dynamic topic config", "cluster": "cluster default", "default": "default config"}

func describeTopic(ctx context.Context, cl *client.Client, name string) (topicDetail, error) {
	t, err := topicOf(ctx, cl, access.Describe, name)
	if err != nil {
		return topicDetail{}, err
	}
	var logs []client.PartitionLog
	if _, restoring := withoutRestoring(ctx, cl, []client.TopicMetadata{t}); restoring[name] {
		logs = slices.Repeat([]client.PartitionLog{{Start: -1, End: -1, NewestMs: -1, Bytes: -1}}, len(t.Partitions))
	} else if logs, err = cl.DescribeLogs(ctx, name); err != nil {
		return topicDetail{}, refused(fmt.Sprintf("the logs of topic %q could not be described", name), err)
	}
	d := topicDetail{
		Name: name, ID: base64.RawURLEncoding.EncodeToString(t.ID[:]), Internal: t.Internal, Mirror: t.Mirror, Configs: []configDetail{},
	}
	for n, p := range t.Partitions {
		if n >= len(logs) {
			break // another topic by this name has been made meanwhile
		}
		if l := logs[n]; l.Err != nil {
			return d, refused(fmt.Sprintf("the offsets of topic %q, partition %d, could not be read", name, n), l.Err)
		}
		of := partitionDetail{
			Partition: n, Leader: int64(p.Leader), Epoch: p.LeaderEpoch, Replicas: p.Replicas, Start: logs[n].Start,
			End: logs[n].End, Newest: logs[n].NewestMs, Bytes: logs[n].Bytes, Tiering: logs[n].Tiering,
		}
		if p.Leader == 0 {
			of.Leader = -1
		}
		d.Partitions = append(d.Partitions, of)
	}
	entries, err := cl.DescribeConfigs(ctx, name)
	if fault.CodeOf(err).Denied() { // who may read or write a topic may see the rest
		d.unseen = refused("its settings are left out", err)
	} else if err != nil {
		return d, refused(fmt.Sprintf("the configuration of topic %q could not be read", name), err)
	}
	for _, k := range entries {
		d.Configs = append(d.Configs, configDetail{
			Key: k.Key, Value: k.Value, Source: cmp.Or(sources[k.Source], k.Source), Note: k.Note,
		})
	}
	return d, nil
}
