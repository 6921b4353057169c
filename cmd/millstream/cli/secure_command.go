package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"
)

func (s *shell) secureCommand() *urfave.Command {
	return &urfave.Command{
		Name: "secure", Usage: "make the authority and the password that members share, and certificates for clients",
		Description: "A member alone needs none of it: `millstream server --secure` makes its own.",
		Subcommands: []*urfave.Command{
			{
				Name: "init", Usage: "make what all members of a cluster need for --secure", ArgsUsage: "DIR", Action: s.secureInit,
				Description: "Give each member a copy of DIR: as the folder security of its data directory, or named by --secure-dir.\n" +
					"What DIR has already is kept.",
			},
			{
				Name: "client", Usage: "make a certificate that logs in as USER", ArgsUsage: "DIR USER", Action: s.secureClient,
				Description: "DIR is that of --secure. The file has the certificate and its key. It cannot be called back, but rules can.",
				Flags:       []urfave.Flag{&urfave.StringFlag{Name: "file", Usage: "write to `FILE` instead of USER.pem"}},
			},
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (s *shell) secureInit(c *urfave.Context) error {
	dir, err := oneArgument(c, "DIR")
	if err != nil {
		return err
	}
	d := &secured{dir: dir}
	if err := d.findPassword(); err != nil {
		return err
	}
	if err = d.makeShared(true); err == nil {
		_, err = d.authority()
	}
	if err != nil {
		return fail(exitFailure, dir+" was not made ready").because("%v", err)
	}
	fmt.Fprintf(s.Stdout, "%s has an authority (%s, %s), the password of admin (%s) and the secret of links (%s)\n",
		dir, caFile, caKeyFile, adminFile, linkSecretFile)
	s.notef("Copy it to each member as DATA/%s, and start them with --secure. Clients need %s alone.", secureFolder, caFile)
	return nil
}

func (s *shell) secureClient(c *urfave.Context) error {
	if c.NArg() != 2 {
		return usage("secure client takes a DIR and a USER").hint("millstream secure client DATA/%s alice", secureFolder)
	}
	d, user := &secured{dir: c.Args().Get(0)}, c.Args().Get(1)
	if user == "" || strings.ContainsFunc(user, steering) || strings.ContainsAny(user, ` ,+"\<>;#/=*`) {
		return usage("%q is no name for a certificate", user).hint("letters, digits and . - _ @")
	}
	if inner := d.path(secureFolder); d.lacks(caFile) && !d.lacks(filepath.Join(secureFolder, caFile)) {
		d.dir = inner // the data directory was named
	}
	a, err := d.authority()
	if err != nil {
		return unreadable("authority", err).hint("the directory of --secure, or one that `millstream secure init` has made")
	}
	pair, err := a.Client(user)
	if err != nil {
		return fail(exitFailure, "no certificate was made").because("%v", err)
	}
	file := cmp.Or(c.String("file"), user+".pem")
	if _, err := os.Lstat(file); err == nil {
		return fail(exitConflict, file+" is there already").hint("remove it, or --file with another name")
	}
	if err := replaceFile(file, slices.Concat(pair.Cert, pair.Key)); err != nil {
		return fail(exitFailure, "the certificate was not written").because("%v", err)
	}
	fmt.Fprintf(s.Stdout, "%s logs in as %s\n", file, user)
	s.notef("try: millstream user whoami --tls-ca %s --tls-cert %s", shellWord(d.path(caFile)), shellWord(file))
	return nil
}
