package cli

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const newPasswordFlag = "new-password-file"

func (s *shell) userCommand() *urfave.Command {
	setting := func(name, does string, action urfave.ActionFunc) *urfave.Command {
		return &urfave.Command{
			Name: name, Usage: does, ArgsUsage: "NAME", Action: action,
			Description: "The password is prompted for on a terminal, or else read from standard input. If that gives none, one is generated\n" +
				"and printed, this once. --" + passwordFileFlag + " says the same as --" + newPasswordFlag + " if your own authentication\n" +
				"needs none, as with a context.",
			Flags: []urfave.Flag{
				&urfave.StringFlag{Name: newPasswordFlag, Usage: "`FILE` with the password; - is standard input"},
				&urfave.BoolFlag{Name: "generate", Usage: "generate a password, and print it"},
				addrFlag(), timeoutFlag(),
			},
		}
	}
	add := setting("add", "create a user with a password", func(c *urfave.Context) error { return s.setPassword(c, true) })
	add.Aliases = []string{"create"}
	return &urfave.Command{
		Name: "user", Usage: "manage the users who authenticate with a password",
		Description: "A new user may do nothing until `millstream acl allow` permits it. Users with a certificate or a token need\n" +
			"only ACLs. The password of admin is a setting of the nodes, security.admin.",
		Subcommands: []*urfave.Command{
			add, setting("passwd", "change a user's password", func(c *urfave.Context) error { return s.setPassword(c, false) }),
			{Name: "ls", Usage: "list users", Action: s.userList, Flags: []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()}},
			{
				Name: "rm", Usage: "remove a user, and close that user's connections", ArgsUsage: "NAME", Action: s.userRemove,
				Flags: []urfave.Flag{addrFlag(), timeoutFlag()},
			},
			{
				Name: "whoami", Usage: "show which user the node authenticates you as", Action: s.whoAmI,
				Flags: []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
			},
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// userName accepts a name with or without Kafka's prefix "User:".
func userName(word string) (string, error) {
	name := strings.TrimPrefix(word, access.UserPrefix)
	if name == "" {
		return "", usage("the name of the user is empty").hint("a name such as alice")
	}
	return name, nil
}

func oneUser(c *urfave.Context) (string, error) {
	if c.NArg() != 1 { // an extra argument may be a password, so it is not echoed
		return "", usage("%s takes one NAME, %d given", c.Command.HelpName, c.NArg()).
			because("no password is taken from a command line, which everybody on this machine sees").hint("%s --help", c.Command.HelpName)
	}
	return userName(c.Args().First())
}

func (s *shell) setPassword(c *urfave.Context, isNew bool) error {
	name, err := oneUser(c)
	if err != nil {
		return err
	}
	file, err := s.newPasswordFile(c)
	if err != nil {
		return err
	}
	if c.Bool("generate") && file != "" {
		return usage("--generate and a file with the password exclude each other").hint("one of them")
	}
	// Check before prompting for a password.
	if err := s.member(c, func(ctx context.Context, cl *client.Client) error { return checkUser(ctx, cl, name, isNew) }); err != nil {
		return err
	}
	password := ""
	if !c.Bool("generate") {
		if password, err = s.newPassword(name, file); err != nil {
			return err
		}
	}
	made := password == ""
	if made {
		password = rand.Text()
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := cl.SetPassword(ctx, name, password); err != nil {
			return refused(fmt.Sprintf("user %q did not get the password", name), err)
		}
		said := "changed the password of user " + printable(name)
		if isNew {
			said = "created user " + printable(name)
		}
		if made { // alone on standard output, so that it can be redirected to a file
			s.notef("%s; the password is shown this once:", said)
			said = password
		}
		_, err := fmt.Fprintln(s.Stdout, said)
		if isNew {
			rule := permit.Arguments([]string{name, asProducer, "topic", "NAME"})
			s.notef("ACLs say what a user may do: millstream acl allow %s", printable(rule))
		}
		return err
	})
}

// newPasswordFile returns the file with the password to set. --password-file names that file if the command's own authentication
// cannot need it.
func (s *shell) newPasswordFile(c *urfave.Context) (string, error) {
	given := s.login.PasswordFile
	if c.IsSet(newPasswordFlag) || c.Bool("generate") || given == "" || s.login.User != "" {
		return c.String(newPasswordFlag), nil
	}
	addr, err := s.address(c.String(grpcDoor.flag), grpcDoor)
	if err != nil {
		return "", err
	}
	s.login.PasswordFile = ""
	own, err := s.loginAt(addr, grpcDoor)
	if err != nil || own.User != "" && !own.hasPassword() {
		s.login.PasswordFile = given
		return "", err
	}
	if given == "-" || own.User == "" {
		return given, nil
	}
	mine, err1 := s.secret("password", own.password, own.PasswordFile)
	theirs, err2 := s.secret("password", "", given)
	if err1 == nil && err2 == nil && mine == theirs {
		return "", usage("--%s has your own password", passwordFileFlag).
			because("you do not need it to authenticate, so it would be the user's").
			hint("leave it out, or --%s FILE", newPasswordFlag)
	}
	return given, nil
}

// checkUser rejects creating a user that exists, and changing one that does not. If the caller may not list users, the check is
// left to the node.
func checkUser(ctx context.Context, cl *client.Client, name string, isNew bool) error {
	if name == adminUser {
		return usage("admin is not a stored user").because("that password is a setting of each node").
			hint("security.admin, or with --secure the file %s/%s; then start the node again", secureFolder, adminFile)
	}
	users, err := cl.Users(ctx)
	there := slices.ContainsFunc(users, func(u access.User) bool { return u.Name == name })
	switch {
	case fault.CodeOf(err).Denied():
	case err != nil:
		return refused("the users could not be listed", err)
	case isNew && there:
		return fail(exitConflict, fmt.Sprintf("there is a user %q already", name)).
			hint("millstream user passwd %s", permit.Arguments([]string{name}))
	case !isNew && !there:
		return fail(exitNotFound, fmt.Sprintf("there is no user %q", name)).hint("`millstream user ls`")
	}
	return nil
}

// newPassword returns "" if no password is given.
func (s *shell) newPassword(name, file string) (string, error) {
	if file != "" && file != "-" {
		return s.secret("password", "", file)
	}
	if !isTerminal(s.Stdin) {
		in := bufio.NewReader(s.Stdin)
		if _, err := in.Peek(1); file == "" && errors.Is(err, io.EOF) {
			return "", nil
		}
		password, err := secretFrom(in)
		if err != nil {
			return "", usage("standard input has no password").because("%v", err).hint("one line, or --generate")
		}
		return password, nil
	}
	first, _, err := s.promptSecret(fmt.Sprintf("new password of %s (empty generates one): ", printable(name)))
	if err != nil || first == "" {
		return "", err
	}
	second, _, err := s.promptSecret("once more: ")
	if err == nil && first != second {
		err = fail(exitFailure, "the two passwords differ").because("nothing was changed")
	}
	return first, err
}

// userRow is one user of `user ls`.
type userRow struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
}

// showListing runs a command without arguments that prints one listing.
func (s *shell) showListing(c *urfave.Context, ask func(context.Context, *client.Client) (listing, error)) error {
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		l, err := ask(ctx, cl)
		if err != nil {
			return err
		}
		return s.show(c.String("output"), l)
	})
}

func (s *shell) userList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.showListing(c, func(ctx context.Context, cl *client.Client) (listing, error) {
		l, rows := listing{columns: []string{"name", "mechanisms"}}, []userRow{}
		users, err := cl.Users(ctx)
		if err != nil {
			return l, refused("the users could not be listed", err)
		}
		for _, u := range users {
			r := userRow{Name: u.Name}
			for _, p := range u.Passwords {
				r.Mechanisms = append(r.Mechanisms, p.Mechanism.String())
			}
			rows, l.names, l.rows = append(rows, r), append(l.names, u.Name), append(l.rows, []string{u.Name, strings.Join(r.Mechanisms, ",")})
		}
		l.value = rows
		return l, nil
	})
}

func (s *shell) userRemove(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err == nil {
		name, err = userName(name)
	}
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := checkUser(ctx, cl, name, false); err != nil {
			return err
		}
		// List the ACLs first, since a caller who removes their own user cannot do so afterwards.
		rules, unknown := cl.Rules(ctx, access.Filter{Principal: access.UserPrefix + name})
		if err := cl.DeleteUser(ctx, name); err != nil {
			return refused(fmt.Sprintf("user %q was not removed", name), err)
		}
		fmt.Fprintf(s.Stdout, "removed user %s\n", printable(name))
		if unknown != nil {
			s.notef("ACLs of that name remain, if there are any: `millstream acl ls` shows them")
		} else if len(rules) > 0 {
			s.notef("ACLs remain for whoever authenticates under that name; these lines remove them:")
		}
		for _, r := range rules {
			s.notef("  %s", printable(permit.Removal(r)))
		}
		return nil
	})
}

func (s *shell) whoAmI(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.showListing(c, func(ctx context.Context, cl *client.Client) (listing, error) {
		me, err := cl.WhoAmI(ctx)
		if err != nil {
			return listing{}, refused("the node did not report who you are", err)
		}
		may := "what ACLs allow"
		if me.Super || me.Method == "" {
			may = "everything"
		}
		return listing{
			columns: []string{"user", "login", "may"}, rows: [][]string{{me.User, orDash(me.Method), may}}, names: []string{me.User},
			value: struct {
				User  string `json:"user"`
				Login string `json:"login"`
				Super bool   `json:"super"`
			}{me.User, me.Method, me.Super},
		}, nil
	})
}

// userNames fetches users for shell completion, like topicNames.
func (s *shell) userNames(ctx context.Context, addr string) (names []string) {
	s.quickly(ctx, addr, func(ctx context.Context, cl *client.Client) {
		users, _ := cl.Users(ctx)
		for _, u := range users {
			names = append(names, u.Name)
		}
	})
	return names
}
