package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/gateway/http/backups"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/objectstore"
)

func (s *shell) backupCommand() *urfave.Command {
	return &urfave.Command{
		Name: "backup", Usage: "back up a running cluster to S3 or a folder, and restore it",
		Description: "URL is s3://BUCKET/PREFIX or a folder. Restrict access to it. Unless the nodes have --object-store-key-file,\n" +
			backup.Secrets + ".",
		Subcommands: []*urfave.Command{{
			Name: "create", ArgsUsage: "[URL]", Usage: "make a consistent backup, and upload what the location does not have yet",
			Description: "The nodes write it, to their --backup-url or to a URL that their --backup-allowed covers.",
			Action:      s.backupCreate,
			Flags: append([]urfave.Flag{
				&urfave.BoolFlag{Name: "full", Usage: "upload everything again, with the current key, which also repairs damaged objects"},
				outputFlag(),
				&urfave.StringSliceFlag{Name: "exclude", Usage: "leave out the topics that match `PATTERN`, such as logs-*; repeat it for more"},
				&urfave.BoolFlag{Name: "allow-partial", Usage: "go on past unavailable or damaged partitions, list them, and exit with 7"},
			}, backupRequestFlags()...),
		}, {
			Name: "ls", ArgsUsage: "URL", Usage: "list the backups, oldest first", Action: s.backupList,
			Flags: append([]urfave.Flag{outputFlag()}, locationFlags()...),
		}, {
			Name: "verify", ArgsUsage: "URL", Usage: "read a whole backup, and name its missing or damaged objects", Action: s.backupVerify,
			Flags: append([]urfave.Flag{backupIDFlag()}, locationFlags()...),
		}, s.backupRestoreCommand(), {
			Name: "prune", ArgsUsage: "URL", Usage: "delete old backups, and the objects that no backup needs", Action: s.backupPrune,
			Description: "--keep and --keep-for apply to each cluster in the location, and always keep its newest backup,\n" +
				"its newest complete one, and the last ones before a loss that is not acknowledged.",
			Flags: append([]urfave.Flag{
				&urfave.IntFlag{Name: "keep", Usage: "keep the newest `N` backups"},
				&urfave.DurationFlag{Name: "keep-for", Usage: "keep the backups that are younger than `DURATION`"},
				&urfave.StringSliceFlag{Name: "id", Usage: "delete the backup `ID`; repeat it for more"},
				&urfave.BoolFlag{Name: "delete-unexplained", Usage: "also delete the objects that an interrupted or unlisted backup may need"},
				&urfave.BoolFlag{Name: "dry-run", Usage: "only show what would be deleted"},
			}, locationFlags()...),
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
	if err != nil {
		return cluster.BackupStore{}, err
	}
	return s.withKeys(c, cluster.BackupStore{URL: url, Drivers: s.objectDrivers(s3)})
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
	o := backup.Options{Full: c.Bool("full"), Exclude: c.StringSlice("exclude"), AllowPartial: c.Bool("allow-partial")}
	if err := archive.CheckPatterns(o.Exclude); err != nil {
		return usage("--exclude: %v", err)
	}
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
	if last.Backup.Keys == "" {
		s.notef("note: %s", backup.Secrets)
	}
	for _, pattern := range o.Exclude {
		matches := func(m backup.Missing) bool { return archive.Excludes([]string{pattern}, m.Topic) }
		if p := last.Backup.Partial; p == nil || !slices.ContainsFunc(p.Missing, matches) {
			s.sayf("note: no topic matches --exclude %q", pattern)
		}
	}
	l := backupListing([]backup.Summary{*last.Backup})
	l.value = last.Backup
	return cmp.Or(s.show(c.String("output"), l), s.reportPartial(*last.Backup))
}

// reportPartial lists what a backup lacks, and fails if that is more than was excluded.
func (s *shell) reportPartial(b backup.Summary) error {
	if b.Partial == nil {
		return nil
	}
	for _, gap := range b.Partial.Missing {
		s.sayf("backup %s lacks %s", b.ID, printable(gap.String()))
	}
	if archive.Skipped(b) > 0 {
		return fail(exitPartial, "")
	}
	return nil
}

func backupState(b backup.Summary) string {
	switch {
	case b.Unrestorable != "":
		return "unreadable"
	case b.Partial != nil:
		return "partial"
	}
	return "complete"
}

func backupListing(all []backup.Summary) listing {
	l := listing{columns: []string{"id", "time", "cluster", "topics", "size", "uploaded", "state", "keys"}, value: all}
	for _, b := range all {
		if !b.Time.IsZero() {
			l.names, l.rows = append(l.names, b.ID), append(l.rows, []string{
				b.ID, b.Time.Format(time.RFC3339), b.Cluster, fmt.Sprint(b.Topics),
				humanize.IBytes(uint64(b.Bytes)), humanize.IBytes(uint64(b.Uploaded)), backupState(b), cmp.Or(b.Keys, "-"),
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
		if archive.Skipped(b) > 0 {
			_ = s.reportPartial(b) // the listing itself is complete
		}
		if why := cmp.Or(b.Damage, b.Unrestorable, b.NeedsKey); why != "" {
			s.sayf("backup %s cannot be used: %s", b.ID, printable(why))
		}
		if b.Damage != "" || b.NeedsKey != "" {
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
	if each, ok := err.(interface{ Unwrap() []error }); ok && (damaged || errors.Is(err, objectstore.ErrArchived)) {
		for _, damage := range each.Unwrap() {
			_, e := router.StatusOf(damage)
			fmt.Fprintln(s.Stdout, printable(e.Message))
		}
		if !damaged {
			return fail(exitFailure, "backup "+b.ID+" has archived objects").hint("retrieve them in the store, and run the command again")
		}
		return fail(exitFailure, "backup "+b.ID+" is damaged").
			hint("`millstream backup create` replaces those whose records the cluster still has (add --full if this command " +
				"may not write to the location); retrieve archived ones in the store")
	}
	if err != nil {
		return backupFailed(c, "the backup was not verified", err)
	}
	state := "intact"
	if b.Partial != nil {
		state = "partial, and what it has is intact"
	}
	fmt.Fprintf(s.Stdout, "backup %s is %s: %s, %s\n", b.ID, state, count(int64(b.Partitions), "partition"), humanize.IBytes(uint64(b.Bytes)))
	return s.reportPartial(b)
}

func (s *shell) backupPrune(c *urfave.Context) error {
	store, err := s.backupStore(c)
	if err != nil {
		return err
	}
	o := backup.PruneOptions{
		Retention: backup.Retention{Keep: c.Int("keep"), KeepFor: c.Duration("keep-for")}, Delete: c.StringSlice("id"), DryRun: c.Bool("dry-run"),
		DeleteUnexplained: c.Bool("delete-unexplained"),
	}
	p, err := store.Prune(c.Context, o)
	if err != nil && p.Locked == 0 {
		return backupFailed(c, "the prune is not complete", err)
	}
	verb := "deleted"
	if o.DryRun {
		verb = "would delete"
	}
	for _, id := range p.Backups {
		fmt.Fprintf(s.Stdout, "%s backup %s\n", verb, id)
	}
	for _, id := range p.BeforeLosses {
		fmt.Fprintf(s.Stdout, "kept backup %s: it may have the only copy of lost records\n", id)
	}
	if len(p.BeforeLosses) > 0 {
		fmt.Fprintf(s.Stdout, "to release such a backup, %s\n", archive.ToReleaseBeforeLosses)
	}
	if p.Deferred {
		fmt.Fprintln(s.Stdout, "a backup is running, or was killed in the last five minutes: the next prune deletes the unused objects")
	} else {
		fmt.Fprintf(s.Stdout, "%s %s, %s\n", verb, count(int64(p.Objects), "unused object"), humanize.IBytes(uint64(p.Bytes)))
	}
	if p.Unexplained > 0 {
		fmt.Fprintf(s.Stdout, "kept %s %s\n", count(int64(p.Unexplained), "object"), archive.WhyUnexplained)
	}
	if err != nil {
		return backupFailed(c, "the prune is not complete", err)
	}
	return nil
}
