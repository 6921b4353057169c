package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/gateway/http/backups"
)

const (
	notRestored = "the node is not restored"
	fromBackup  = ", from backup " // precedes the id, which ends the first line of a report; --if-new reads it from its receipts
)

func (s *shell) backupRestoreCommand() *urfave.Command {
	return &urfave.Command{
		Name: "restore", ArgsUsage: "URL", Usage: "found a new cluster from a backup, or restore one topic into a running cluster",
		Description: "With --data it writes the data directory of one node; start the node on it afterwards. For several nodes, run it\n" +
			"on each with --nodes and --node. With --topic the nodes of a running cluster restore that topic.\n" +
			"An interrupted restore resumes if it gets the same backup and options. The exit code is 7 if records are lost.\n" +
			"With --if-new it is 0 then, and a repeated command prints the report again. It fails for a node that had other data before,\n" +
			"and with 4 if the node's backup.url shows that this data was restored before. It needs that setting, and records the restore there.",
		Action: s.backupRestore,
		Flags: slices.Concat([]urfave.Flag{
			backupIDFlag(),
			&urfave.StringFlag{Name: "data", Usage: "empty data directory `DIR` of the new node"},
			&urfave.BoolFlag{Name: "if-new",
				Usage: "with --data, restore only if the node, by its variables, would found a cluster; for an init container on every node"},
			&urfave.StringFlag{Name: "nodes", Usage: "link `ADDRESSES` of all nodes of the new cluster, with commas"},
			&urfave.IntFlag{Name: "node", Usage: "this is the `N`th of those nodes, from 1", DefaultText: "the only one"},
			&urfave.StringFlag{Name: "cluster-id", Usage: "the `ID` that the restore of node 1 has printed"},
			&urfave.StringFlag{Name: "object-store-url", Usage: "`URL` at which the new cluster keeps the history of tiered topics"},
			&urfave.StringFlag{Name: "topic", Usage: "restore only the topic `NAME`, into a running cluster"},
			&urfave.StringFlag{Name: "as", Usage: "give that topic another `NAME`"},
			&urfave.BoolFlag{Name: "local", Usage: "turn tiered storage off, and restore all records to the nodes' disks"},
			&urfave.BoolFlag{Name: "no-expiry", Usage: "set retention.ms=-1 on streams, topics with queues, and topics that keep less than a day"},
			&urfave.StringSliceFlag{Name: "exclude", Usage: "with --data, leave out the topics that match `PATTERN`; repeat it for more"},
			&urfave.BoolFlag{Name: "allow-partial", Usage: "accept a partial backup and unreadable objects, and list the missing offsets"},
			&urfave.BoolFlag{Name: "groups", Usage: "with --topic, also restore the offsets of its consumer groups"},
		}, backupRequestFlags(), locationFlags()),
	}
}

func (s *shell) backupRestore(c *urfave.Context) error {
	url, rate, err := backupRequest(c)
	if err != nil {
		return err
	}
	source := backup.Source{ID: c.String("id"), Local: c.Bool("local"), NoExpiry: c.Bool("no-expiry"), Rate: rate}
	source.AllowPartial = c.Bool("allow-partial")
	ofCluster := slices.ContainsFunc([]string{"data", "if-new", "nodes", "node", "cluster-id", "object-store-url", "exclude"}, c.IsSet)
	switch {
	case c.IsSet("data") && !c.IsSet("topic") && !c.IsSet("as") && !c.IsSet("groups"):
		if c.Bool("if-new") {
			return s.restoreIfNew(c, source)
		}
		return s.restoreNode(c, source, nil)
	case c.IsSet("topic") && !ofCluster:
		o := backup.TopicOptions{Source: source, URL: url, Topic: c.String("topic"), As: c.String("as"), Groups: c.Bool("groups")}
		return s.restoreTopic(c, o)
	}
	return usage("%s restores either a node or a topic", c.Command.HelpName).
		hint("--data DIR [--exclude PATTERN] for a node of a new cluster, or --topic NAME [--as NAME] [--groups] for a running one")
}

func (s *shell) restoreTopic(c *urfave.Context, o backup.TopicOptions) error {
	if c.IsSet("key-file") || c.IsSet("allow-plaintext") {
		return usage("--topic takes neither --key-file nor --allow-plaintext").because("the nodes read the backup, with their own keys").
			hint("give the nodes --object-store-key-file or --object-store-allow-plaintext")
	}
	last, err := s.callBackups(c, "the topic is not restored", backups.RestorePath, o, func(l backups.Line) bool { return l.Restored != nil })
	if err != nil {
		return err
	}
	fmt.Fprint(s.Stdout, restoreReport("topic "+cmp.Or(o.As, o.Topic), *last.Restored))
	return exitOfRestore(*last.Restored)
}

// restoreNode calls keep, unless it is nil, with the report: once before any log is written, and again at the end.
func (s *shell) restoreNode(c *urfave.Context, source backup.Source, keep func(report string) error) error {
	store, err := s.backupStore(c)
	if err != nil {
		return err
	}
	o := backup.RestoreOptions{
		Source: source, DataDir: c.String("data"), Nodes: commaList(c.String("nodes")), Node: c.Int("node"), ClusterID: c.String("cluster-id"),
		ObjectStoreURL: cmp.Or(c.String("object-store-url"), s.env(setting{key: objectStoreKey}.env())), Progress: s.backupProgress(),
		Exclude: c.StringSlice("exclude"),
	}
	report := func(r backup.Restored) string {
		return restoreReport(fmt.Sprintf("node %d of cluster %s", max(o.Node, 1), r.ClusterID), r)
	}
	o.Planned = func(r backup.Restored) {
		if keep != nil {
			_ = keep(report(r)) // for a process that is killed just after the restore; the call at the end tells of a failure
		}
		if o.ID == "" {
			s.notef("restoring the newest backup; after an interruption, resume with --id %s", printable(r.Backup.ID))
		}
		if len(o.Nodes) > 1 && o.ClusterID == "" {
			fmt.Fprintf(s.Stdout, "on the other nodes, run this command with their --node and: --id %s --cluster-id %s\n", r.Backup.ID, r.ClusterID)
		}
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	r, err := store.Restore(ctx, o)
	if err != nil {
		return backupFailed(c, notRestored, err)
	}
	fmt.Fprint(s.Stdout, report(r))
	if keep != nil { // the node has its settings and starts next, also without the records that --allow-partial has given up
		return keep(report(r))
	}
	start := "millstream server --data " + o.DataDir
	if len(o.Nodes) > 0 {
		start += " --link-listen " + o.Nodes[max(o.Node, 1)-1]
	}
	if o.ObjectStoreURL != "" {
		start += " --object-store-url " + o.ObjectStoreURL
	}
	if store.KeyFile != "" {
		start += " --object-store-key-file " + store.KeyFile
		if store.AllowPlaintext {
			start += " --object-store-allow-plaintext"
		}
	}
	s.notef("start it with your settings, such as those for security: %s", printable(start))
	return exitOfRestore(r)
}

// exitOfRestore tells a script that records are missing which nobody has excluded.
func exitOfRestore(r backup.Restored) error {
	if slices.ContainsFunc(r.Missing, func(m backup.Missing) bool { return m.Reason != backup.Excluded }) {
		return fail(exitPartial, "")
	}
	return nil
}

func restoreReport(what string, r backup.Restored) string {
	if len(r.Missing) > 0 {
		what += " in part,"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "restored %s as of %s%s%s\n", printable(what), r.Backup.Time.Format(time.RFC3339), fromBackup, printable(r.Backup.ID))
	for _, m := range r.Missing {
		fmt.Fprintln(&text, "missing:", printable(m.String()))
	}
	for _, note := range r.Notes {
		fmt.Fprintln(&text, "note:", printable(note))
	}
	return text.String()
}
