package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

const ruleArguments = "USER OPERATION[,OPERATION] KIND NAME"

const ruleHelp = "USER '*' matches all users, and NAME '*' all names. Resource kinds, and their operations besides `all`:\n" +
	"  topic             read, write, create, delete, alter, describe, describe-configs, alter-configs\n" +
	"  group             read, delete, describe\n" +
	"  transactional-id  write, describe\n" +
	"  subject           read, write: core NATS messages; NATS wildcards apply\n" +
	"  cluster           create, alter, describe, describe-configs, alter-configs; it has no NAME\n" +
	"`producer` stands for write, describe and create on a topic; `consumer` for read and describe, and read on --group."

func ruleFlags(more ...urfave.Flag) []urfave.Flag {
	return append(more,
		&urfave.BoolFlag{Name: "prefix", Usage: "match all names with this prefix"},
		&urfave.StringFlag{Name: "host", Usage: "only for clients from this IP `ADDRESS`"},
		&urfave.StringFlag{Name: "group", Usage: "group `NAME` of a consumer"},
		&urfave.StringFlag{Name: "transactional-id", Usage: "transactional `ID` of a producer"},
		addrFlag(), timeoutFlag())
}

func (s *shell) aclCommand() *urfave.Command {
	return &urfave.Command{
		Name: "acl", Usage: "manage ACLs: which user may do what",
		Description: "Without an ACL a user may do nothing, and a deny takes precedence over any allow. These are Kafka's ACLs:\n" +
			"Kafka's tools see the same ones.",
		Subcommands: []*urfave.Command{
			{
				Name: "allow", Usage: "add allow ACLs", ArgsUsage: ruleArguments, Description: ruleHelp, Flags: ruleFlags(),
				Action: func(c *urfave.Context) error { return s.aclAdd(c, access.Allow) },
			},
			{
				Name: "deny", Usage: "add deny ACLs", ArgsUsage: ruleArguments, Description: ruleHelp, Flags: ruleFlags(),
				Action: func(c *urfave.Context) error { return s.aclAdd(c, access.Deny) },
			},
			{
				Name: "ls", Usage: "list ACLs: all, or those of USER", ArgsUsage: "[USER]", Action: s.aclList,
				Flags: []urfave.Flag{
					&urfave.StringFlag{Name: "kind", Usage: "only ACLs on resources of this `KIND`"},
					&urfave.StringFlag{Name: "name", Usage: "only those that apply to `NAME`, also by a prefix or by '*'"},
					&urfave.StringFlag{Name: "operation", Usage: "only those with this `OPERATION`"},
					&urfave.StringFlag{Name: "host", Usage: "only those with this IP `ADDRESS`"},
					&urfave.BoolFlag{Name: "deny", Usage: "only those that deny"},
					outputFlag(), addrFlag(), timeoutFlag(),
				},
			},
			{
				Name: "rm", Usage: "remove ACLs; takes the arguments that created them", ArgsUsage: ruleArguments, Action: s.aclRemove,
				Flags: ruleFlags(&urfave.BoolFlag{Name: "deny", Usage: "remove deny ACLs instead of allow ACLs"}),
			},
			{
				Name: "why", Usage: "explain whether a user may do something, and which ACL decides", ArgsUsage: "USER OPERATION [KIND] NAME",
				Description: "Without a KIND the resource is a topic. Exit code: 0 allowed, 5 not allowed.", Action: s.aclWhy,
				Flags: []urfave.Flag{
					&urfave.StringFlag{Name: "host", Usage: "from this IP `ADDRESS`; otherwise only ACLs for all hosts apply"},
					outputFlag(), addrFlag(), timeoutFlag(),
				},
			},
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (s *shell) aclAdd(c *urfave.Context, permission access.Permission) error {
	rules, err := rulesOf(c, permission, false)
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := cl.CreateRules(ctx, rules...); err != nil {
			return refused("not all ACLs were added", err)
		}
		var warned []string
		for _, r := range rules {
			fmt.Fprintf(s.Stdout, "%s %s\n", r.Permission, printable(permit.Words(r)))
			if warning := permit.Warning(r); warning != "" && !slices.Contains(warned, warning) {
				warned = append(warned, warning)
				s.sayf("warning: %s", warning)
			}
		}
		return nil
	})
}

func (s *shell) aclRemove(c *urfave.Context) error {
	permission := access.Allow
	if c.Bool("deny") {
		permission = access.Deny
	}
	rules, err := rulesOf(c, permission, true)
	if err != nil {
		return err
	}
	var filters []access.Filter
	for _, r := range rules {
		filters = append(filters, access.Filter{
			Principal: r.Principal, Host: r.Host, Permission: r.Permission, Operation: r.Operation, Kind: r.Kind, Name: r.Name, Pattern: r.Pattern,
		})
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		gone, err := cl.DeleteRules(ctx, filters...)
		for _, r := range gone {
			fmt.Fprintf(s.Stdout, "removed: %s %s\n", r.Permission, printable(permit.Words(r)))
		}
		if err != nil {
			return refused("not all ACLs were removed", err)
		}
		missing := slices.DeleteFunc(slices.Clone(rules), func(r access.Rule) bool { return slices.Contains(gone, r) })
		if len(gone) == 0 {
			return noSuchRule(ctx, cl, missing[0])
		}
		for _, r := range missing {
			s.notef("there was no ACL: %s %s", r.Permission, printable(permit.Words(r)))
		}
		return nil
	})
}

// noSuchRule returns the error for an ACL that does not exist. It suggests a similar ACL if there is one.
func noSuchRule(ctx context.Context, cl *client.Client, r access.Rule) error {
	f := fail(exitNotFound, fmt.Sprintf("there is no ACL: %s %s", r.Permission, permit.Words(r))).hint("`millstream acl ls`")
	like := access.Filter{Principal: r.Principal, Operation: r.Operation, Kind: r.Kind, Name: r.Name}
	if near, err := cl.Rules(ctx, like); err == nil && len(near) > 0 {
		f.try = permit.Removal(near[0])
	}
	return f
}

// ruleRow is one ACL in JSON.
type ruleRow struct {
	User       string `json:"user"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	Pattern    string `json:"pattern"`
	Host       string `json:"host"`
}

func rowOf(r access.Rule) ruleRow {
	return ruleRow{
		strings.TrimPrefix(r.Principal, access.UserPrefix), r.Permission.String(), r.Operation.String(), r.Kind.String(), r.Name,
		r.Pattern.String(), r.Host,
	}
}

func filterOf(c *urfave.Context) (f access.Filter, err error) {
	if c.NArg() > 1 {
		return f, usage("acl ls takes one USER at most, %d given", c.NArg()).hint("--kind, --name and --operation; a * needs quotes")
	}
	if c.NArg() == 1 {
		f.Principal = access.UserPrefix + strings.TrimPrefix(c.Args().First(), access.UserPrefix)
	}
	if f.Name = c.String("name"); f.Name != "" {
		f.Pattern = access.Matching
	}
	if c.Bool("deny") {
		f.Permission = access.Deny
	}
	if c.IsSet("kind") {
		f.Kind, err = access.ParseKind(c.String("kind"))
	}
	if c.IsSet("operation") && err == nil {
		f.Operation, err = access.ParseOperation(c.String("operation"))
	}
	if err != nil {
		return f, badArgument(err)
	}
	f.Host, err = hostOf(c)
	return f, err
}

func (s *shell) aclList(c *urfave.Context) error {
	filter, err := filterOf(c)
	if err != nil {
		return err
	}
	return s.showListing(c, func(ctx context.Context, cl *client.Client) (listing, error) {
		l, rows := listing{columns: []string{"user", "permission", "operation", "kind", "name", "pattern", "host"}}, []ruleRow{}
		rules, err := cl.Rules(ctx, filter)
		if err != nil {
			return l, refused("the ACLs could not be listed", err)
		}
		for _, rule := range rules {
			r := rowOf(rule)
			rows, l.names = append(rows, r), append(l.names, r.Permission+" "+permit.Words(rule))
			l.rows = append(l.rows, []string{r.User, r.Permission, r.Operation, r.Kind, r.Name, r.Pattern, r.Host})
		}
		l.value = rows
		return l, nil
	})
}

func questionOf(c *urfave.Context) (q access.Question, err error) {
	said, err := parseACLArgs(c.Command.HelpName, c.Args().Slice())
	if err != nil {
		return q, err
	}
	q.User, q.Resource = said.user, said.resource
	if len(said.operations) > 1 {
		return q, usage("acl why takes one operation").hint("ask for each")
	}
	if q.Operation, err = operationOn(q.Resource.Kind, said.operations[0]); err != nil {
		return q, err
	}
	q.Host, err = hostOf(c)
	if q.Host == "*" {
		q.Host = ""
	}
	return q, err
}

func (s *shell) aclWhy(c *urfave.Context) error {
	q, err := questionOf(c)
	if err != nil {
		return err
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		e, err := cl.Explain(ctx, q)
		if err != nil {
			f := refused("the node could not explain the decision", err)
			if f.code == exitDenied {
				f.code = exitFailure // that exit code means "not allowed"
			}
			return f
		}
		if err := s.showExplanation(form, e); err != nil || e.Allowed {
			return err
		}
		return silent(exitDenied)
	})
}

func (s *shell) showExplanation(form string, e access.Explanation) error {
	answer := struct {
		Allowed bool     `json:"allowed"`
		Reason  string   `json:"reason"`
		Rule    *ruleRow `json:"rule,omitempty"`
		Command string   `json:"command,omitempty"`
	}{Allowed: e.Allowed, Reason: e.Reason, Command: e.Command}
	word := "denied"
	if e.Allowed {
		word = "allowed"
	}
	lines := word + ": " + printable(e.Reason) + "\n"
	if e.Rule != nil {
		answer.Rule = new(rowOf(*e.Rule))
	}
	if e.Command != "" {
		lines += "  try: " + printable(e.Command) + "\n"
	}
	if form != "table" {
		return s.show(form, listing{names: []string{word}, value: answer})
	}
	_, err := fmt.Fprint(s.Stdout, lines)
	return err
}

// ruleCompletions returns the shell completions for the next argument of an ACL.
func (s *shell) ruleCompletions(ctx context.Context, addr string, command *urfave.Command, said []string) []string {
	switch {
	case len(said) == 0:
		return s.userNames(ctx, addr)
	case command.Name == "ls":
	case len(said) == 1 && command.Name == "why":
		return operationWords(^access.Operations(1 << access.All))
	case len(said) == 1:
		return append(operationWords(^access.Operations(0)), asProducer, asConsumer)
	case len(said) == 2:
		return kindWords
	case len(said) == 3 && said[2] == "topic":
		return s.topicNames(ctx, addr)
	case len(said) == 3 && said[2] == "group":
		return s.groupNames(ctx, addr)
	}
	return nil
}
