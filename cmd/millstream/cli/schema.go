package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/state/schema"
)

func (s *shell) schemaCommand() *urfave.Command {
	const subjects = "The subjects of a topic are TOPIC-key and TOPIC-value. A VERSION is a number from 1, or latest."
	const files = subjects + "\nFILE may be - for standard input. Its type is detected from its extension or content, or set by --type."
	command := func(name, words, about, description string, action urfave.ActionFunc, flags ...urfave.Flag) *urfave.Command {
		return &urfave.Command{
			Name: name, ArgsUsage: words, Usage: about, Description: description, Action: action,
			Flags: append(flags, httpFlag(), contextFlag(), timeoutFlag()),
		}
	}
	deleted := func() urfave.Flag { return &urfave.BoolFlag{Name: "deleted", Usage: "include soft-deleted versions"} }
	return &urfave.Command{
		Name: "schema", Usage: "register, check and list the schemas of records", Description: subjects,
		Subcommands: []*urfave.Command{
			command("ls", "[PREFIX]", "list the versions of all subjects, or of those with a prefix", "", s.schemaList, deleted(), outputFlag()),
			command("get", "SUBJECT [VERSION]", "print a schema", subjects, s.schemaGet, deleted(), outputFlag(),
				&urfave.IntFlag{Name: "id", Usage: "get the schema with this `ID`, as found in a record, instead of a subject's"}),
			command("register", "SUBJECT FILE", "register a schema as the next version of a subject", files, s.schemaRegister,
				append(schemaFileFlags(), outputFlag())...),
			command("check", "SUBJECT FILE", "check whether a schema would be accepted", files+"\nThe exit code is 4 if it would not.",
				s.schemaCheck, schemaFileFlags()...),
			command("diff", "SUBJECT [OLD [NEW]]", "show how two versions differ, and which can read the other's records",
				subjects+"\nNEW is the latest unless it is named, and OLD the one before it.", s.schemaDiff),
			command("delete", "SUBJECT [VERSION]", "soft-delete a subject or one version: its records can still be read", subjects,
				s.schemaDelete, &urfave.BoolFlag{Name: "permanent", Usage: "purge what is soft-deleted: its records cannot be read any more"}),
			command("compat", "[SUBJECT]", "show or set the compatibility level, of a subject or globally",
				"The levels are none, backward, forward, full, and the last three with -transitive.", s.schemaCompat,
				&urfave.StringFlag{Name: "set", Usage: "set this `LEVEL`; the word default removes the setting"}),
			command("adopt", "", "take over a topic _schemas that another registry has written", "Stop that registry first.", s.schemaAdopt),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func httpFlag() urfave.Flag {
	return &urfave.StringFlag{
		Name: httpDoor.flag, Usage: "`ADDRESS` of a running node's HTTP listener (" + httpDoor.variable + ", or else the " +
			"current context, or " + defaultHTTP + ")",
	}
}

func (w way) schemas() *schemas.Client {
	o := schemas.Options{TLS: w.tls, User: w.user, Password: w.password}
	if w.token != "" {
		o.Token = w.tokens(time.Now)
	}
	return schemas.New(w.addr, o)
}

// registry runs one command against the schema registry. If do returns an error that is not a *failure, what is its headline.
func (s *shell) registry(c *urfave.Context, what string, do func(context.Context, *schemas.Client) error) error {
	return s.callHTTP(c, what, "no registry", func(ctx context.Context, w way) error {
		r := w.schemas()
		defer r.Close()
		err := do(ctx, r)
		if refusal, ok := errors.AsType[*schema.Error](err); ok {
			return w.schemaRefused(what, refusal)
		}
		return err
	})
}

// callHTTP runs do against the HTTP listener within --timeout. An error of do that is not a *failure means that there was no
// response, which is reported with the text in nobody.
func (s *shell) callHTTP(c *urfave.Context, what, nobody string, do func(context.Context, way) error) error {
	w, err := s.wayTo(strings.TrimSuffix(strings.TrimPrefix(c.String(httpDoor.flag), "http://"), "/"), httpDoor)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	err = do(ctx, w)
	if _, told := errors.AsType[*failure](err); told || err == nil || c.Err() != nil {
		return err
	}
	if ctx.Err() != nil {
		return refused(what, ctx.Err())
	}
	if f := w.atOdds(c.Context); f != nil {
		return f
	}
	if noun := doorAt(c.Context, w.addr); noun != "" && noun != httpDoor.noun {
		err = errors.New("it is " + article(noun) + " listener")
	} else if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	return w.unanswered(nobody, err)
}

// inOptions rewrites the HTTP routes and parameters in an error message as commands and flags.
var inOptions = strings.NewReplacer(
	"deleted=true", "--deleted", "permanent=true", "--permanent", "list its versions", "`millstream schema ls`")

func (w way) schemaRefused(what string, e *schema.Error) *failure {
	f := fail(exitFailure, what)
	switch status := e.Code.Status(); {
	case status == http.StatusUnauthorized:
		return w.loginRefused(e.Message)
	case status == http.StatusForbidden:
		f.code = exitDenied
	case status == http.StatusConflict, e.Code == schema.StillReferenced, e.Code == schema.SubjectNotSoftDeleted,
		e.Code == schema.VersionNotSoftDeleted:
		f.code = exitConflict
	case status == http.StatusNotFound:
		f.code = exitNotFound
	case e.Code == schema.InvalidLevel, e.Code == schema.InvalidSubject:
		f.code = exitUsage
	case e.Code == schema.TimedOut, e.Code == schema.Starting:
		f.code = exitUnreachable
	}
	// The hint is the last part of a message, but a parser's message has none.
	if at := strings.LastIndex(e.Message, "; "); at >= 0 && e.Code != schema.InvalidSchema {
		return f.because("%s", e.Message[:at]).hint("%s", inOptions.Replace(e.Message[at+2:]))
	}
	return f.because("%s", e.Message)
}

// schemaWords rejects too few or too many arguments, and empty ones.
func schemaWords(c *urfave.Context, least, most int) error {
	if n := c.NArg(); n < least || n > most || n > 0 && c.Args().First() == "" {
		return usage("%s takes %s", c.Command.HelpName, c.Command.ArgsUsage).hint("%s --help", c.Command.HelpName)
	}
	return nil
}

// versionAt parses argument i as a version. A missing argument means the latest.
func versionAt(c *urfave.Context, i int) (schema.Number, error) {
	if i >= c.NArg() {
		return schema.Latest, nil
	}
	n, err := schema.ParseNumber(c.Args().Get(i))
	if err != nil {
		return 0, usage("%.40q is no version", c.Args().Get(i)).hint("a number from 1, or latest")
	}
	return n, nil
}

func whichOf(c *urfave.Context) schema.Which {
	if c.Bool("deleted") {
		return schema.AlsoDeleted
	}
	return schema.NotDeleted
}

func versionListing(all ...schema.Version) listing {
	l := listing{columns: []string{"subject", "version", "id", "type"}, value: all}
	for i, v := range all {
		number := fmt.Sprint(v.Number)
		if v.Deleted {
			number += " (deleted)"
		}
		l.rows = append(l.rows, []string{v.Subject, number, fmt.Sprint(v.ID), string(v.Type)})
		if i == 0 || all[i-1].Subject != v.Subject {
			l.names = append(l.names, v.Subject)
		}
	}
	return l
}

func (s *shell) schemaList(c *urfave.Context) error {
	if err := cmp.Or(schemaWords(c, 0, 1), checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.registry(c, "the schemas could not be listed", func(ctx context.Context, r *schemas.Client) error {
		all, err := r.Versions(ctx, c.Args().First(), whichOf(c))
		if err != nil {
			return err
		}
		return s.show(c.String("output"), versionListing(all...))
	})
}

func (s *shell) schemaGet(c *urfave.Context) error {
	n, err := versionAt(c, 1)
	id := schema.ID(c.Int("id"))
	switch {
	case !c.IsSet("id"):
		err = cmp.Or(schemaWords(c, 1, 2), err)
	case c.NArg() > 0 || int(id) != c.Int("id"):
		err = usage("--id takes a number of four bytes, and no subject beside it").hint("millstream schema get --id 1")
	}
	if err := cmp.Or(err, checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.registry(c, "the schema could not be read", func(ctx context.Context, r *schemas.Client) (err error) {
		v := schema.Version{ID: id}
		if c.IsSet("id") {
			v.Schema, err = r.Schema(ctx, id)
		} else {
			v, err = r.Version(ctx, c.Args().First(), n, whichOf(c))
		}
		if err != nil {
			return err
		}
		if form := c.String("output"); form != "table" {
			return s.show(form, listing{names: []string{v.Subject}, value: v})
		}
		s.printSchema("", schemaLines(v.Schema)...)
		return nil
	})
}

func (s *shell) schemaRegister(c *urfave.Context) error {
	offered, err := s.readSchema(c)
	if err := cmp.Or(err, checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.registry(c, "the schema was not registered", func(ctx context.Context, r *schemas.Client) error {
		v, err := r.Register(ctx, c.Args().First(), offered)
		if err != nil {
			return err
		}
		if v.Number > 1 && strings.HasSuffix(v.Subject, "-key") {
			s.notef("note: the bytes of a key hold the id of its schema, so under this version an equal key may go to another partition")
		}
		l := versionListing(v)
		l.value = v
		return s.show(c.String("output"), l)
	})
}

func (s *shell) schemaCheck(c *urfave.Context) error {
	offered, err := s.readSchema(c)
	if err != nil {
		return err
	}
	return s.registry(c, "the schema could not be checked", func(ctx context.Context, r *schemas.Client) error {
		differences, err := r.Check(ctx, c.Args().First(), 0, offered)
		switch {
		case err != nil:
			return err
		case len(differences) > 0:
			s.printSchema("not compatible: ", differences...)
			return fail(exitConflict, "")
		}
		fmt.Fprintln(s.Stdout, "compatible")
		return nil
	})
}

func (s *shell) schemaDelete(c *urfave.Context) error {
	n, err := versionAt(c, 1)
	if err := cmp.Or(schemaWords(c, 1, 2), err); err != nil {
		return err
	}
	subject, forGood := c.Args().First(), c.Bool("permanent")
	return s.registry(c, "the schema was not deleted", func(ctx context.Context, r *schemas.Client) (err error) {
		gone := make([]schema.Number, 1)
		if c.NArg() == 1 {
			gone, err = r.DeleteSubject(ctx, subject, forGood)
		} else {
			gone[0], err = r.DeleteVersion(ctx, subject, n, forGood)
		}
		if err != nil {
			return err
		}
		how := "soft-deleted"
		if forGood {
			how = "deleted for good"
		}
		for _, n := range gone {
			fmt.Fprintf(s.Stdout, "%s: version %d is %s\n", printable(subject), n, how)
		}
		return nil
	})
}

var levelWord = regexp.MustCompile(`^(none|(backward|forward|full)([-_]transitive)?)$`)

func (s *shell) schemaCompat(c *urfave.Context) error {
	if err := schemaWords(c, 0, 1); err != nil {
		return err
	}
	to := schema.Level(strings.ToUpper(strings.ReplaceAll(c.String("set"), "-", "_")))
	if word := strings.ToLower(c.Args().First()); levelWord.MatchString(word) && to == "" {
		return usage("%q is a level, but a subject is expected there", c.Args().First()).hint("--set %s", word)
	}
	return s.registry(c, "the level could not be read or set", func(ctx context.Context, r *schemas.Client) (err error) {
		switch {
		case to == "DEFAULT":
			err = r.SetLevel(ctx, c.Args().First(), "")
		case to != "":
			err = r.SetLevel(ctx, c.Args().First(), to)
		}
		if err == nil {
			to, err = r.Level(ctx, c.Args().First())
		}
		if err == nil {
			s.printSchema("", string(to))
		}
		return err
	})
}

func (s *shell) schemaAdopt(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.registry(c, "the schemas were not adopted", func(ctx context.Context, r *schemas.Client) error {
		if err := r.Adopt(ctx); err != nil {
			return err
		}
		fmt.Fprintln(s.Stdout, "the registry writes to _schemas from now on")
		return nil
	})
}

// subjectNames fetches subjects for shell completion, with a short timeout. Without a response it returns none.
func (s *shell) subjectNames(ctx context.Context, option string) []string {
	w, err := s.wayTo(option, httpDoor)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completionTime)
	defer cancel()
	r := w.schemas()
	defer r.Close()
	names, _ := r.Subjects(ctx, "", schema.NotDeleted)
	return names
}
