package cli

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/gateway/http/backups"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/objectstore"
)

func (s *shell) backupCommand() *urfave.Command {
	return &urfave.Command{
		Name: "backup", Usage: "back up a running cluster to S3 or a folder, and restore it",
		Description: "URL is s3://BUCKET/PREFIX or a folder. Restrict access to it, because\n" + backup.Secrets + ".",
		Subcommands: []*urfave.Command{{
			Name: "create", ArgsUsage: "[URL]", Usage: "make a consistent backup, and upload what the location does not have yet",
			Description: "The nodes write it, to their --backup-url or to a URL that their --backup-allowed covers.",
			Action:      s.backupCreate,
			Flags: append([]urfave.Flag{
				&urfave.BoolFlag{Name: "full", Usage: "upload everything again, which also repairs damaged objects"}, outputFlag(),
			}, backupRequestFlags()...),
		}, {
			Name: "ls", ArgsUsage: "URL", Usage: "list the complete backups, oldest first", Action: s.backupList,
			Flags: append([]urfave.Flag{outputFlag()}, s3Flags()...),
		}, {
			Name: "verify", ArgsUsage: "URL", Usage: "read a whole backup, and name its missing or damaged objects", Action: s.backupVerify,
			Flags: append([]urfave.Flag{backupIDFlag()}, s3Flags()...),
		}, s.backupRestoreCommand(), {
			Name: "prune", ArgsUsage: "URL", Usage: "delete old backups, and the objects that no backup needs", Action: s.backupPrune,
			Description: "--keep and --keep-for apply to each cluster in the location, and always keep its newest backup.",
			Flags: append([]urfave.Flag{
				&urfave.IntFlag{Name: "keep", Usage: "keep the newest `N` backups"},
				&urfave.DurationFlag{Name: "keep-for", Usage: "keep the backups that are younger than `DURATION`"},
				&urfave.StringSliceFlag{Name: "id", Usage: "delete the backup `ID`; repeat it for more"},
				&urfave.BoolFlag{Name: "dry-run", Usage: "only show what would be deleted"},
			}, s3Flags()...),
		}},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func backupIDFlag() urfave.Flag {
	return &urfave.StringFlag{Name: "id", Usage: "`ID` of the backup; by default the newest"}
}

// backupStore is the location of a command that opens it itself.
func (s *shell) backupStore(c *urfave.Context) (cluster.BackupStore, error) {
	url := cmp.Or(c.Args().First(), s.env(setting{key: backupURLKey}.env()))
	if url == "" || c.NArg() > 1 {
		return cluster.BackupStore{}, usage("%s takes the location of the backups", c.Command.HelpName).hint("s3://BUCKET/PREFIX, or a folder")
	}
	_, s3, err := s.s3Options(c)
	return cluster.BackupStore{URL: url, Drivers: s.objectDrivers(s3)}, err
}

// backupFailed keeps the whole text of an error, which names the partition and the object.
func backupFailed(c *urfave.Context, what string, err error) error {
	if c.Err() != nil {
		return c.Err()
	}
	_, e := router.StatusOf(err)
	return fail(exitOf(err), what).because("%s", e.Message).hint("%s", e.Hint)
}

// progressEvery is the time between two lines of progress.
const progressEvery = 2 * time.Second

// backupProgress prints lines instead of a bar: the total is not known in bytes, and a cron job's log should have them too.
func (s *shell) backupProgress() func(backup.Progress) {
	last, retry := time.Now(), ""
	return func(p backup.Progress) {
		switch {
		case p.Retry != "" && p.Retry != retry:
			s.notef("retrying: %s", printable(p.Retry))
		case p.Retry == "" && time.Since(last) >= progressEvery:
			s.notef("%d of %d partitions, %s", p.Done, p.Partitions, humanize.IBytes(uint64(p.Bytes)))
			last = time.Now()
		}
		retry = p.Retry
	}
}

func (s *shell) backupCreate(c *urfave.Context) (err error) {
	o := backup.Options{Full: c.Bool("full")}
	if o.URL, o.Rate, err = backupRequest(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	last, err := s.callBackups(c, "the backup is not complete", backups.CreatePath, o, func(l backups.Line) bool { return l.Backup != nil })
	if err != nil {
		return err
	}
	s.notef("note: %s", backup.Secrets)
	l := backupListing([]backup.Summary{*last.Backup})
	l.value = last.Backup
	return s.show(c.String("output"), l)
}

func backupListing(all []backup.Summary) listing {
	l := listing{columns: []string{"id", "time", "cluster", "topics", "size", "uploaded"}, value: all}
	for _, b := range all {
		if b.Damage == "" {
			l.names, l.rows = append(l.names, b.ID), append(l.rows, []string{
				b.ID, b.Time.Format(time.RFC3339), b.Cluster, fmt.Sprint(b.Topics),
				humanize.IBytes(uint64(b.Bytes)), humanize.IBytes(uint64(b.Uploaded)),
			})
		}
	}
	return l
}

func (s *shell) backupList(c *urfave.Context) error {
	store, err := s.backupStore(c)
	if err = cmp.Or(err, checkOutput(c.String("output"))); err != nil {
		return err
	}
	all, err := store.List(c.Context)
	if err != nil {
		return backupFailed(c, "the backups were not listed", err)
	}
	err = s.show(c.String("output"), backupListing(all))
	for _, b := range all {
		if b.Damage != "" {
			s.sayf("backup %s cannot be used: %s", b.ID, printable(b.Damage))
			err = cmp.Or(err, error(fail(exitPartial, "")))
		}
	}
	return err
}

func (s *shell) backupVerify(c *urfave.Context) error {
	store, err := s.backupStore(c)
	if err != nil {
		return err
	}
	b, err := store.Verify(c.Context, c.String("id"), s.backupProgress())
	damaged := errors.Is(err, objectstore.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound)
	if each, ok := err.(interface{ Unwrap() []error }); ok && damaged {
		for _, damage := range each.Unwrap() {
			_, e := router.StatusOf(damage)
			fmt.Fprintln(s.Stdout, printable(e.Message))
		}
		return fail(exitFailure, "backup "+b.ID+" is damaged").hint("`millstream backup create --full`: later backups reuse these objects")
	}
	if err != nil {
		return backupFailed(c, "the backup was not verified", err)
	}
	fmt.Fprintf(s.Stdout, "backup %s is intact: %s, %s\n", b.ID, count(int64(b.Partitions), "partition"), humanize.IBytes(uint64(b.Bytes)))
	return nil
}

func (s *shell) backupPrune(c *urfave.Context) error {
	store, err := s.backupStore(c)
	if err != nil {
		return err
	}
	o := backup.PruneOptions{
		Retention: backup.Retention{Keep: c.Int("keep"), KeepFor: c.Duration("keep-for")}, Delete: c.StringSlice("id"), DryRun: c.Bool("dry-run"),
	}
	p, err := store.Prune(c.Context, o)
	if err != nil {
		return backupFailed(c, "the prune is not complete", err)
	}
	verb := "deleted"
	if o.DryRun {
		verb = "would delete"
	}
	for _, id := range p.Backups {
		fmt.Fprintf(s.Stdout, "%s backup %s\n", verb, id)
	}
	if p.Deferred {
		fmt.Fprintln(s.Stdout, "a backup is running, or was killed in the last five minutes: the next prune deletes the unused objects")
		return nil
	}
	fmt.Fprintf(s.Stdout, "%s %s, %s\n", verb, count(int64(p.Objects), "unused object"), humanize.IBytes(uint64(p.Bytes)))
	return nil
}
