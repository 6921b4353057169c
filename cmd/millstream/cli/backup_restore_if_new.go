package cli

// `backup restore --if-new` precedes every start of every node, and goes by the data directory:
//
//	new, and the node would found a cluster    restore, and leave a receipt; but fail if its own backups show an earlier restore
//	new, and the node would join one           leave a receipt
//	a node's, with a receipt for this request  print the receipt's report again
//	any other node's                           fail, since its start would pass for a restore
//
// A receipt is a text file. Its first line is the request, and the rest is the report.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	receiptName = "restored.txt"
	joinsReport = "nothing is restored here: this node gets its data from the cluster that it joins\n"
)

func (s *shell) restoreIfNew(c *urfave.Context, source backup.Source) error {
	if slices.ContainsFunc([]string{"nodes", "node", "cluster-id"}, c.IsSet) {
		return usage("--if-new takes none of --nodes, --node and --cluster-id").
			because("the founding node restores everything, and the others join it").hint("set MILLSTREAM_JOIN as for the node")
	}
	url, _, err := backupRequest(c)
	if err != nil {
		return err
	}
	// The options that are left out, such as --allow-partial, do not change the result of a restore that has succeeded.
	request := func(id string) string {
		return fmt.Sprintf("%q --id=%q --exclude=%q --local=%t --no-expiry=%t", url, id, c.StringSlice("exclude"), source.Local, source.NoExpiry)
	}
	receipt := filepath.Join(c.String("data"), receiptName)
	keep := func(report string) error { return replaceFile(receipt, []byte(request(source.ID)+"\n"+report)) }

	all, err := s.loadSettings(c) // as server does, so that it asks the same nodes with the same secret
	if err != nil {
		return err
	}
	config, err := typed(all)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	switch founds, err := cluster.WouldFound(ctx, config.member, func(why string) { s.notef("%s", printable(why)) }); {
	case fault.CodeOf(err) == fault.DuplicateResource:
		return s.repeatReport(receipt, source.ID, request)
	case err != nil:
		return backupFailed(c, notRestored, err)
	case founds:
		if err := s.checkFirstRestore(ctx, c, source.ID, config.backup.URL); err != nil {
			return err
		}
		return s.restoreNode(c, source, keep)
	}
	fmt.Fprint(s.Stdout, joinsReport)
	if err := os.MkdirAll(c.String("data"), 0o700); err != nil {
		return err
	}
	return keep(joinsReport)
}

// checkFirstRestore fails if ownURL, the node's location for backups, shows that its cluster has run before. The empty directory is then
// a lost volume, and the restore would go back behind those backups.
func (s *shell) checkFirstRestore(ctx context.Context, c *urfave.Context, id, ownURL string) error {
	if ownURL == "" {
		return nil
	}
	from, err := s.backupStore(c)
	if err != nil {
		return err
	}
	opener := cluster.ObjectStore{Drivers: from.Drivers, KeyFile: from.KeyFile, AllowPlaintext: from.AllowPlaintext}.Opener()
	source, err := opener.Open(from.URL)
	if err != nil {
		return backupFailed(c, notRestored, err)
	}
	defer func() { _ = source.Close() }() // it only releases connections
	wanted, err := archive.NewTransfer(0, s.backupProgress()).Open(ctx, source, id)
	if err != nil {
		return backupFailed(c, notRestored, err)
	}
	const unread = notRestored + ", since its " + backupURLKey + " cannot be searched for newer backups"
	own, err := opener.Open(ownURL)
	if err != nil {
		return backupFailed(c, unread, err)
	}
	defer func() { _ = own.Close() }()
	later, doubtful, err := wanted.Successor(ctx, own, id != "")
	if err != nil {
		return backupFailed(c, unread, err)
	}
	if len(doubtful) > 0 {
		s.notef("warning: %s has backup %s, which is later than %s and cannot be read; `millstream backup ls` says why", own.URL(""),
			doubtful[0], wanted.ID)
	}
	if later == nil {
		return nil
	}
	return fail(exitConflict, notRestored).
		because("this data was restored before: %s has backup %s, as of %s, of a related cluster whose changes backup %s, as of %s, lacks",
			own.URL(""), later.ID, later.Time.Format(time.RFC3339), wanted.ID, wanted.Time.Format(time.RFC3339)).
		hint("if that cluster was a rehearsal, or to go back on purpose, give the nodes another %s; to continue it, restore %s with --id %s "+
			"(in Helm: restore.url and restore.id)", backupURLKey, own.URL(""), later.ID)
}

// repeatReport prints the report of a receipt, and fails unless there is one for the request with this id.
func (s *shell) repeatReport(receipt, id string, request func(id string) string) error {
	text, err := os.ReadFile(receipt)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	earlier, report, _ := strings.Cut(string(text), "\n")
	// A restore of the newest backup tells its user to add the id. A node that has joined does not know it: the founder checks.
	headline, _, _ := strings.Cut(report, "\n")
	namedSince := earlier == request("") && (strings.HasSuffix(headline, fromBackup+id) || report == joinsReport)
	if earlier == request(id) || namedSince {
		fmt.Fprint(s.Stdout, "the node keeps its data. At its first start:\n", report)
		return nil
	}
	origin := "that did not begin with a restore"
	if earlier != "" {
		origin = "that began with another restore: " + printable(earlier)
	}
	return fail(exitFailure, notRestored).because("%s holds the data of a node %s", filepath.Dir(receipt), origin).
		hint("to keep that data, start the node without this restore; to restore, give all nodes empty directories, as a new release does")
}
