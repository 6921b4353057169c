package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// groupDetail is one group of `group describe`. Journal is why it rebalanced, oldest first, as far as its coordinator
// remembers.
type groupDetail struct {
	Name        string          `json:"name"`
	State       string          `json:"state"`
	Type        string          `json:"type"`
	Protocol    string          `json:"protocol"`
	Coordinator record.MemberID `json:"coordinator"`
	Members     []groupMember   `json:"members"`
	Journal     []journalLine   `json:"journal"`

	Kind            string           `json:"kind"`
	Epoch           int32            `json:"epoch,omitzero"` // of a consumer or share group
	AssignmentEpoch int32            `json:"assignment_epoch,omitzero"`
	SharePartitions []sharePartition `json:"partitions,omitzero"`
}

// groupMember is one member: instance is empty for a dynamic one.
type groupMember struct {
	ID         string                        `json:"id"`
	Instance   string                        `json:"instance"`
	Client     string                        `json:"client"`
	Host       string                        `json:"host"`
	Partitions map[string][]record.Partition `json:"partitions"`

	// Members of consumer and share groups also have these.
	Epoch   int32                         `json:"epoch,omitzero"`
	Classic bool                          `json:"classic,omitzero"`
	Topics  []string                      `json:"topics,omitempty"`
	Pattern string                        `json:"pattern,omitzero"`
	Target  map[string][]record.Partition `json:"target,omitzero"`
}

// journalLine is something that happened to a group; member is who caused it, empty for nobody.
type journalLine struct {
	At         time.Time `json:"at"`
	Generation int32     `json:"generation"`
	Member     string    `json:"member"`
	What       string    `json:"what"`
}

func (s *shell) groupDescribeCommand() *urfave.Command {
	return &urfave.Command{
		Name: "describe", Usage: "show a group's state, members, what each of them reads, and why it rebalanced",
		ArgsUsage: "NAME",
		Description: "Its coordinator remembers the last events while the group has members, and for a while longer.\n" +
			"Of a queue it shows what waits, what is out, since when and with whom, and why nothing is delivered.",
		Flags: []urfave.Flag{
			queueOfFlag(),
			&urfave.UintFlag{Name: "records", Value: 10, Usage: "of a queue: list the first `N` records of each partition that are not done"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.groupDescribe,
	}
}

func (s *shell) groupDescribe(c *urfave.Context) error {
	name, form, err := nameAndForm(c)
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		q, err := s.queueMeant(ctx, c, cl, name)
		if err != nil {
			return err
		}
		if q != nil {
			return s.queueDescribe(ctx, q, form, int(min(c.Uint("records"), math.MaxInt32)))
		}
		g, err := groupOf(ctx, cl, name)
		if err != nil {
			return err
		}
		d := detailOf(g)
		if g.Kind == client.GroupShare {
			if d.SharePartitions, err = sharePartitions(ctx, cl, name); err != nil {
				return err
			}
		}
		if form != "table" {
			return s.show(form, listing{names: []string{name}, value: d})
		}
		return s.printGroup(d)
	})
}

func (s *shell) printGroup(d groupDetail) error {
	header := fmt.Sprintf("group       %s\nstate       %s\ntype        %s\nprotocol    %s\ncoordinator %d\nmembers     %d\n",
		printable(d.Name), d.State, printable(typeText(d.Kind, d.Type)), orDash(printable(d.Protocol)), d.Coordinator, len(d.Members))
	journal := journalListing(d.Journal)
	if d.Kind != client.GroupClassic {
		header += fmt.Sprintf("epoch       %d, assigned for %d\n", d.Epoch, d.AssignmentEpoch)
		journal.columns[1] = "epoch"
	}
	if _, err := fmt.Fprint(s.Stdout, header); err != nil {
		return err
	}
	for _, l := range []listing{groupMemberListing(d), shareListing(d.SharePartitions), journal} {
		if len(l.rows) == 0 {
			continue
		}
		if _, err := fmt.Fprintln(s.Stdout); err != nil {
			return err
		}
		if err := s.show("table", l); err != nil {
			return err
		}
	}
	return nil
}

// groupMemberListing shows a member's target only while it differs from the member's partitions.
func groupMemberListing(d groupDetail) listing {
	l := listing{columns: []string{"member", "instance", "client", "host", "partitions"}}
	if d.Kind != client.GroupClassic {
		l.columns = append(l.columns, "epoch", "subscription")
	}
	for _, m := range d.Members {
		reads, epoch, subscription := orDash(m.reads()), strconv.Itoa(int(m.Epoch)), slices.Clone(m.Topics)
		if target := partitionsText(m.Target); m.Target != nil && target != m.reads() {
			reads += " (target: " + cmp.Or(target, "none") + ")"
		}
		if m.Classic {
			epoch += " (classic)"
		}
		if m.Pattern != "" {
			subscription = append(subscription, "/"+m.Pattern+"/")
		}
		cells := []string{m.ID, orDash(m.Instance), orDash(m.Client), m.Host, reads, epoch, orDash(strings.Join(subscription, ","))}
		l.rows = append(l.rows, cells[:len(l.columns)])
	}
	return l
}

func detailOf(g client.GroupDescription) groupDetail {
	d := groupDetail{
		Name: g.Name, State: g.State, Type: g.ProtocolType, Protocol: g.Protocol, Coordinator: g.Coordinator,
		Kind:    g.Kind,
		Members: []groupMember{}, Journal: []journalLine{}, // empty lists are [] in JSON
	}
	if g.Kind != client.GroupClassic {
		d.Epoch, d.AssignmentEpoch = g.Generation, g.AssignmentEpoch
	}
	for _, m := range g.Members {
		of := groupMember{
			ID: m.ID, Instance: m.Instance, Client: m.ClientID, Host: m.ClientHost, Partitions: partitionsByTopic(m.Partitions),
			Epoch: m.Epoch, Classic: m.Classic, Topics: m.Topics, Pattern: m.Pattern,
		}
		if g.Kind != client.GroupClassic {
			of.Target = partitionsByTopic(m.Target)
		}
		d.Members = append(d.Members, of)
	}
	for _, e := range g.Journal {
		d.Journal = append(d.Journal, journalLine{e.At.UTC(), e.Generation, e.Member, e.What})
	}
	return d
}

func partitionsByTopic(parts []client.TopicPartition) map[string][]record.Partition {
	byTopic := map[string][]record.Partition{}
	for _, p := range parts {
		byTopic[p.Topic] = append(byTopic[p.Topic], p.Partition)
	}
	return byTopic
}

// journalListing shows events by their time, here.
func journalListing(events []journalLine) listing {
	l := listing{columns: []string{"at", "generation", "member", "what"}}
	for _, e := range events {
		l.rows = append(l.rows, []string{
			e.At.Local().Format(time.DateTime), strconv.Itoa(int(e.Generation)), orDash(e.Member), oneLine(e.What),
		})
	}
	return l
}

// reads is what a member reads.
func (m groupMember) reads() string { return partitionsText(m.Partitions) }

// partitionsText names partitions by topic: "orders 0,1; other 2".
func partitionsText(of map[string][]record.Partition) string {
	var topics []string
	for topic, partitions := range of {
		numbers := make([]string, len(partitions))
		for i, p := range partitions {
			numbers[i] = strconv.Itoa(int(p))
		}
		topics = append(topics, topic+" "+strings.Join(numbers, ","))
	}
	sort.Strings(topics)
	return strings.Join(topics, "; ")
}
