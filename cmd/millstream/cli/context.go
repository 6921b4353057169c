package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"
)

func (s *shell) contextCommand() *urfave.Command {
	return &urfave.Command{
		Name: "context", Usage: "name the clusters that commands talk to",
		Description: "A context is a name for the addresses of a cluster's listeners: commands use gRPC, doctor and schema HTTP,\n" +
			"bench the one that it measures. Commands without an address of their own use the context that --context names,\n" +
			"or else MILLSTREAM_CONTEXT, or else the current one. They are kept in millstream/contexts.yaml below\n" +
			"XDG_CONFIG_HOME, or else below ~/.config. A context also keeps how to log in, for its own addresses alone:\n" +
			"the names of files, and no secret.",
		Subcommands: []*urfave.Command{
			{
				Name: "add", Usage: "name a cluster", ArgsUsage: "NAME", Action: s.contextAdd,
				Flags: append([]urfave.Flag{
					&urfave.StringFlag{Name: "kafka", Usage: "Kafka `ADDRESS` of one or more nodes, by commas"},
					&urfave.StringFlag{Name: "grpc", Usage: "`ADDRESS` of a gRPC listener"},
					&urfave.StringFlag{Name: "http", Usage: "`ADDRESS` of an HTTP listener"},
					&urfave.StringFlag{Name: natsFlag, Usage: "`ADDRESS` of a NATS listener"},
					&urfave.BoolFlag{Name: "use", Usage: "also make it the current one"},
					&urfave.BoolFlag{Name: "replace", Usage: "in the place of one that is there"},
				}, loginFlags()...),
			},
			{Name: "ls", Usage: "list the contexts", Action: s.contextList, Flags: []urfave.Flag{outputFlag()}},
			{
				Name: "use", Usage: "make a context the current one", ArgsUsage: "NAME", Action: s.contextUse,
				Flags: []urfave.Flag{&urfave.BoolFlag{Name: "none", Usage: "have no current one any more"}},
			},
			{Name: "rm", Usage: "forget contexts", ArgsUsage: "NAME...", Action: s.contextRemove},
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (s *shell) contextAdd(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	p := place{Kafka: c.String("kafka"), GRPC: c.String("grpc"), HTTP: strings.TrimPrefix(c.String("http"), "http://")}
	p.NATS = c.String(natsFlag)
	if p == (place{}) {
		return usage("context add takes at least one address").hint("--grpc host:7070")
	}
	if strings.TrimSpace(name) != name || name == "" {
		return usage("%q is no name of a context", name).hint("a word")
	}
	for flag, value := range map[string]string{"kafka": p.Kafka, "grpc": p.GRPC, "http": p.HTTP, natsFlag: p.NATS} {
		if value == "" {
			continue
		}
		if err := checkAddresses(flag, value); err != nil {
			return err
		}
		if flag == "http" && strings.Contains(value, ",") {
			return usage("--%s takes one address", flag).hint("--%s host:port", flag)
		}
	}
	if p.Login, err = s.forKeeping(s.login); err != nil {
		return err
	}
	isCurrent := false
	if err := s.changeContexts(c.Context, func(all *contexts) error {
		if _, there := all.Contexts[name]; there && !c.Bool("replace") {
			return fail(exitConflict, fmt.Sprintf("there is a context %q already", name)).hint("--replace, or another name")
		}
		all.Contexts[name] = p
		if c.Bool("use") {
			all.Current = name
		}
		isCurrent = all.Current == name
		return nil
	}); err != nil {
		return err
	}
	if isCurrent {
		s.notef("context %s is there and current", name)
	} else {
		s.notef("context %s is there; `millstream context use %s` makes it the current one", name, name)
	}
	return nil
}

// contextRow is one context of `context ls`. Current is the one that commands use from here.
type contextRow struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	Kafka   string `json:"kafka"`
	GRPC    string `json:"grpc"`
	HTTP    string `json:"http"`
	NATS    string `json:"nats,omitempty"`
	loginSource
}

func (s *shell) contextList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	all, err := s.readContexts()
	if err != nil {
		return err
	}
	rows, current := []contextRow{}, s.named(all)
	l := listing{columns: []string{"current", "name", "kafka", "grpc", "http"}}
	for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
		p, mark := all.Contexts[name], ""
		if name == current {
			mark = "*"
		}
		rows = append(rows, contextRow{name, name == current, p.Kafka, p.GRPC, p.HTTP, p.NATS, p.Login})
		l.rows = append(l.rows, []string{mark, name, p.Kafka, p.GRPC, p.HTTP})
		l.names = append(l.names, name)
	}
	if slices.ContainsFunc(rows, func(r contextRow) bool { return r.loginSource != loginSource{} }) {
		l.columns = append(l.columns, "login")
		for i, r := range rows {
			l.rows[i] = append(l.rows[i], r.words())
		}
	}
	l.value = rows
	return s.show(c.String("output"), l)
}

func (s *shell) contextUse(c *urfave.Context) error {
	if c.Bool("none") {
		if err := noArguments(c); err != nil {
			return err
		}
		return s.changeContexts(c.Context, func(all *contexts) error {
			all.Current = ""
			return nil
		})
	}
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	return s.changeContexts(c.Context, func(all *contexts) error {
		if _, there := all.Contexts[name]; !there {
			return noSuchContext(*all, name)
		}
		all.Current = name
		if v := s.env(contextVariable); v != "" && v != name {
			s.notef("%s=%s goes before it here", contextVariable, v)
		}
		return nil
	})
}

func (s *shell) contextRemove(c *urfave.Context) error {
	names := c.Args().Slice()
	if len(names) == 0 {
		return usage("context rm takes at least one NAME").hint("millstream context rm --help")
	}
	return s.changeContexts(c.Context, func(all *contexts) error {
		for _, name := range names {
			if _, there := all.Contexts[name]; !there {
				return noSuchContext(*all, name) // none goes unless all are known
			}
		}
		for _, name := range names {
			delete(all.Contexts, name)
			if all.Current == name {
				all.Current = ""
				s.notef("there is no current context any more")
			}
		}
		return nil
	})
}
