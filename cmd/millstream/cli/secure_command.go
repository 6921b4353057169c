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
		Name: "secure", Usage: "create the CA, password and encryption keys that nodes share, and certificates for clients",
		Description: "A single node needs no init: `millstream server --secure` creates its own.",
		Subcommands: []*urfave.Command{
			{
				Name: "init", Usage: "create the files that all nodes of a cluster need for --secure", ArgsUsage: "DIR", Action: s.secureInit,
				Description: "Give each node a copy of DIR: as the folder security of its data directory, or named by --secure-dir.\n" +
					"Existing files in DIR are kept.",
			},
			{
				Name: "client", Usage: "create a client certificate that authenticates as USER (mTLS)", ArgsUsage: "DIR USER", Action: s.secureClient,
				Description: "DIR is that of --secure. The file has the certificate and its key. It cannot be revoked, but the user's ACLs can.",
				Flags:       []urfave.Flag{&urfave.StringFlag{Name: "file", Usage: "write to `FILE` instead of USER.pem"}},
			},
			s.secureKeyCommand(),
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
	fmt.Fprintf(s.Stdout, "%s has a CA (%s, %s), the password of admin (%s) and the link secret (%s)\n",
		dir, caFile, caKeyFile, adminFile, linkSecretFile)
	s.notef("Copy it to each node as DATA/%s, and start them with --secure. Clients need %s alone.", secureFolder, caFile)
	return nil
}

func (s *shell) secureClient(c *urfave.Context) error {
	if c.NArg() != 2 {
		return usage("secure client takes a DIR and a USER").hint("millstream secure client DATA/%s alice", secureFolder)
	}
	d, user := &secured{dir: c.Args().Get(0)}, c.Args().Get(1)
	if user == "" || strings.ContainsFunc(user, isControl) || strings.ContainsAny(user, ` ,+"\<>;#/=*`) {
		return usage("%q is not a valid name for a certificate", user).hint("letters, digits and . - _ @")
	}
	if inner := d.path(secureFolder); d.lacks(caFile) && !d.lacks(filepath.Join(secureFolder, caFile)) {
		d.dir = inner // the data directory was named
	}
	a, err := d.authority()
	if err != nil {
		return unreadable("authority", err).hint("the directory of --secure, or one that `millstream secure init` has created")
	}
	pair, err := a.Client(user)
	if err != nil {
		return fail(exitFailure, "no certificate was created").because("%v", err)
	}
	file := cmp.Or(c.String("file"), user+".pem")
	if _, err := os.Lstat(file); err == nil {
		return fail(exitConflict, file+" is there already").hint("remove it, or --file with another name")
	}
	if err := replaceFile(file, slices.Concat(pair.Cert, pair.Key)); err != nil {
		return fail(exitFailure, "the certificate was not written").because("%v", err)
	}
	fmt.Fprintf(s.Stdout, "%s authenticates as %s\n", file, user)
	s.notef("try: millstream user whoami --tls-ca %s --tls-cert %s", shellWord(d.path(caFile)), shellWord(file))
	return nil
}
